#include "client/cli/bulk/matches.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "client/cli/bulk/steps.h"
#include "client/cli/progress.h"
#include "client/pages.h"
#include "partition/expression/evaluate.h"

namespace fastpath::client::cli {
namespace {

Failure RefusalOf(const absl::Status& status) {
  return {Outcome::kRefused, api::INVALID, std::string(status.message())};
}

// Their pages have only the table's keys.
template <class Options>
Options KeyReads(const api::Table& table, const api::Index* index, Options options,
                 Conjuncts filter) {
  for (const api::KeyAttribute* key : model::KeySchema(table).All()) {
    options.projection.push_back(Path({key->name()}));
  }
  if (index != nullptr) options.Index(index->name()).Eventual(index->async());
  options.filter = ConditionOf(std::move(filter));
  return options;
}

// A page has no versions, so each candidate is read once more, and tested again.
Result<Nothing> NoteMatches(Client& client, const api::Table& table, const api::Condition& where,
                            std::span<const Item> keys, BulkMatches& matches) {
  std::vector<const Item*> batch;
  for (const Item& key : keys) batch.push_back(&key);
  const Result<std::vector<GetAnswer>> read = ReadAgain(client, table, batch);
  if (!read.ok()) return read.failure();
  for (size_t i = 0; i < keys.size(); ++i) {
    const GetAnswer& got = (*read)[i];
    if (!got.item || !expression::Holds(where, *got.item)) continue;
    std::erase_if(matches.unseen, [&](const std::string& name) { return got.item->Find(name); });
    matches.mistaken.See(*got.item);
    const absl::Status kept =
        matches.spool.Add(MakeItem({{"key", Value::Map(keys[i])}, {"version", got.version}}));
    if (!kept.ok()) return RefusalOf(kept);
    ++matches.count;
  }
  return Nothing();
}

}  // namespace

Result<Nothing> FindMatches(Client& client, const api::Table& table, const api::Index* index,
                            const Conjuncts& where, BulkMatches& matches) {
  const model::KeySchema schema = model::KeySchemaOf(table, index);
  const absl::StatusOr<KeyConditions> queries = QueriesFor(where, schema);
  if (!queries.ok()) return RefusalOf(queries.status());
  std::vector<Pages> reads;
  Conjuncts filter = where;
  if (queries->has_value()) {
    TakeTestsOfKeys(filter, schema);
    for (const KeyCondition& query : **queries) {
      reads.emplace_back(client, table.name(), query.partition,
                         KeyReads(table, index, QueryOptions(query.sort), filter));
    }
  } else {
    reads.emplace_back(client, table.name(), KeyReads(table, index, ScanOptions(), filter));
  }
  const api::Condition all = partiql::AllOf(where);
  for (const std::string_view name : expression::AttributesOf(all)) matches.unseen.emplace(name);
  Progress progress("searching " + table.name(), 0, false);
  uint64_t examined = 0;
  for (Pages& pages : reads) {
    while (!pages.done()) {
      const Result<Page> page = pages.Next().Wait();
      if (!page.ok() && page.failure().throttled) continue;
      if (!page.ok()) return page.failure();
      for (std::span<const Item> keys = page->items; !keys.empty();) {
        const size_t count = std::min(keys.size(), kBulkBatchItems);
        Result<Nothing> noted = NoteMatches(client, table, all, keys.first(count), matches);
        if (!noted.ok()) return noted;
        keys = keys.subspan(count);
      }
      progress.Show(examined += page->scanned_count, 0);
    }
  }
  if (!queries->has_value() && index == nullptr) matches.of_all = examined;
  return Nothing();
}

}  // namespace fastpath::client::cli
