// `fastpath item search`: the items of a vector index that are nearest to a vector.
#include <unistd.h>

#include <array>
#include <charconv>
#include <cmath>
#include <memory>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/expressions.h"
#include "client/tools/cli/item_output.h"
#include "client/tools/cli/schema.h"
#include "client/tools/cli/where.h"
#include "partition/expression/search_condition.h"
#include "partition/model/codec.h"
#include "partition/model/vector.h"

namespace fastpath::client::cli {
namespace {

constexpr char kScoreColumn[] = "(score)";

struct SearchArguments : ExpressionArguments {
  std::string table, index, vector;
  std::string format;  // Empty: columns for a terminal, and JSON otherwise.
  uint32_t top = SearchOptions().top;
  bool eventual = false;
  bool capacity = false;
};

// It prints any error.
std::optional<std::vector<float>> ReadSearchVector(const std::string& argument) {
  const std::optional<std::string> text = ReadArgument(argument);
  if (!text) return std::nullopt;
  const absl::StatusOr<Value> list = formats::JsonParser().ParseValue(*text, Dialect::kExact);
  if (!list.ok() || !list->is(model::Type::kList)) {
    PrintError(absl::StrCat("the vector is not a JSON list of numbers, such as [0.5,-1]",
                            list.ok() ? "" : ": ", list.status().message()));
    return std::nullopt;
  }
  std::vector<float> floats;
  for (const Value& each : list->list()) {
    float& number = floats.emplace_back();
    if (!each.is(model::Type::kNumber) || !absl::SimpleAtof(each.number().ToString(), &number) ||
        !std::isfinite(number)) {
      PrintError(absl::StrCat("element ", floats.size() - 1,
                              " of the vector is not a number that fits a 32-bit float"));
      return std::nullopt;
    }
  }
  return floats;
}

// Sets the partition and the filter. It prints any error.
bool SetSearchWhere(const Context& context, const SearchArguments& arguments,
                    const api::Index& index, SearchOptions& options) {
  std::optional<Conjuncts> where = ParseWhereOption(context, arguments.where);
  if (!where) return false;
  if (index.has_partition_key() && where->empty()) {
    PrintError(absl::StrCat("index ", index.name(), " is searched by ",
                            index.partition_key().name(), ". Add: --where \"",
                            index.partition_key().name(), " = VALUE\""));
    return false;
  }
  api::Condition all;
  for (api::Condition& each : *where) all.mutable_all()->add_list()->Swap(&each);
  const auto split = expression::SplitSearchCondition(std::move(all), index);
  if (!split.ok()) {
    PrintError(
        absl::StrReplaceAll(split.status().message(), {{"SearchConditionExpression", "--where"}}));
    return false;
  }
  if (!split->partition.empty()) options.Partition(*model::DecodeValue(split->partition));
  if (split->filter) options.Filter(Condition(*split->filter, absl::OkStatus()));
  return true;
}

void WriteMatch(JsonWriter& json, const SearchAnswer::Match& match, Dialect dialect) {
  std::array<char, 32> text;
  json.BeginObject().Name("score").Raw(
      {text.data(), std::to_chars(text.begin(), text.end(), match.score).ptr});
  json.Name("item").Item(match.item, dialect).EndObject();
}

void PrintMatchColumns(const api::Table& table, std::vector<Path> fields, SearchAnswer answer) {
  if (!fields.empty()) fields.insert(fields.begin(), Path({kScoreColumn}));
  ColumnsOutput columns(ItemColumns(table, nullptr, std::move(fields)));
  for (SearchAnswer::Match& match : answer.matches) {
    match.item.Set(
        kScoreColumn,
        Value::Num(model::Number::Parse(absl::StrCat(match.score)).value_or(model::Number())));
    columns.Add(match.item);
  }
  columns.Finish();
}

void PrintMatches(const Context& context, const SearchAnswer& answer) {
  if (context.json) {
    JsonWriter json;
    json.BeginObject().Name("matches").BeginArray();
    for (const SearchAnswer::Match& match : answer.matches)
      WriteMatch(json, match, context.output_dialect());
    json.EndArray();
    if (answer.capacity) json.Name("read_units").Raw(ReadUnits(*answer.capacity));
    return PrintLine(json.EndObject().text());
  }
  for (const SearchAnswer::Match& match : answer.matches) {
    JsonWriter json;
    WriteMatch(json, match, context.output_dialect());
    PrintLine(json.text());
  }
}

Exit RunSearch(Context& context, const SearchArguments& arguments) {
  if (context.json && arguments.format == "columns") {
    PrintError("--json excludes --format columns");
    return kUsage;
  }
  const std::optional<std::vector<float>> vector = ReadSearchVector(arguments.vector);
  if (!vector) return kRefused;
  Exit exit = kRefused;
  const std::optional<api::Table> table = Describe(context, arguments.table, exit);
  if (!table) return exit;
  const api::Index* index = IndexNamed(*table, arguments.index);
  if (index == nullptr) return kRefused;
  if (!index->has_vector()) {
    PrintError(
        absl::StrCat(index->name(), " is not a vector index. Use: fastpath item query --index"));
    return kRefused;
  }
  Expressions expressions;
  SearchOptions options;
  if (!ParseRead(context, *table, nullptr, "", /*query=*/false, arguments, expressions) ||
      !SetSearchWhere(context, arguments, *index, options)) {
    return kUsage;
  }
  const bool columns =
      arguments.format == "columns" ||
      (arguments.format.empty() && !context.json && !context.typed && IsTerminal(STDOUT_FILENO));
  // Columns need whole attributes, because a projection of list elements would renumber them.
  std::set<std::string> names;
  for (const Path& path : expressions.projection) {
    const std::string& name = path.proto().steps(0).name();
    if (!columns || names.insert(name).second)
      options.projection.push_back(columns ? Path({name}) : path);
  }
  options.Top(arguments.top)
      .Eventual(arguments.eventual)
      .Fresh(context.fresh)
      .ReturnCapacity(arguments.capacity);
  const Result<SearchAnswer> answer =
      context.client().Search(arguments.table, arguments.index, *vector, options).Wait();
  if (!answer.ok()) return Report(context, answer.failure());
  columns ? PrintMatchColumns(*table, expressions.projection, *answer)
          : PrintMatches(context, *answer);
  if (answer->capacity && !context.json) PrintCapacity({*answer->capacity}, "read");
  return kOk;
}

}  // namespace

void AddSearchCommand(CLI::App& item, Context& context, Exit& exit) {
  auto arguments = std::make_shared<SearchArguments>();
  CLI::App* command =
      item.add_subcommand("search", "The items of a vector index that are nearest to a vector");
  command->add_option("table", arguments->table, "The table")->required();
  command->add_option("index", arguments->index, "The vector index")->required();
  command
      ->add_option("vector", arguments->vector,
                   "A JSON list of numbers, @FILE, or - for standard input")
      ->required();
  command->add_option("--top", arguments->top, "Print at most this many items")
      ->check(CLI::Range(1u, model::kTopKLimit))
      ->capture_default_str();
  AddWhereOption(*command, arguments->where,
                 "The index's partition key and tests of its filters, in PartiQL: \"shop = 'a' AND "
                 "year > 2020\"");
  command
      ->add_option("--format", arguments->format,
                   "By default columns on a terminal, and JSON lines elsewhere")
      ->transform(CLI::IsMember({"columns", "json"}, CLI::ignore_case));
  AddProjectionOptions(command, *arguments);
  AddFresh(*command, context);
  command->add_flag("--eventual", arguments->eventual,
                    "Read from any replica; the data may be slightly old");
  command->add_flag("--capacity", arguments->capacity, "Also print the consumed read units");
  command->footer(
      "The best item comes first. Its score is the distance; for dot-product, higher is nearer.\n"
      "An item's vector is printed only if --fields names it.");
  command->callback([&context, &exit, arguments] { exit = RunSearch(context, *arguments); });
}

}  // namespace fastpath::client::cli
