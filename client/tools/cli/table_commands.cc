#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "client/tools/cli/budget_settings.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/region_hazards.h"
#include "client/tools/cli/schema.h"
#include "client/tools/cli/table_like.h"
#include "client/tools/cli/table_losses.h"
#include "client/tools/cli/write_settings.h"
#include "partition/model/backup_rows.h"
#include "partition/model/budget.h"
#include "partition/model/text_list.h"
#include "partition/model/ttl_setting.h"
#include "partition/protocol/hazards.h"

namespace fastpath::client::cli {
namespace {

using IndexSizes = std::map<std::string, IndexSizeAnswer>;

constexpr char kCounterHelp[] =
    "NAME,NAME: attributes whose increments add up over regions; this cannot be undone";

void DescribeRegionSettings(JsonWriter& json, const api::Table& table) {
  if (!table.counters().empty()) {
    json.Name("counters").BeginArray();
    for (const std::string& name : table.counters()) json.String(name);
    json.EndArray();
  }
  if (!table.has_regions()) return;
  json.Name("regions").BeginArray();
  for (const api::Region& member : table.regions().members()) json.String(member.name());
  json.EndArray();
  if (table.regions().leaving()) json.Name("leaving").Bool(true);
}

void WriteTable(JsonWriter& json, const api::Table& table,
                const api::TableSizeResult* size = nullptr, const IndexSizes& index_sizes = {}) {
  json.BeginObject();
  json.Name("name").String(table.name());
  json.Name("partition_key").String(KeyText(table.partition_key()));
  if (!table.sort_key().name().empty()) json.Name("sort_key").String(KeyText(table.sort_key()));
  if (!table.ttl_attribute().empty()) json.Name("ttl_attribute").String(table.ttl_attribute());
  if (table.ttl_grace_s() != 0) json.Name("ttl_grace_s").Number(table.ttl_grace_s());
  json.Name("state").String(model::StateName(table));
  if (table.deletion_protection()) json.Name("deletion_protection").Bool(true);
  if (table.throughput().provisioned()) {
    json.Name("throughput").BeginObject();
    json.Name("read_units").Number(table.throughput().read_units());
    json.Name("write_units").Number(table.throughput().write_units()).EndObject();
  }
  DescribeTuning(json, table.tuning());
  if (table.enforce()) json.Name("enforce").Bool(true);
  DescribeBudget(json, model::BudgetOf(table));
  if (table.fence_space() != 0) {
    json.Name("projected").Bool(true).Name("protected").BeginArray();
    for (const std::string& name : table.protected_attributes()) json.String(name);
    json.EndArray();
  }
  DescribeWriteSettings(json, table);
  DescribeRegionSettings(json, table);
  if (!table.tags().empty()) {
    json.Name("tags").BeginObject();
    for (const api::Tag& tag : table.tags()) json.Name(tag.key()).String(tag.value());
    json.EndObject();
  }
  if (size != nullptr) {
    json.Name(size->exact() ? "items" : "items_about").Number(size->items());
    json.Name(size->exact() ? "bytes" : "bytes_about").Number(size->bytes());
  }
  json.Name("space").Number(table.space());
  if (!table.indexes().empty()) {
    json.Name("indexes").BeginArray();
    for (const api::Index& index : table.indexes()) {
      const auto found = index_sizes.find(index.name());
      WriteIndex(json, index, found == index_sizes.end() ? nullptr : &found->second);
    }
    json.EndArray();
  }
  json.EndObject();
}

Exit PrintTable(const Context& context, const Result<api::Table>& table, std::string_view did) {
  if (!table.ok()) return Report(context, table.failure());
  JsonWriter json(context.json ? 0 : 2);
  WriteTable(json, *table);
  if (context.json || did.empty()) {
    PrintLine(json.text());
  } else {
    PrintLine(absl::StrCat("table ", table->name(), " ", std::string(did)));
  }
  return kOk;
}

// Includes the sizes of the table and its indexes, unless a group does not answer.
Exit DescribeAll(Context& context, const std::string& name) {
  Result<api::Table> table = context.client().DescribeTable(name).Wait();
  if (!table.ok()) return Report(context, table.failure());
  Result<api::TableSizeResult> size = context.client().TableSize(name).Wait();
  IndexSizes index_sizes;
  for (int i = 0; size.ok() && i < table->indexes_size(); ++i) {
    const std::string& index = table->indexes(i).name();
    const Result<IndexSizeAnswer> one = context.client().IndexSize(name, index).Wait();
    if (!one.ok()) break;
    index_sizes[index] = *one;
  }
  JsonWriter json(context.json ? 0 : 2);
  WriteTable(json, *table, size.ok() ? &*size : nullptr, index_sizes);
  PrintLine(json.text());
  return kOk;
}

// "key=value"; without "=" an empty value.
std::map<std::string, std::string> TagsOf(const std::vector<std::string>& words) {
  std::map<std::string, std::string> tags;
  for (const std::string& word : words) {
    const size_t equals = word.find('=');
    tags[word.substr(0, equals)] = equals == std::string::npos ? "" : word.substr(equals + 1);
  }
  return tags;
}

Exit List(Context& context) {
  Result<std::vector<api::Table>> tables = context.client().ListTables().Wait();
  if (!tables.ok()) return Report(context, tables.failure());
  if (context.json) {
    JsonWriter json;
    json.BeginArray();
    for (const api::Table& table : *tables) WriteTable(json, table);
    PrintLine(json.EndArray().text());
    return kOk;
  }
  std::vector<std::vector<std::string>> rows = {
      {"TABLE", "PARTITION KEY", "SORT KEY", "TTL", "STATE"}};
  for (const api::Table& table : *tables) {
    rows.push_back({table.name(), KeyText(table.partition_key()), KeyText(table.sort_key()),
                    table.ttl_attribute().empty() ? "-" : table.ttl_attribute(),
                    model::StateName(table)});
  }
  PrintColumns(rows);
  return kOk;
}

struct CreateArguments {
  std::string name, partition_key, sort_key, ttl, like;
  std::optional<uint32_t> ttl_grace_s;
  bool protect = false;
  std::vector<std::string> tags, counters;
  IndexOptions indexes;
  WriteSettings writes;
  BudgetSettings budget;
};

struct UpdateArguments {
  std::string name, ttl, protection;
  std::optional<uint32_t> ttl_grace_s;
  bool no_ttl = false;
  bool yes = false;
  bool project = false;
  std::vector<std::string> protect, counters;
  std::vector<std::string> words;  // Tags, or their keys.
  WriteSettings writes;
  BudgetSettings budget;

  bool sets_ttl() const { return no_ttl || !ttl.empty() || ttl_grace_s; }
};

Exit MakeChanges(Context& context, const std::vector<SettingChange>& changes) {
  for (const SettingChange& change : changes) {
    Result<api::Table> table = context.client().UpdateTable(change.request).Wait();
    if (table.ok() && table->state() != api::DELETING) {
      table = context.client().WaitUntilActive(change.request.name()).Wait();
      if (!table.ok()) table = Failure{Outcome::kUnknown, table.code(), table.message()};
    }
    if (const Exit exit = PrintTable(context, table, change.result); exit != kOk) return exit;
  }
  return kOk;
}

// Fresh reads would return what programs write into an attribute that has lost its protection.
Exit CheckKeepsProtection(Context& context, const UpdateArguments& arguments) {
  if (!arguments.project) return kOk;
  Exit exit = kOk;
  const std::optional<api::Table> table = Describe(context, arguments.name, exit);
  if (!table || table->fresh_pair().empty()) return exit;
  const std::vector<std::string> kept = model::SplitList(arguments.protect);
  for (const std::string& attribute : table->protected_attributes()) {
    if (std::ranges::count(kept, attribute) > 0) continue;
    const std::string why = absl::StrCat(
        "table ", table->name(), " has fresh reads, so ", attribute,
        " must stay protected. Name it in --protect, or first remove `fresh` from its mappings");
    return Report(context, Failure{Outcome::kRefused, api::INVALID, why});
  }
  return kOk;
}

Result<api::Table> SendTtl(Client& client, const UpdateArguments& arguments) {
  if (!arguments.ttl_grace_s) return client.SetTtl(arguments.name, arguments.ttl).Wait();
  std::string attribute = arguments.ttl;
  if (attribute.empty()) {
    Result<api::Table> table = client.DescribeTable(arguments.name).Wait();
    if (!table.ok()) return table;
    attribute = table->ttl_attribute();
  }
  if (attribute.empty()) {
    return Failure{Outcome::kRefused, api::INVALID, "a grace needs a TTL attribute: add --ttl"};
  }
  const std::chrono::seconds grace(*arguments.ttl_grace_s);
  return client.SetTtlWithGrace(arguments.name, attribute, grace).Wait();
}

Exit ChangeExpiry(Context& context, const UpdateArguments& arguments) {
  Result<api::Table> table = SendTtl(context.client(), arguments);
  if (table.ok()) table = context.client().WaitUntilActive(arguments.name).Wait();
  std::string result = arguments.no_ttl ? "has no TTL attribute any more" : "has its TTL attribute";
  if (table.ok() && (arguments.ttl_grace_s || table->ttl_grace_s() != 0)) {
    absl::StrAppend(&result, ", with a grace of ", table->ttl_grace_s(), " s");
  }
  return PrintTable(context, table, result);
}

// Makes the changes in order, and stops at the first refusal.
Exit ChangeTable(Context& context, const UpdateArguments& arguments) {
  Client& client = context.client();
  Exit exit = CheckKeepsProtection(context, arguments);
  if (exit == kOk && arguments.sets_ttl() && !arguments.no_ttl && !arguments.yes) {
    exit = ConfirmExpiry(context, arguments.name, arguments.ttl, arguments.ttl_grace_s);
  }
  if (exit == kOk && (arguments.writes.any() || arguments.budget.any())) {
    const std::optional<api::Table> table = Describe(context, arguments.name, exit);
    if (!table) return exit;
    std::vector<SettingChange> changes;
    if (!PlanWriteSettings(arguments.writes, *table, changes)) return kUsage;
    if (!PlanBudget(arguments.budget, *table, changes)) return kUsage;
    exit = MakeChanges(context, changes);
  }
  if (exit == kOk && !arguments.protection.empty()) {
    exit = PrintTable(
        context, client.SetDeletionProtection(arguments.name, arguments.protection == "on").Wait(),
        absl::StrCat("deletion protection is ", arguments.protection));
  }
  if (exit == kOk && arguments.sets_ttl()) exit = ChangeExpiry(context, arguments);
  if (exit == kOk && !arguments.counters.empty()) {
    const std::vector<std::string> counters = model::SplitList(arguments.counters);
    exit = PrintTable(context, client.AddCounters(arguments.name, counters).Wait(),
                      "has its counters");
    if (exit == kOk) WarnOfTable(context, arguments.name);
  }
  if (exit == kOk && arguments.project) {
    exit = PrintTable(
        context, client.SetProjection(arguments.name, model::SplitList(arguments.protect)).Wait(),
        "takes projected rows");
  }
  return exit;
}

Exit Untag(Context& context, const UpdateArguments& arguments) {
  const auto table = context.client().UntagTable(arguments.name, arguments.words).Wait();
  if (table.ok() && !table->counters().empty() &&
      std::ranges::count(arguments.words, std::string(partition::kCountersTag)) > 0) {
    return Report(context, {Outcome::kRefused, api::INVALID,
                            "the tags are removed, but the table keeps its counters for good"});
  }
  return PrintTable(context, table, "untagged");
}

Exit SetKeysOfNew(Context& context, const CreateArguments& arguments, api::Table& table) {
  if (arguments.like.empty()) {
    const bool parsed =
        ParseKeyAttribute(arguments.partition_key, *table.mutable_partition_key()) &&
        (arguments.sort_key.empty() ||
         ParseKeyAttribute(arguments.sort_key, *table.mutable_sort_key()));
    return parsed ? kOk : kUsage;
  }
  Exit exit = kRefused;
  std::optional<std::string> described;
  if (NamesDescription(arguments.like)) {
    const bool marked = arguments.like == "-" || arguments.like.starts_with('@');
    described = ReadArgument(marked ? arguments.like : "@" + arguments.like);
  } else if (const std::optional<api::Table> other = Describe(context, arguments.like, exit)) {
    JsonWriter json;
    WriteTable(json, *other);
    described = json.Take();
  }
  return described && CopyKeysAndIndexes(*described, table) ? kOk : exit;
}

Exit Create(Context& context, const CreateArguments& arguments) {
  api::Table table;
  table.set_name(arguments.name);
  table.set_ttl_attribute(arguments.ttl);
  table.set_ttl_grace_s(arguments.ttl_grace_s.value_or(0));
  table.set_deletion_protection(arguments.protect);
  for (const auto& [key, value] : TagsOf(arguments.tags)) {
    table.add_tags()->set_key(key);
    table.mutable_tags()->rbegin()->set_value(value);
  }
  for (const std::string& name : model::SplitList(arguments.counters)) table.add_counters(name);
  if (const Exit keys = SetKeysOfNew(context, arguments, table); keys != kOk) return keys;
  if (!ParseIndexes(arguments.indexes, table)) return kUsage;
  if (!SetBudgetOfNew(arguments.budget, table)) return kUsage;
  std::vector<SettingChange> changes;
  if (!PlanWriteSettings(arguments.writes, table, changes)) return kUsage;
  // A table is created with its stream. The other settings follow.
  for (const SettingChange& change : changes) {
    const api::UpdateTableRequest& request = change.request;
    if (request.has_stream() && !request.stream().closed())
      *table.mutable_stream() = request.stream();
  }
  std::erase_if(changes, [](const SettingChange& change) { return change.request.has_stream(); });
  const Exit exit = PrintTable(context, context.client().CreateTable(table).Wait(), "created");
  if (exit == kOk && !partition::HazardsOfSettings(table).empty())
    WarnOfTable(context, table.name());
  return exit == kOk ? MakeChanges(context, changes) : exit;
}

void AddCounterOption(CLI::App& command, std::vector<std::string>& counters) {
  command.add_option("--counter", counters, kCounterHelp)->allow_extra_args(false);
}

CLI::Option* AddGraceOption(CLI::App& command, std::optional<uint32_t>& grace_s) {
  return command
      .add_option("--ttl-grace", grace_s,
                  "Items stay so long after their TTL: 90s, 5m, 2d, 10y; at first 0")
      ->transform(CLI::Validator(model::TtlGraceToSeconds, ""))
      ->option_text("TIME");
}

void AddIndexOptions(CLI::App& create, IndexOptions& indexes) {
  const auto add = [&](const char* name, std::vector<std::string>& values, const char* help) {
    create.add_option(name, values, help)
        ->allow_extra_args(false)
        ->group("Indexes (may be repeated)");
  };
  add("--global-index", indexes.global,
      "INDEX=PARTITION_KEY[,SORT_KEY]: by_stage=stage:S,placed:N; each key has up to "
      "four attributes: by_shop=city:S+shop:N,stage:S+placed:N");
  add("--local-index", indexes.local, "INDEX=SORT_KEY; it has the table's partition key");
  add("--vector-index", indexes.vector,
      "INDEX=ATTRIBUTE,DIMENSIONS,DISTANCE[,PARTITION_KEY]: "
      "by_meaning=embedding,768,cosine,shop:S; the other distances are euclidean and dot-product");
  add("--vector-filter", indexes.filters,
      "INDEX=NAME:TYPE,NAME:TYPE: a search may test these attributes");
  add("--keys-only", indexes.keys_only, "INDEX: it holds only keys, not whole items");
  add("--include", indexes.include, "INDEX=NAME,NAME: it holds only keys and these attributes");
  add("--async", indexes.async, "INDEX: writes do not wait for it, and all reads are eventual");
}

void AddChangeCommands(CLI::App& table, Context& context, Exit& exit) {
  auto update = std::make_shared<UpdateArguments>();
  CLI::App* sub = table.add_subcommand("update", "Change a table, and wait until it is active");
  sub->add_option("name", update->name, "The table")->required();
  sub->add_option("--deletion-protection", update->protection, "on: it cannot be deleted")
      ->transform(CLI::IsMember({"on", "off"}, CLI::ignore_case));
  CLI::Option* ttl = sub->add_option("--ttl", update->ttl, "Items expire by this attribute");
  sub->add_flag("--no-ttl", update->no_ttl, "Items do not expire any more")->excludes(ttl);
  AddGraceOption(*sub, update->ttl_grace_s)->excludes("--no-ttl");
  CLI::Option* project =
      sub->add_flag("--project", update->project, "Accept rows projected from another store");
  sub->add_option("--protect", update->protect,
                  "NAME,NAME: attributes that only projected rows may change; without it none")
      ->needs(project);
  AddCounterOption(*sub, update->counters);
  AddWriteSettings(*sub, update->writes);
  sub->add_flag("--drop-earlier-streams", update->writes.drop_earlier_streams,
                "Delete the streams that a newer one has replaced, with their unread records");
  sub->add_flag(
      "--no-fresh", update->writes.no_fresh,
      "Consistent reads no longer wait for PostgreSQL. For a table that has left its pair");
  sub->add_flag("--no-sql-copy", update->writes.no_sql_copy,
                "Keep no journal for a copy in PostgreSQL. For a table whose pair is gone");
  AddBudgetSettings(*sub, update->budget);
  sub->add_flag("-y,--yes", update->yes,
                "Do not ask, even if items expire at once; a script needs it for that");
  sub->callback([&, update] {
    if (update->protection.empty() && !update->sets_ttl() && !update->project &&
        update->counters.empty() && !update->writes.any() && !update->budget.any()) {
      PrintError("nothing to change");
      exit = kUsage;
      return;
    }
    exit = ChangeTable(context, *update);
  });

  sub = table.add_subcommand("tag", "Add tags to a table, or change their values");
  sub->add_option("name", update->name, "The table")->required();
  sub->add_option("tags", update->words, "KEY=VALUE")->required();
  sub->callback([&, update] {
    exit = PrintTable(
        context, context.client().TagTable(update->name, TagsOf(update->words)).Wait(), "tagged");
    if (exit == kOk && TagsOf(update->words).contains(partition::kCountersTag)) {
      WarnOfTable(context, update->name);
    }
  });

  sub = table.add_subcommand("untag", "Remove tags from a table");
  sub->add_option("name", update->name, "The table")->required();
  sub->add_option("keys", update->words, "Their keys")->required();
  sub->callback([&, update] { exit = Untag(context, *update); });

  auto gone = std::make_shared<bool>(false);
  sub = table.add_subcommand("wait", "Wait until a table is active; at most --timeout");
  sub->add_option("name", update->name, "The table")->required();
  sub->add_flag("--gone", *gone, "Wait until the table is deleted");
  sub->callback([&, update, gone] {
    Client& client = context.client();
    exit = *gone ? PrintTable(context, client.WaitUntilGone(update->name).Wait(), "gone")
                 : PrintTable(context, client.WaitUntilActive(update->name).Wait(), "active");
  });
}

}  // namespace

void AddTableCommands(CLI::App& app, Context& context, Exit& exit) {
  CLI::App* table =
      app.add_subcommand("table", "Create, list, describe, change, index, tag, delete tables");
  table->require_subcommand(1);
  table->fallthrough();

  auto create = std::make_shared<CreateArguments>();
  CLI::App* sub = table->add_subcommand("create", "Create a table, and wait until it is active");
  sub->add_option("name", create->name, "Its name")->required();
  sub->add_option("--partition-key", create->partition_key, "NAME:S, NAME:N or NAME:B");
  sub->add_option("--sort-key", create->sort_key,
                  "Same form as --partition-key; orders a partition's items");
  sub->add_option(
         "--like", create->like,
         "Copy the keys and indexes of this table, or of table describe's output: @FILE or -")
      ->excludes("--partition-key", "--sort-key");
  sub->add_option("--ttl", create->ttl,
                  "The attribute with the second (Unix time) at which an item expires");
  AddGraceOption(*sub, create->ttl_grace_s)->needs("--ttl");
  sub->add_flag("--protect", create->protect, "Turn deletion protection on");
  sub->add_option("--tag", create->tags, "KEY=VALUE; may be repeated");
  AddCounterOption(*sub, create->counters);
  AddWriteSettings(*sub, create->writes);
  AddBudgetSettings(*sub, create->budget);
  AddIndexOptions(*sub, create->indexes);
  sub->callback([&, create, sub] {
    if (sub->count("--partition-key") + sub->count("--like") == 0) {
      throw CLI::RequiredError("--partition-key is required, or --like",
                               CLI::ExitCodes::RequiredError);
    }
    exit = Create(context, *create);
  });

  table->add_subcommand("list", "List the tables")->callback([&] { exit = List(context); });

  auto name = std::make_shared<std::string>();
  sub = table->add_subcommand("describe", "Show one table and its indexes");
  sub->add_option("name", *name, "The table")->required();
  sub->callback([&, name] { exit = DescribeAll(context, *name); });

  AddChangeCommands(*table, context, exit);
  AddIndexCommands(*table, context, exit);

  sub = table->add_subcommand("delete", "Delete a table and its items");
  sub->add_option("name", *name, "The table")->required();
  auto yes = std::make_shared<bool>(false);
  sub->add_flag("-y,--yes", *yes, "At a terminal, do not ask");
  sub->callback([&, name, yes] {
    if (exit = *yes ? kOk : ConfirmDeletion(context, *name); exit != kOk) return;
    CallOptions options;
    if (app.count("--timeout") == 0) {  // The archiver of a node that has just started waits 45 s.
      const Result<api::Table> known =
          context.client().DescribeTable(*name, Milliseconds(1000)).Wait();
      if (known.ok() && known->recovery_days() != 0) options.deadline = std::chrono::minutes(1);
    }
    exit = PrintTable(context, context.client().DeleteTable(*name, options).Wait(), "deleted");
  });
}

}  // namespace fastpath::client::cli
