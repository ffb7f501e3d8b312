// `fastpath cluster verify-index`: every group compares its items with their index rows.
#include <cstdio>
#include <map>
#include <memory>

#include "absl/strings/str_cat.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/tools/cli/arrivals.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/progress.h"
#include "client/tools/cli/schema.h"

namespace fastpath::client::cli {
namespace {

constexpr size_t kListedDifferencesLimit = 20;  // Of one index. All are counted.
constexpr uint32_t kParallelGroupsLimit = 64;

struct VerifyArguments {
  std::string table, index;
  uint32_t parallel = 4;
  bool quiet = false;
};

struct IndexFindings {
  struct Difference {
    const char* kind;
    uint32_t group;
    Key key;
  };

  void Add(uint32_t group, const IndexCheck& page) {
    items += page.items;
    rows += page.rows;
    const auto note = [&](const char* kind, const std::vector<Key>& keys, uint64_t& count) {
      count += keys.size();
      for (const Key& key : keys) {
        if (listed.size() < kListedDifferencesLimit) listed.push_back({kind, group, key});
      }
    };
    note("missing", page.missing, missing);
    note("wrong", page.wrong, wrong);
    note("stray", page.stray, stray);
  }
  uint64_t differences() const { return missing + wrong + stray; }

  uint64_t items = 0, rows = 0, missing = 0, wrong = 0, stray = 0;
  std::vector<Difference> listed;
  std::optional<Failure> failure;  // The first one. It ends the comparison.
};

// Items and index rows together; 0 if unknown.
uint64_t RowsToCompare(Client& client, const std::string& table, const std::string& index) {
  const Result<api::TableSizeResult> items = client.TableSize(table).Wait();
  if (!items.ok()) return 0;
  const Result<IndexSizeAnswer> rows = client.IndexSize(table, index).Wait();
  return rows.ok() ? items->items() + rows->items : 0;
}

IndexFindings CompareIndex(Client& client, const VerifyArguments& arguments,
                           const std::string& index) {
  Progress progress("verifying " + index, 0, arguments.quiet);
  if (progress.visible()) progress.set_total(RowsToCompare(client, arguments.table, index));
  IndexFindings found;
  Arrivals<IndexCheck> pages;
  BlockingWalk walk(client);
  std::map<uint32_t, WalkStep> asked;  // A group has one step under way at a time.
  while (true) {
    while (pages.under_way() < arguments.parallel) {
      const std::optional<WalkStep> step = walk.Next();
      if (!step) break;
      const uint32_t group = step->range.group;
      asked[group] = *step;
      pages.Begin(group,
                  client.VerifyIndex(arguments.table, index, group, step->after, WalkOptions()));
    }
    if (pages.under_way() == 0) break;
    const auto [tag, page] = pages.Take();
    const auto group = static_cast<uint32_t>(tag);
    if (walk.Advance(asked.at(group), page)) {
      found.Add(group, *page);
      progress.Show(found.items, found.items + found.rows);
    } else if (walk.failure() && !found.failure) {
      found.failure = walk.failure();
      found.failure->message =
          absl::StrCat("index ", index, ", group ", group, ": ", found.failure->message);
    }
  }
  if (!found.failure) found.failure = walk.failure();
  return found;
}

void PrintFindingsJson(const Context& context, const api::Table& table, const std::string& index,
                       const IndexFindings& found) {
  JsonWriter json;
  json.BeginObject().Name("table").String(table.name()).Name("index").String(index);
  json.Name("equal").Bool(found.differences() == 0 && !found.failure);
  json.Name("complete").Bool(!found.failure);
  json.Name("items").Number(found.items).Name("rows").Number(found.rows);
  json.Name("missing").Number(found.missing).Name("wrong").Number(found.wrong);
  json.Name("stray").Number(found.stray).Name("differences").BeginArray();
  for (const auto& [kind, group, key] : found.listed) {
    json.BeginObject().Name("kind").String(kind).Name("group").Number(group);
    json.Name("key").Item(KeyItem(table, key), context.output_dialect()).EndObject();
  }
  PrintLine(json.EndArray().EndObject().text());
}

void PrintFindings(const Context& context, const api::Table& table, const std::string& index,
                   const IndexFindings& found) {
  if (context.json) return PrintFindingsJson(context, table, index, found);
  std::string line =
      absl::StrCat("index ", index, ": ", Thousands(found.items), " items, ", Thousands(found.rows),
                   " rows", found.failure ? "  INCOMPLETE" : "");
  if (found.differences() > 0) {
    absl::StrAppend(&line, "  DIFFER: ", found.missing, " missing, ", found.wrong, " wrong, ",
                    found.stray, " stray");
  }
  found.differences() == 0 && !found.failure ? PrintLine(line + "  ", "equal") : PrintLine(line);
  for (const auto& [kind, group, key] : found.listed) {
    PrintLine(
        absl::StrCat("  ", kind, " row in group ", group, ": ",
                     JsonWriter().Item(KeyItem(table, key), context.output_dialect()).Take()));
  }
  if (const uint64_t rest = found.differences() - found.listed.size(); rest > 0) {
    PrintLine(absl::StrCat("  and ", Thousands(rest), " more"));
  }
}

// The named index, or all that are ACTIVE. If there is none, prints an error.
std::vector<std::string> IndexesToVerify(const api::Table& table, const std::string& named) {
  std::vector<std::string> names;
  if (!named.empty()) {
    if (IndexNamed(table, named) != nullptr) names.push_back(named);
    return names;
  }
  for (const api::Index& index : table.indexes()) {
    if (index.state() == api::ACTIVE) {
      names.push_back(index.name());
    } else {
      std::fprintf(stderr, "index %s is %s: skipped\n", index.name().c_str(),
                   api::TableState_Name(index.state()).c_str());
    }
  }
  if (names.empty()) PrintError(absl::StrCat("table ", table.name(), " has no active index"));
  return names;
}

Exit VerifyIndexes(Context& context, const VerifyArguments& arguments) {
  Exit exit = kOk;
  const std::optional<api::Table> table = Describe(context, arguments.table, exit);
  if (!table) return exit;
  if (table->indexes().empty() && arguments.index.empty()) {
    PrintNote(absl::StrCat("table ", table->name(), " has no index"));
    return kOk;
  }
  const std::vector<std::string> indexes = IndexesToVerify(*table, arguments.index);
  if (indexes.empty()) return kRefused;
  bool differ = false;
  for (const std::string& index : indexes) {
    const IndexFindings found = CompareIndex(context.client(), arguments, index);
    PrintFindings(context, *table, index, found);
    if (found.failure) exit = Report(context, *found.failure);
    differ = differ || found.differences() > 0;
  }
  if (!differ) return exit;
  PrintError(
      "an index differs from its table. Run `fastpath cluster digest` to see whether a replica is "
      "damaged. If the replicas are equal, rebuild the index: `fastpath table remove-index`, then "
      "`fastpath table add-index`");
  return kRefused;
}

}  // namespace

void AddVerifyIndex(CLI::App& cluster, Context& context, Exit& exit) {
  auto arguments = std::make_shared<VerifyArguments>();
  CLI::App* command = cluster.add_subcommand(
      "verify-index", "Compare a table with its indexes; exit code 1 if any differ");
  command->add_option("table", arguments->table, "The table")->required();
  command->add_option("index", arguments->index, "Only this index (default: all active ones)");
  command->add_option("--parallel", arguments->parallel, "Groups to compare at a time")
      ->check(CLI::Range(1u, kParallelGroupsLimit))
      ->capture_default_str();
  command->add_flag("--quiet", arguments->quiet, "No progress");
  command->footer(
      "Writes may go on. The kinds of differences:\n"
      "  missing  the item has no row in the index\n"
      "  wrong    the item's row has other contents\n"
      "  stray    the row's item is gone, or has other index keys");
  command->callback([&, arguments] { exit = VerifyIndexes(context, *arguments); });
}

}  // namespace fastpath::client::cli
