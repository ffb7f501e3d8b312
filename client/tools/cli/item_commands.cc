#include <chrono>
#include <memory>

#include "absl/strings/str_cat.h"
#include "client/tools/cli/bulk/commands.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/expressions.h"
#include "client/tools/cli/key_text.h"
#include "client/tools/cli/region_hazards.h"
#include "client/tools/cli/surprises.h"
#include "client/tools/cli/where.h"
#include "client/tools/cli/where_check.h"

namespace fastpath::client::cli {
namespace {

// Options that several item commands share; each command has its own.
struct ItemArguments : ExpressionArguments {
  std::string table;
  std::string key;
  std::string item;
  std::string returns = "none";
  std::string attribute;
  std::string delta = "1";
  double ttl_s = 0;
  bool eventual = false;
  bool capacity = false;
  BulkArguments bulk;
  const CLI::App* command = nullptr;
};

Exit PrintWritten(const Context& context, const Result<WriteAnswer>& result, bool wants_item) {
  if (!result.ok()) return Report(context, result.failure());
  if (context.json) {
    JsonWriter json;
    json.BeginObject().Name("version").Number(result->version);
    if (result->item) json.Name("item").Item(*result->item, context.output_dialect());
    if (result->capacity) json.Name("write_units").Number(result->capacity->write_units());
    PrintLine(json.EndObject().text());
  } else if (result->item) {
    JsonWriter json(2);
    PrintLine(json.Item(*result->item, context.output_dialect()).text());
  } else if (wants_item) {
    PrintLine("null");
  } else {
    PrintLine(result->version == 0 ? std::string("ok")
                                   : absl::StrCat("ok, version ", result->version));
  }
  if (result->capacity && !context.json) {
    PrintNote(absl::StrCat("write units: ", result->capacity->write_units()));
  }
  return kOk;
}

// Sets the table's TTL attribute to a time from now.
bool SetExpiry(Context& context, const ItemArguments& arguments, Item& item, Exit& exit) {
  std::optional<api::Table> table = Describe(context, arguments.table, exit);
  if (!table) return false;
  if (table->ttl_attribute().empty()) {
    PrintError(absl::StrCat("--ttl: table \"", arguments.table, "\" has no TTL attribute"));
    exit = kRefused;
    return false;
  }
  auto now = std::chrono::system_clock::now().time_since_epoch();
  int64_t expiry =
      static_cast<int64_t>(std::chrono::duration<double>(now).count() + arguments.ttl_s + 0.999);
  item.Set(table->ttl_attribute(), Value::Num(expiry));
  return true;
}

// For a write of one item, --where is one more condition.
std::optional<Expressions> ParseForOneItem(Context& context, const ItemArguments& arguments,
                                           Exit& exit) {
  exit = kUsage;
  std::optional<Conjuncts> where = ParseWhereOption(context, arguments.where);
  if (!where) return std::nullopt;
  std::optional<Expressions> parsed = ParseExpressions(context, arguments.table, arguments, exit);
  if (parsed) parsed->condition = std::move(parsed->condition) && ConditionOf(*std::move(where));
  return parsed;
}

bool LacksKey(const ItemArguments& arguments) { return arguments.command->count("--key") == 0; }

Exit ChangeWithoutKey(Context& context, const ItemArguments& arguments, bool updates) {
  if (arguments.where.empty()) {
    PrintError("--key is required, or --where for all matching items");
    return kUsage;
  }
  for (const char* option :
       {"--if", "--if-exists", "--if-not-exists", "--condition", "--return", "--capacity"}) {
    if (arguments.command->count(option) == 0) continue;
    PrintError(absl::StrCat(option, " needs --key. Without it, --where is the whole condition"));
    return kUsage;
  }
  Exit exit = kOk;
  const std::optional<Expressions> parsed =
      ParseExpressions(context, arguments.table, arguments, exit);
  if (!parsed) return exit;
  return ChangeMatches(context, arguments.table, arguments.where,
                       updates ? std::optional(parsed->update) : std::nullopt,
                       RespelledPaths(arguments), arguments.bulk);
}

PutOptions OptionsOf(const Condition& condition, const ItemArguments& arguments) {
  return PutOptions(condition)
      .ReturnOld(arguments.returns == "old")
      .ReturnItemOnFailure(condition.present())
      .ReturnCapacity(arguments.capacity);
}

Exit Put(Context& context, const ItemArguments& arguments) {
  std::optional<std::string> text = ReadArgument(arguments.item);
  if (!text) return kRefused;
  formats::JsonParser parser;
  absl::StatusOr<Item> item = parser.ParseItem(*text, context.dialect());
  if (!item.ok()) {
    PrintError(std::string(item.status().message()));
    return kRefused;
  }
  Exit exit = kOk;
  if (!Passes(CheckNotTyped(context, "the item", *item, *text))) return kRefused;
  if (arguments.ttl_s > 0 && !SetExpiry(context, arguments, *item, exit)) return exit;
  std::optional<Expressions> parsed = ParseForOneItem(context, arguments, exit);
  if (!parsed) return exit;
  if (!CheckWhereOfPut(context, arguments.table, *item, arguments.where, parsed->checked))
    return kRefused;
  if (exit = CheckExpiry(context, arguments.table, *item); exit != kOk) return exit;
  bool old = arguments.returns == "old";
  const Result<WriteAnswer> written =
      context.client().Put(arguments.table, *item, OptionsOf(parsed->condition, arguments)).Wait();
  if (written.ok()) WarnOfPut(context, arguments.table, *item, parsed->condition);
  return PrintWritten(context, written, old);
}

Exit Get(Context& context, const ItemArguments& arguments) {
  Exit exit = kOk;
  std::optional<Key> key = ReadKey(context, arguments.table, arguments.key, exit);
  if (!key) return exit;
  std::optional<Expressions> parsed = ParseExpressions(context, arguments.table, arguments, exit);
  if (!parsed) return exit;
  Result<GetAnswer> got = context.client()
                              .Get(*key, GetOptions()
                                             .Eventual(arguments.eventual)
                                             .Fresh(context.fresh)
                                             .Projection(parsed->projection)
                                             .ReturnCapacity(arguments.capacity))
                              .Wait();
  if (!got.ok()) return Report(context, got.failure());
  if (context.json) {
    JsonWriter json;
    json.BeginObject().Name("found").Bool(got->item.has_value());
    if (got->item) {
      json.Name("version").Number(got->version);
      json.Name("item").Item(*got->item, context.output_dialect());
    }
    if (got->capacity) json.Name("read_units").Raw(ReadUnits(*got->capacity));
    PrintLine(json.EndObject().text());
  } else if (got->item) {
    JsonWriter json(2);
    PrintLine(json.Item(*got->item, context.output_dialect()).text());
  } else {
    PrintError("there is no such item");
  }
  if (got->capacity && !context.json) {
    PrintNote(absl::StrCat("read units: ", ReadUnits(*got->capacity)));
  }
  return got->item ? kOk : kRefused;
}

Exit Delete(Context& context, const ItemArguments& arguments) {
  if (LacksKey(arguments)) return ChangeWithoutKey(context, arguments, /*updates=*/false);
  Exit exit = kOk;
  std::optional<Key> key = ReadKey(context, arguments.table, arguments.key, exit);
  if (!key) return exit;
  std::optional<Expressions> parsed = ParseForOneItem(context, arguments, exit);
  if (!parsed) return exit;
  if (!CheckWhereOfKey(context, *key, arguments.where, parsed->checked)) return kRefused;
  bool old = arguments.returns == "old";
  return PrintWritten(
      context, context.client().Delete(*key, OptionsOf(parsed->condition, arguments)).Wait(), old);
}

// A key that may only write cannot look.
bool CheckRespelled(Context& context, const Key& key, const std::vector<Path>& respelled) {
  if (respelled.empty()) return true;
  const Result<GetAnswer> got = context.client().Get(key, GetOptions().NoFresh()).Wait();
  const std::string why = got.ok() && got->item ? WhyStringStays(respelled, *got->item) : "";
  if (!why.empty()) PrintError(why);
  return why.empty();
}

Exit Change(Context& context, const ItemArguments& arguments) {
  if (LacksKey(arguments)) return ChangeWithoutKey(context, arguments, /*updates=*/true);
  Exit exit = kOk;
  std::optional<Expressions> parsed = ParseForOneItem(context, arguments, exit);
  if (!parsed) return exit;
  std::optional<Key> key = ReadKey(context, arguments.table, arguments.key, exit);
  if (!key) return exit;
  if (!CheckWhereOfKey(context, *key, arguments.where, parsed->checked)) return kRefused;
  if (!CheckRespelled(context, *key, RespelledPaths(arguments))) return kRefused;
  UpdateOptions options(parsed->condition);
  options.ReturnItemOnFailure(parsed->condition.present()).ReturnCapacity(arguments.capacity);
  const std::map<std::string, api::ReturnValues> names = {{"none", api::NONE},
                                                          {"old", api::ALL_OLD},
                                                          {"new", api::ALL_NEW},
                                                          {"updated-old", api::UPDATED_OLD},
                                                          {"updated-new", api::UPDATED_NEW}};
  options.return_values = names.at(arguments.returns);
  const Result<WriteAnswer> written = context.client().Update(*key, parsed->update, options).Wait();
  if (written.ok()) WarnOfUpdate(context, *key, parsed->update, parsed->condition);
  return PrintWritten(context, written, options.return_values != api::NONE);
}

Exit Increment(Context& context, const ItemArguments& arguments) {
  absl::StatusOr<model::Number> delta = model::Number::Parse(arguments.delta);
  if (!delta.ok()) {
    PrintError(absl::StrCat("\"", arguments.delta, "\": ", delta.status().message()));
    return kUsage;
  }
  Exit exit = kOk;
  std::optional<Key> key = ReadKey(context, arguments.table, arguments.key, exit);
  if (!key) return exit;
  Result<model::Number> value =
      context.client().Increment(*key, arguments.attribute, *delta).Wait();
  if (!value.ok()) return Report(context, value.failure());
  WarnOfUpdate(context, *key, Update().Add(arguments.attribute, *delta));
  std::string digits = value->ToString();
  PrintLine(context.json ? JsonWriter().BeginObject().Name("value").Raw(digits).EndObject().text()
                         : digits);
  return kOk;
}

// A subcommand with its own arguments, TABLE first.
CLI::App* Add(CLI::App* item, Context& context, Exit& exit, const char* name, const char* help,
              std::shared_ptr<ItemArguments> arguments,
              Exit (*run)(Context&, const ItemArguments&)) {
  CLI::App* command = item->add_subcommand(name, help);
  arguments->command = command;
  command->add_option("table", arguments->table, "The table")->required();
  command->callback([&context, &exit, arguments, run] { exit = run(context, *arguments); });
  return command;
}

CLI::Option* AddKey(CLI::App* command, ItemArguments& arguments) {
  return command->add_option(
      "--key", arguments.key,
      "{\"id\":\"a\"}; or the partition key's value: a; or [partition, sort]; or @FILE");
}

void AddKeyOrWhere(CLI::App* command, Context& context, ItemArguments& arguments) {
  AddKey(command, arguments);
  AddWhereOption(*command, arguments.where,
                 "All items for which this holds, in PartiQL: \"total < 5 AND city = 'Bonn'\"; "
                 "with --key, a condition on that item");
  AddBulkOptions(*command, arguments.bulk);
  AddNoFresh(*command, context);
}

void AddCapacity(CLI::App* command, ItemArguments& arguments) {
  command->add_flag("--capacity", arguments.capacity, "Also print the consumed capacity units");
}

void AddReturns(CLI::App* command, ItemArguments& arguments, std::vector<std::string> choices) {
  command->add_option("--return", arguments.returns, "What to print of the item")
      ->transform(CLI::IsMember(std::move(choices), CLI::ignore_case))
      ->capture_default_str();
}

}  // namespace

void AddItemCommands(CLI::App& app, Context& context, Exit& exit) {
  CLI::App* item =
      app.add_subcommand("item", "Query, scan, put, get, update, delete items; undo; batches");
  item->require_subcommand(1);
  item->fallthrough();

  AddPageCommands(item, context, exit);
  AddSearchCommand(*item, context, exit);

  auto put = std::make_shared<ItemArguments>();
  CLI::App* command = Add(item, context, exit, "put", "Write a whole item", put, Put);
  command->add_option("item", put->item, "JSON, @FILE, or - for standard input")->required();
  command->add_option("--ttl", put->ttl_s, "Seconds until it expires: sets the TTL attribute")
      ->check(CLI::PositiveNumber);
  AddWhereOption(*command, put->where,
                 "Only if this holds for the old item, in PartiQL: \"stock >= 5\"");
  AddConditionOptions(command, *put);
  AddNoFresh(*command, context);
  AddCapacity(command, *put);
  AddReturns(command, *put, {"none", "old"});

  auto get = std::make_shared<ItemArguments>();
  command = Add(item, context, exit, "get", "Read an item; exit code 1 if there is none", get, Get);
  AddKey(command, *get)->required();
  AddFresh(*command, context);
  command->add_flag("--eventual", get->eventual,
                    "Read from any replica; the data may be slightly old");
  AddProjectionOptions(command, *get);
  AddCapacity(command, *get);

  auto remove = std::make_shared<ItemArguments>();
  command = Add(item, context, exit, "delete", "Delete an item, or all that match", remove, Delete);
  AddKeyOrWhere(command, context, *remove);
  AddConditionOptions(command, *remove);
  AddCapacity(command, *remove);
  AddReturns(command, *remove, {"none", "old"});

  auto update = std::make_shared<ItemArguments>();
  command = Add(item, context, exit, "update", "Change or create an item, or change all that match",
                update, Change);
  AddKeyOrWhere(command, context, *update);
  AddUpdateOptions(command, *update);
  AddConditionOptions(command, *update);
  AddCapacity(command, *update);
  AddReturns(command, *update, {"none", "old", "new", "updated-old", "updated-new"});

  auto increment = std::make_shared<ItemArguments>();
  command = Add(item, context, exit, "increment", "Add to a number, once, and print it", increment,
                Increment);
  AddKey(command, *increment)->required();
  command->add_option("attribute", increment->attribute, "The number's path")->required();
  auto* delta = command->add_option("delta", increment->delta, "How much")->capture_default_str();
  command
      ->add_option("--by", increment->delta,
                   "The amount as an option, for negative numbers: --by=-1")
      ->excludes(delta);

  AddUndo(*item, context, exit);
  AddBatchCommands(*item, context, exit);
}

}  // namespace fastpath::client::cli
