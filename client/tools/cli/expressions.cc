#include "client/tools/cli/expressions.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/tools/cli/assignment.h"
#include "client/tools/cli/surprises.h"
#include "partition/model/text_list.h"

namespace fastpath::client::cli {
namespace {

std::optional<Item> ParseObject(std::string_view option, const std::string& text, Dialect dialect) {
  if (text.empty()) return Item();
  absl::StatusOr<Item> object = formats::JsonParser().ParseItem(text, dialect);
  if (object.ok()) return *std::move(object);
  PrintError(absl::StrCat(std::string(option), ": ", object.status().message()));
  return std::nullopt;
}

// --names and --values.
std::optional<Placeholders> ParsePlaceholders(const Context& context,
                                              const ExpressionArguments& arguments) {
  const std::optional<Item> names = ParseObject("--names", arguments.names, Dialect::kPlain);
  const std::optional<Item> values = ParseObject("--values", arguments.values, context.dialect());
  if (!names || !values || !Passes(CheckNotTyped(context, "--values", *values, arguments.values)))
    return std::nullopt;
  Names name_of;
  for (const auto& [placeholder, name] : *names) {
    if (!name.is(model::Type::kString)) {
      PrintError(absl::StrCat("--names: ", placeholder, " stands for an attribute's name: a text"));
      return std::nullopt;
    }
    name_of.emplace(placeholder, name.text());
  }
  Values value_of;
  for (const auto& [placeholder, value] : *values) value_of.emplace(placeholder, value);
  return Placeholders(name_of, value_of);
}

// Other mistakes only make the condition fail.
bool MayHoldByMistake(const api::Condition& condition) {
  return std::ranges::any_of(ValueTestsOf(condition), &ValueTest::excludes) ||
         std::ranges::any_of(TestsOf(condition),
                             [](const api::Condition* test) { return ComparesNames(*test); });
}

// --if-exists, --if-not-exists, every --if and --condition, all together.
std::optional<Condition> BuildCondition(Context& context, const std::string& table,
                                        const ExpressionArguments& arguments,
                                        Placeholders& placeholders, CheckedTests& checked,
                                        Exit& exit) {
  Condition all;
  if (arguments.if_exists || arguments.if_not_exists) {
    std::optional<api::Table> described = Describe(context, table, exit);
    if (!described) return std::nullopt;
    Path key({described->partition_key().name()});
    all = all && (arguments.if_exists ? AttrExists(key) : AttrNotExists(key));
  }
  exit = kUsage;
  for (const std::string& text : arguments.conditions) {
    std::optional<Condition> test = ParseTest(context, "--if", text);
    if (!test) return std::nullopt;
    if (test->proto().comparison().op() == api::NE) checked.short_tests.push_back(test->proto());
    all = all && *test;
  }
  if (!arguments.condition.empty()) {
    const Condition parsed = Condition::Parse(arguments.condition, placeholders);
    if (MayHoldByMistake(parsed.proto())) checked.expression = parsed.proto();
    all = all && parsed;
  }
  return all;
}

std::optional<Update> BuildUpdate(Context& context, const std::string& table,
                                  const ExpressionArguments& arguments, Placeholders& placeholders,
                                  Exit& exit) {
  if (!arguments.update.empty()) {
    std::optional<api::Table> described = Describe(context, table, exit);
    if (!described) return std::nullopt;
    exit = kUsage;
    return Update::Parse(arguments.update, placeholders, &*described);
  }
  exit = kUsage;
  Update update;
  for (const auto& [option, texts] :
       {std::pair("--set", &arguments.sets), std::pair("--add", &arguments.adds),
        std::pair("--delete", &arguments.deletes)}) {
    for (const std::string& text : *texts) {
      if (!AddChange(context, option, text, update)) return std::nullopt;
    }
  }
  for (const std::string& path : arguments.removes) update.Remove(path);
  return update;
}

std::vector<Path> BuildProjection(const ExpressionArguments& arguments,
                                  Placeholders& placeholders) {
  if (!arguments.projection.empty()) return ParseProjection(arguments.projection, placeholders);
  const std::vector<std::string> fields = model::SplitList(arguments.fields);
  return {fields.begin(), fields.end()};
}

// The first error of texts and paths; then what of the placeholders is left over.
absl::Status Check(const Expressions& expressions, const Placeholders& placeholders) {
  if (!expressions.condition.status().ok()) return expressions.condition.status();
  if (!expressions.update.status().ok()) return expressions.update.status();
  for (const Path& path : expressions.projection) {
    if (!path.status().ok()) return path.status();
  }
  return placeholders.status();
}

void AddList(CLI::App* command, const char* name, std::vector<std::string>& list,
             const char* help) {
  command->add_option(name, list, help)->allow_extra_args(false);
}

// Once for each command, however many texts it takes.
void AddNamesOption(CLI::App* command, ExpressionArguments& arguments) {
  if (command->get_option_no_throw("--names") != nullptr) return;
  command->add_option("--names", arguments.names,
                      "{\"#n\":\"name\"}: attribute names for #n in expressions");
}
void AddPlaceholderOptions(CLI::App* command, ExpressionArguments& arguments) {
  AddNamesOption(command, arguments);
  if (command->get_option_no_throw("--values") != nullptr) return;
  command->add_option("--values", arguments.values,
                      "{\":v\":JSON}: values for :v in expressions; typed JSON with --typed");
}

}  // namespace

std::vector<Path> RespelledPaths(const ExpressionArguments& arguments) {
  std::vector<Path> paths;
  for (const std::string& text : arguments.sets) {
    const AssignmentText parts = CutAssignment("--set", text);
    if (LosesSpelling(parts)) paths.emplace_back(parts.path);
  }
  return paths;
}

void AddConditionOptions(CLI::App* command, ExpressionArguments& arguments) {
  auto* exists = command->add_flag("--if-exists", arguments.if_exists, "Only if the item exists");
  command->add_flag("--if-not-exists", arguments.if_not_exists, "Only if the item does not exist")
      ->excludes(exists);
  AddList(command, "--if", arguments.conditions,
          "PATH=VALUE, or with !=, <, <=, > or >=: only if this holds; repeatable");
  command->add_option("--condition", arguments.condition,
                      "Only if this holds: \"stock >= :q AND attribute_exists(#t)\"");
  AddPlaceholderOptions(command, arguments);
}

void AddUpdateOptions(CLI::App* command, ExpressionArguments& arguments) {
  AddList(command, "--set", arguments.sets,
          "PATH=VALUE: JSON, or a plain word; += and -= count; these options are repeatable");
  AddList(command, "--add", arguments.adds, "PATH=NUMBER adds; PATH=SET adds members");
  AddList(command, "--remove", arguments.removes, "PATH");
  AddList(command, "--delete", arguments.deletes, "PATH=SET: removes members from a set");
  auto* text = command->add_option(
      "--update", arguments.update,
      "The whole update as an expression: \"SET stock = stock - :q REMOVE draft\"");
  for (const char* option : {"--set", "--add", "--remove", "--delete"}) {
    text->excludes(command->get_option(option));
  }
  AddPlaceholderOptions(command, arguments);
}

void AddProjectionOptions(CLI::App* command, ExpressionArguments& arguments) {
  auto* fields = command->add_option("--fields", arguments.fields, "Only these paths: a,b.c,d[0]")
                     ->delimiter(',')
                     ->allow_extra_args(false);
  command
      ->add_option("--projection", arguments.projection,
                   "The paths as an expression: \"id, #t, d[0]\"")
      ->excludes(fields);
  AddNamesOption(command, arguments);
}

void AddFilterOptions(CLI::App* command, ExpressionArguments& arguments) {
  AddList(command, "--filter", arguments.conditions,
          "PATH=VALUE, or with !=, <, <=, > or >=: only such items; these options are repeatable");
  command->add_option("--filter-expression", arguments.condition,
                      "Only items for which this holds: \"stock >= :q AND attribute_exists(#t)\"");
  AddProjectionOptions(command, arguments);
  AddPlaceholderOptions(command, arguments);
}

std::optional<KeyCondition> ParseRead(const Context& context, const api::Table& table,
                                      const api::Index* index, const std::string& key_condition,
                                      bool query, const ExpressionArguments& arguments,
                                      Expressions& expressions) {
  std::optional<Placeholders> placeholders = ParsePlaceholders(context, arguments);
  if (!placeholders) return std::nullopt;
  absl::StatusOr<KeyCondition> key = KeyCondition();
  if (!key_condition.empty()) {
    key = index != nullptr ? KeyCondition::Parse(key_condition, *index, *placeholders)
                           : KeyCondition::Parse(key_condition, table, *placeholders);
  }
  for (const std::string& text : arguments.conditions) {
    std::optional<Condition> test = ParseTest(context, "--filter", text);
    if (!test) return std::nullopt;
    expressions.checked.short_tests.push_back(test->proto());
    expressions.condition = std::move(expressions.condition) && *test;
  }
  if (!arguments.condition.empty()) {
    const api::Table keys = index != nullptr ? KeysOfIndex(*index) : table;
    const Condition parsed =
        Condition::ParseFilter(arguments.condition, *placeholders, query ? &keys : nullptr);
    expressions.checked.expression = parsed.proto();
    expressions.condition = std::move(expressions.condition) && parsed;
  }
  expressions.projection = BuildProjection(arguments, *placeholders);
  const absl::Status status = key.ok() ? Check(expressions, *placeholders) : key.status();
  if (status.ok()) return *std::move(key);
  const bool of_key = absl::StrContains(status.message(), "Primary key attribute");
  PrintError(absl::StrCat(status.message(), of_key ? ". --where can test a key" : ""));
  return std::nullopt;
}

std::optional<Expressions> ParseExpressions(Context& context, const std::string& table,
                                            const ExpressionArguments& arguments, Exit& exit) {
  exit = kUsage;
  std::optional<Placeholders> placeholders = ParsePlaceholders(context, arguments);
  if (!placeholders) return std::nullopt;
  CheckedTests checked;
  std::optional<Condition> condition =
      BuildCondition(context, table, arguments, *placeholders, checked, exit);
  if (!condition) return std::nullopt;
  std::optional<Update> update = BuildUpdate(context, table, arguments, *placeholders, exit);
  if (!update) return std::nullopt;
  Expressions expressions{*std::move(condition), *std::move(update),
                          BuildProjection(arguments, *placeholders), std::move(checked)};
  const absl::Status status = Check(expressions, *placeholders);
  if (!status.ok()) {
    PrintError(std::string(status.message()));
    return std::nullopt;
  }
  exit = CheckExpiry(context, table, expressions.update);
  if (exit != kOk) return std::nullopt;
  return expressions;
}

}  // namespace fastpath::client::cli
