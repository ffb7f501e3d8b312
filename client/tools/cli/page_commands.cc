// `fastpath item query` and `item scan`: items as JSON lines, columns or CSV, page after page.
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/pages.h"
#include "client/tools/cli/arrivals.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/expressions.h"
#include "client/tools/cli/item_output.h"
#include "client/tools/cli/key_text.h"
#include "client/tools/cli/schema.h"
#include "client/tools/cli/where.h"
#include "client/tools/cli/where_check.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/path.h"
#include "partition/model/index.h"
#include "partition/model/scan_mark.h"
#include "partition/model/vector.h"

namespace fastpath::client::cli {
namespace {

struct PageArguments : ExpressionArguments {
  std::string table;
  std::string index;
  std::string partition;
  std::string key_condition;  // Instead of partition and sort key.
  std::string equal, less, less_or_equal, greater, greater_or_equal, begins_with;
  std::vector<std::string> between;
  std::string sort_prefix;
  std::string start_after;
  std::string format;  // Empty: columns for a terminal, and JSON otherwise.
  uint32_t limit = 0;
  uint32_t segments = 1;
  bool whole_items = false;
  bool reverse = false;
  bool count = false;
  bool eventual = false;
  bool capacity = false;

  bool narrows_sort_key() const {
    return !between.empty() ||
           !(equal + less + less_or_equal + greater + greater_or_equal + begins_with + sort_prefix)
                .empty();
  }
};

// The sort key's attribute at this place, or none.
model::KeyAttributeList SortAttribute(const model::KeySchema& keys, size_t place) {
  if (place >= keys.sort.size()) return {};
  return {keys.sort[place]};
}

// The values of --sort-prefix. A single one needs no list.
std::optional<std::vector<Value>> BuildPrefix(const Context& context, const model::KeySchema& keys,
                                              const std::string& text) {
  if (text.empty()) return std::vector<Value>();
  const std::optional<Value> prefix =
      ParseKeyValue(context, "--sort-prefix", text, SortAttribute(keys, 0));
  if (!prefix) return std::nullopt;
  return prefix->is(model::Type::kList) ? prefix->list() : std::vector<Value>{*prefix};
}

// At most one of the --sort-... options is given.
std::optional<SortCondition> BuildSort(const Context& context, const PageArguments& arguments,
                                       const model::KeyAttributeList& attribute) {
  const auto parse = [&](const char* option, const std::string& text) {
    return ParseKeyValue(context, option, text, attribute);
  };
  if (!arguments.between.empty()) {
    std::optional<Value> low = parse("--sort-between", arguments.between[0]);
    if (!low) return std::nullopt;
    std::optional<Value> high = parse("--sort-between", arguments.between[1]);
    if (!high) return std::nullopt;
    return SortKey().Between(*low, *high);
  }
  using Build = SortCondition (*)(const Value&);
  struct Option {
    const char* name;
    const std::string& text;
    Build build;
  };
  const Option options[] = {
      {"--sort-eq", arguments.equal, [](const Value& v) { return SortKey() == v; }},
      {"--sort-lt", arguments.less, [](const Value& v) { return SortKey() < v; }},
      {"--sort-le", arguments.less_or_equal, [](const Value& v) { return SortKey() <= v; }},
      {"--sort-gt", arguments.greater, [](const Value& v) { return SortKey() > v; }},
      {"--sort-ge", arguments.greater_or_equal, [](const Value& v) { return SortKey() >= v; }},
      {"--sort-begins-with", arguments.begins_with,
       [](const Value& v) { return SortKey().BeginsWith(v); }}};
  for (const Option& option : options) {
    if (option.text.empty()) continue;
    std::optional<Value> value = parse(option.name, option.text);
    if (!value) return std::nullopt;
    return option.build(*value);
  }
  return SortCondition();
}

// Handles the options common to queries and scans. On failure, prints an error, sets `exit` and
// returns false.
template <class Options>
bool FillOptions(Context& context, const PageArguments& arguments, const api::Table& table,
                 Expressions expressions, Options& options, Exit& exit) {
  if (!arguments.start_after.empty()) {
    const api::Index* index = model::FindIndex(table, arguments.index);
    exit = kRefused;
    options.start_after = index != nullptr
                              ? ParseIndexStart(context, table, *index, arguments.start_after)
                              : ReadKey(context, arguments.table, arguments.start_after, exit);
    if (!options.start_after) return false;
  }
  options.filter = std::move(expressions.condition);
  options.projection = std::move(expressions.projection);
  options.Index(arguments.index).WholeItems(arguments.whole_items);
  options.CountOnly(arguments.count).Eventual(arguments.eventual).Fresh(context.fresh);
  options.ReturnCapacity(arguments.capacity).Limit(arguments.limit);
  return true;
}

// Prints pages and keeps their totals.
class Printer {
 public:
  // `of_keys`: tests that the servers cannot make. It changes `options` so that the pages have all
  // that this class needs.
  template <class Options>
  Printer(Context& context, const PageArguments& arguments, api::Table table, Conjuncts of_keys,
          Options& options)
      : context_(context),
        arguments_(arguments),
        table_(std::move(table)),
        index_(model::FindIndex(table_, arguments.index)),
        of_keys_(ConditionOf(std::move(of_keys))),
        fields_(options.projection) {
    ChooseOutput();
    // `import` reads the other formats, and would replace each item by its part in the index.
    whole_items_ = arguments.whole_items || !(columns_ || context.json || arguments.count);
    options.whole_items |= whole_items_ && index_ != nullptr && fields_.empty() &&
                           index_->projection() != api::Index::ALL;
    for (const Path& path : fields_) unseen_.insert(path.proto().steps(0).name());
    if (of_keys_.present()) {
      options.CountOnly(false).Projection({});
      options.whole_items |= index_ != nullptr && index_->projection() != api::Index::ALL;
    } else if (columns_ || csv_) {
      // Whole attributes, because a projection of list elements would renumber them.
      options.projection.clear();
      for (const std::string& name : unseen_) options.projection.push_back(Path({name}));
    }
  }

  absl::Status Print(Page page) {
    if (of_keys_.present()) Select(page);
    count_ += page.count;
    scanned_ += page.scanned_count;
    if (page.capacity) {
      total_.set_read_half_units(total_.read_half_units() + page.capacity->read_half_units());
      for (const api::IndexCapacity& index : page.capacity->indexes()) {
        of_index_.set_read_half_units(of_index_.read_half_units() + index.read_half_units());
      }
    }
    last_key_ = page.last_key;
    absl::Status status;
    for (const Item& item : page.items) {
      std::erase_if(unseen_, [&](const std::string& name) { return item.Find(name) != nullptr; });
      if (status.ok() && !context_.json) status = PrintItem(item);
    }
    if (context_.json && !arguments_.count) PrintPage(page);
    if (columns_) columns_->FlushIfOld();
    return status;
  }

  uint64_t count() const { return count_; }

  // `cut`: items may remain, and were not asked for.
  absl::Status Finish(bool cut) {
    if (columns_) columns_->Finish();
    if (arguments_.count) PrintCount();
    absl::Status status = csv_ ? csv_->Finish() : absl::OkStatus();
    WarnOfResult();
    if (!context_.json) PrintNotes(cut);
    return status;
  }

 private:
  void ChooseOutput() {
    if (arguments_.count || context_.json) return;
    ItemColumns columns(table_, index_, fields_);
    if (arguments_.format == "csv") {
      csv_.emplace(table_, std::move(columns), [](const std::string& line) {
        PrintLine(line);
        return absl::OkStatus();
      });
    } else if (arguments_.format == "columns" ||
               (arguments_.format.empty() && !context_.typed && IsTerminal(STDOUT_FILENO))) {
      columns_.emplace(std::move(columns));
    }
  }

  bool OnlyIndexed() const {
    return index_ != nullptr && index_->projection() != api::Index::ALL && !whole_items_ &&
           fields_.empty();
  }

  // Does the work that the servers do for other pages.
  void Select(Page& page) const {
    std::erase_if(page.items,
                  [&](const Item& item) { return !expression::Holds(of_keys_.proto(), item); });
    page.count = static_cast<uint32_t>(page.items.size());
    if (arguments_.count) page.items.clear();
    expression::PathTree tree;
    for (const Path& path : fields_) tree.Insert(path.proto(), 0).IgnoreError();
    for (Item& item : page.items) {
      if (!fields_.empty() && !columns_ && !csv_) item = expression::ProjectTree(tree, item);
      if (!OnlyIndexed()) continue;
      Item indexed;
      for (const auto& [name, value] : item) {
        if (model::IndexHolds(table_, *index_, name)) indexed.Set(name, value);
      }
      item = std::move(indexed);
    }
  }

  absl::Status PrintItem(const Item& item) {
    if (csv_) return csv_->Add(item);
    if (columns_) {
      columns_->Add(item);
    } else {
      PrintLine(JsonWriter().Item(item, context_.output_dialect()).text());
    }
    return absl::OkStatus();
  }

  void WarnOfResult() {
    if (count_ == 0 || arguments_.count) return;
    for (const std::string& name : unseen_) {
      PrintWarning(absl::StrCat("none of these items has the attribute \"", name, "\""));
    }
    if (OnlyIndexed()) PrintNote("these are the index's attributes; --whole-items shows all");
  }

  void PrintNotes(bool cut) const {
    if (arguments_.capacity) {
      const std::string share =
          arguments_.index.empty()
              ? ""
              : absl::StrCat(" (", arguments_.index, ": ", ReadUnits(of_index_), ")");
      PrintNote(absl::StrCat("read units: ", ReadUnits(total_), share));
    }
    if (cut && last_key_) PrintMore(StartItem(*last_key_));
  }

  Item StartItem(const Key& key) const {
    Item item = KeyItem(table_, key, index_);
    if (key.in_index) model::AddScanMark(*key.in_index, item);
    return item;
  }

  void PrintMore(const Item& key) const {
    PrintNote("more: --start-after " + KeyForShell(key, context_.dialect()));
  }

  void PrintPage(const Page& page) {
    JsonWriter json;
    json.BeginObject().Name("items").BeginArray();
    for (const Item& item : page.items) json.Item(item, context_.output_dialect());
    json.EndArray().Name("count").Number(page.count);
    json.Name("scanned_count").Number(page.scanned_count);
    if (page.last_key) {
      const Item key = StartItem(*page.last_key);
      json.Name("last_key").Item(key, context_.output_dialect());
    }
    if (page.capacity) {
      json.Name("read_units").Raw(ReadUnits(*page.capacity));
    }
    PrintLine(json.EndObject().text());
  }

  void PrintCount() {
    if (!context_.json) return PrintLine(absl::StrCat(count_));
    JsonWriter json;
    json.BeginObject().Name("count").Number(count_);
    json.Name("scanned_count").Number(scanned_);
    if (arguments_.capacity) json.Name("read_units").Raw(ReadUnits(total_));
    PrintLine(json.EndObject().text());
  }

  Context& context_;
  const PageArguments& arguments_;
  const api::Table table_;
  const api::Index* const index_;
  const Condition of_keys_;
  const std::vector<Path> fields_;
  bool whole_items_ = false;
  std::set<std::string> unseen_;  // The attributes of `fields_` that no item had so far.
  std::optional<ColumnsOutput> columns_;
  std::optional<CsvOutput> csv_;
  uint64_t count_ = 0;
  uint64_t scanned_ = 0;
  api::Capacity total_;
  api::Capacity of_index_;  // A part of the total.
  std::optional<Key> last_key_;
};

// One page at a time of each of several reads, printed as they come.
class Reader {
 public:
  Reader(Context& context, const PageArguments& arguments, Printer& printer)
      : context_(context), arguments_(arguments), printer_(printer) {}

  void Add(Pages pages) { all_.push_back(std::move(pages)); }

  // `in_turn`: each read begins when the one before it has ended.
  Exit Run(bool in_turn, WhereCheck& check) {
    for (size_t i = 0; i < all_.size() && (i == 0 || !in_turn); ++i) Ask(i);
    while (pages_.under_way() > 0) {
      auto [i, page] = pages_.Take();
      if (!page.ok()) {
        failure_ = failure_ == kOk ? Report(context_, page.failure()) : failure_;
        continue;
      }
      Check(printer_.Print(std::move(*page)));
      if (in_turn && all_[i].done() && i + 1 < all_.size()) ++i;
      if (!all_[i].done() && failure_ == kOk && !Full()) Ask(i);
    }
    if (failure_ == kOk) Check(printer_.Finish(cut_));
    if (failure_ == kOk && printer_.count() == 0) check.Hint(context_, arguments_.table);
    return failure_;
  }

 private:
  void Check(const absl::Status& status) {
    if (status.ok() || failure_ != kOk) return;
    PrintError(std::string(status.message()));
    failure_ = kRefused;
  }

  void Ask(size_t i) { pages_.Begin(i, all_[i].Next()); }

  // With a limit, only one page is read.
  bool Full() { return cut_ = arguments_.limit > 0; }

  Context& context_;
  const PageArguments& arguments_;
  Printer& printer_;
  std::vector<Pages> all_;
  Arrivals<Page> pages_;
  Exit failure_ = kOk;
  bool cut_ = false;
};

// The keys by the partition key's value and --sort-... The latter follow `prefix_size` attributes.
std::optional<KeyCondition> KeysOf(const Context& context, const PageArguments& arguments,
                                   const model::KeySchema& keys, size_t prefix_size) {
  if (arguments.partition.empty()) return KeyCondition();
  std::optional<Value> partition =
      ParseKeyValue(context, "partition", arguments.partition, keys.partition);
  if (!partition) return std::nullopt;
  std::optional<SortCondition> sort =
      BuildSort(context, arguments, SortAttribute(keys, prefix_size));
  if (!sort) return std::nullopt;
  return KeyCondition{*std::move(partition), *std::move(sort)};
}

// Also checks that the table has the index, if one is named.
std::optional<api::Table> TableToRead(Context& context, const PageArguments& arguments,
                                      Exit& exit) {
  exit = kUsage;
  if (context.json && !arguments.format.empty() && arguments.format != "json") {
    PrintError(absl::StrCat("--json excludes --format ", arguments.format));
    return std::nullopt;
  }
  exit = kRefused;
  std::optional<api::Table> table = Describe(context, arguments.table, exit);
  if (!table || arguments.index.empty()) return table;
  const api::Index* index = IndexNamed(*table, arguments.index);
  if (index == nullptr) return std::nullopt;
  if (!index->has_vector()) return table;
  PrintError(model::OnlySearchesMessage(*index) + ". Use: fastpath item search");
  return std::nullopt;
}

// The queries for --where, within the keys that the other options give. It prints any error.
KeyConditions PlanQueries(const PageArguments& arguments, const model::KeySchema& schema,
                          const KeyCondition& keys, Conjuncts where) {
  const bool given = !arguments.partition.empty() || !arguments.key_condition.empty();
  const std::vector<KeyCondition> as_given = {keys};
  if (where.empty() || keys.sort.present() || !arguments.sort_prefix.empty()) return as_given;
  const bool listed = keys.partition.is(model::Type::kList);
  const std::vector<Value> values =
      listed ? keys.partition.list() : std::vector<Value>{keys.partition};
  if (given && values.size() != schema.partition.size()) return as_given;
  for (size_t i = 0; given && i < values.size(); ++i) {
    where.insert(where.begin(),
                 (Attr(Path({schema.partition[i]->name()})) == Literal(values[i])).proto());
  }
  absl::StatusOr<KeyConditions> queries = QueriesFor(where, schema);
  if (!queries.ok()) {
    PrintError(absl::StrCat("--where: ", queries.status().message()));
  } else if (!queries->has_value()) {
    PrintError(absl::StrCat("a query needs the value of ", schema.partition.front()->name(),
                            ", and --where does not give it by = or IN. `item scan` needs no key"));
  } else if ((*queries)->size() > 1 && (arguments.limit > 0 || !arguments.start_after.empty())) {
    if (given) return as_given;
    PrintError("--limit and --start-after need a --where with one range of keys");
  } else {
    if (arguments.reverse) std::ranges::reverse(**queries);
    return *std::move(queries);
  }
  return std::nullopt;
}

Exit Query(Context& context, const PageArguments& arguments) {
  if (arguments.partition.empty() && arguments.key_condition.empty() &&
      (arguments.where.empty() || arguments.narrows_sort_key())) {
    PrintError(arguments.where.empty()
                   ? "one of them is needed: the partition key's value, --where or --key-condition"
                   : "the --sort options need the partition key's value. Or put all into --where");
    return kUsage;
  }
  std::optional<Conjuncts> where = ParseWhereOption(context, arguments.where);
  if (!where) return kUsage;
  Exit exit = kRefused;
  std::optional<api::Table> table = TableToRead(context, arguments, exit);
  if (!table) return exit;
  const api::Index* index = model::FindIndex(*table, arguments.index);
  const model::KeySchema schema = model::KeySchemaOf(*table, index);
  const auto prefix = BuildPrefix(context, schema, arguments.sort_prefix);
  if (!prefix) return kRefused;
  std::optional<KeyCondition> keys = KeysOf(context, arguments, schema, prefix->size());
  if (!keys) return kRefused;
  Expressions expressions;
  std::optional<KeyCondition> text = ParseRead(context, *table, index, arguments.key_condition,
                                               /*query=*/true, arguments, expressions);
  if (!text) return kUsage;
  if (!arguments.key_condition.empty()) keys = std::move(text);
  const KeyConditions queries = PlanQueries(arguments, schema, *keys, *where);
  if (!queries) return kUsage;
  WhereCheck check(*where, expressions.checked);
  Conjuncts of_keys = TakeTestsOfKeys(*where, schema);
  expressions.condition = std::move(expressions.condition) && ConditionOf(*std::move(where));
  QueryOptions options;
  if (!arguments.sort_prefix.empty()) {
    options.SortPrefix(std::vector<Literal>(prefix->begin(), prefix->end()));
  }
  if (!FillOptions(context, arguments, *table, std::move(expressions), options, exit)) return exit;
  options.Reverse(arguments.reverse);
  Printer printer(context, arguments, *table, std::move(of_keys), options);
  Reader reader(context, arguments, printer);
  for (const KeyCondition& query : *queries) {
    options.sort = query.sort;
    reader.Add(Pages(context.client(), arguments.table, query.partition, options));
  }
  return reader.Run(/*in_turn=*/true, check);
}

Exit Scan(Context& context, const PageArguments& arguments) {
  std::optional<Conjuncts> where = ParseWhereOption(context, arguments.where);
  if (!where) return kUsage;
  Exit exit = kRefused;
  std::optional<api::Table> table = TableToRead(context, arguments, exit);
  if (!table) return exit;
  Expressions expressions;
  if (!ParseRead(context, *table, nullptr, "", /*query=*/false, arguments, expressions))
    return kUsage;
  WhereCheck check(*where, expressions.checked);
  expressions.condition = std::move(expressions.condition) && ConditionOf(*std::move(where));
  ScanOptions options;
  if (!FillOptions(context, arguments, *table, std::move(expressions), options, exit)) return exit;
  Printer printer(context, arguments, *table, {}, options);
  Reader reader(context, arguments, printer);
  for (uint32_t segment = 0; segment < arguments.segments; ++segment) {
    options.Segment(segment, arguments.segments);
    reader.Add(Pages(context.client(), arguments.table, options));
  }
  return reader.Run(/*in_turn=*/false, check);
}

void AddShared(CLI::App* command, Context& context, PageArguments& arguments) {
  AddWhereOption(*command, arguments.where,
                 "Only items for which this holds, in PartiQL: \"total >= 100 AND city = 'Bonn'\"");
  command
      ->add_option("--format", arguments.format,
                   "By default columns on a terminal, and JSON lines elsewhere")
      ->transform(CLI::IsMember({"columns", "json", "csv"}, CLI::ignore_case));
  auto* index = command->add_option("--index", arguments.index,
                                    "Read this index; partition and sort key are then the index's");
  command
      ->add_flag("--whole-items", arguments.whole_items,
                 "For columns and --json: also the attributes that the index does not hold")
      ->needs(index);
  AddFilterOptions(command, arguments);
  command->add_flag("--count", arguments.count, "Print only the number of items")
      ->excludes(command->get_option("--fields"))
      ->excludes(command->get_option("--projection"));
  AddFresh(*command, context);
  command->add_flag("--eventual", arguments.eventual,
                    "Read from any replica; the data may be slightly old");
  command->add_flag("--capacity", arguments.capacity, "Also print the consumed read units");
}

// Both options together would need a continuation key for each segment.
void AddCuts(CLI::App* command, PageArguments& arguments, CLI::Option* segments) {
  auto* limit = command->add_option("--limit", arguments.limit,
                                    "Examine at most this many items, before the filter; prints "
                                    "the key to continue from");
  limit->check(CLI::Range(1u, UINT32_MAX));
  auto* start = command->add_option("--start-after", arguments.start_after,
                                    "Continue after this key, given as in item get --key; with "
                                    "--index, an object with the keys of table and index");
  if (segments == nullptr) return;
  limit->excludes(segments);
  start->excludes(segments);
}

void AddSort(CLI::App* command, PageArguments& arguments, CLI::Option* partition) {
  std::vector<CLI::Option*> all = {
      command->add_option("--sort-eq", arguments.equal, "Only this sort key"),
      command->add_option("--sort-lt", arguments.less, "Only lower ones"),
      command->add_option("--sort-le", arguments.less_or_equal, "This and lower ones"),
      command->add_option("--sort-gt", arguments.greater, "Only higher ones"),
      command->add_option("--sort-ge", arguments.greater_or_equal, "This and higher ones"),
      command->add_option("--sort-begins-with", arguments.begins_with,
                          "Those that begin with this"),
      command->add_option("--sort-between", arguments.between, "From the first value to the second")
          ->expected(2),
      command
          ->add_option("--key-condition", arguments.key_condition,
                       "The key condition as an expression: \"id = :id AND begins_with(ts, :day)\"")
          ->excludes(partition)};
  for (CLI::Option* one : all) {
    for (CLI::Option* other : all) {
      if (one != other) one->excludes(other);
    }
  }
  command
      ->add_option(
          "--sort-prefix", arguments.sort_prefix,
          "JSON list: the values of the first attributes of an index's sort key; the other "
          "--sort options are then about the next attribute")
      ->excludes(all.back());
}

constexpr char kOutput[] =
    "--where has = <> < <= > >= BETWEEN IN AND OR NOT, IS [NOT] MISSING, begins_with(a, 'x'),\n"
    "contains(a, 'x') and size(a). Strings have single quotes, and odd names double quotes.\n"
    "If nothing matches, the exit code is 0, and a terminal gets a hint about wrong names or "
    "types.\n"
    "With --json, each page is an object with items, count, scanned_count, and last_key if there\n"
    "is more. CSV is as from `export`.";

}  // namespace

void AddPageCommands(CLI::App* item, Context& context, Exit& exit) {
  constexpr uint32_t kSegmentsLimit = 256;

  auto query = std::make_shared<PageArguments>();
  CLI::App* command =
      item->add_subcommand("query", "The items of one partition key, in the order of sort keys");
  command->add_option("table", query->table, "The table")->required();
  auto* partition = command->add_option(
      "partition", query->partition,
      "The partition key's value, bare or as JSON; a JSON list if it has several attributes");
  AddSort(command, *query, partition);
  command->add_flag("--reverse", query->reverse, "From the highest sort key down");
  AddCuts(command, *query, nullptr);
  AddShared(command, context, *query);
  command->footer(kOutput);
  command->callback([&context, &exit, query] { exit = Query(context, *query); });

  auto scan = std::make_shared<PageArguments>();
  command = item->add_subcommand(
      "scan", "The items of a whole table, in no useful order; or their --count");
  command->add_option("table", scan->table, "The table")->required();
  auto* segments =
      command->add_option("--segments", scan->segments, "Scan this many segments in parallel");
  segments->check(CLI::Range(1u, kSegmentsLimit))->capture_default_str();
  AddCuts(command, *scan, segments);
  AddShared(command, context, *scan);
  command->footer(kOutput);
  command->callback([&context, &exit, scan] { exit = Scan(context, *scan); });
}

}  // namespace fastpath::client::cli
