#include "client/hybrid/verify/drafts.h"

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/verify/rows.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/throttle.h"
#include "client/hybrid/workers/worker.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kDraftsAwaitStreamLimit{30};

class DraftComparison {
 public:
  // `columns` projects the drafts' columns.
  DraftComparison(Postgres& postgres, Records& records, const EntityTable& table,
                  const BindingPtr& columns, std::stop_token stop)
      : postgres_(postgres),
        records_(records),
        table_(table),
        keys_(columns),
        reader_(columns, keys_),
        stop_(std::move(stop)) {}

  // The order of the steps matters: a draft that is not pending was committed before the second
  // look, and an equal version shows that no save or seed came in between.
  absl::Status Take(const std::vector<client::Item>& page, Verifier::Tell tell) {
    std::vector<RowKey> keys;
    for (const client::Item& item : page) {
      if (std::optional<RowKey> key = keys_.Read(item)) keys.push_back(*std::move(key));
    }
    const absl::StatusOr<Suspects> first = Look(keys);
    if (!first.ok()) return first.status();
    std::vector<RowKey> written;
    for (const RowKey& key : keys) {
      if (!first->contains(KeyBytes(key.item))) continue;
      const auto owed = records_.client().GetOwed(key.item).Wait();
      if (!owed.ok()) return ToStatus(owed.failure(), "read an owed row");
      if (!*owed) written.push_back(key);
    }
    if (written.empty()) return absl::OkStatus();
    if (absl::Status status = AwaitSeeds(); !status.ok()) return status;
    const absl::StatusOr<Suspects> second = Look(written);
    if (!second.ok()) return second.status();
    for (const auto& [key, suspect] : *second) {
      if (suspect.version == first->at(key).version) tell(suspect.finding);
    }
    return absl::OkStatus();
  }

 private:
  struct Suspect {
    uint64_t version = 0;
    Finding finding;
  };
  using Suspects = std::map<std::string, Suspect>;  // By KeyBytes.

  absl::StatusOr<Suspects> Look(std::vector<RowKey> keys) {
    const absl::StatusOr<FoundRows> rows = reader_.Find(postgres_, keys);
    if (!rows.ok()) return rows.status();
    const auto items = ReadItems(records_.client(), keys);
    if (!items.ok()) return items.status();
    Suspects suspects;
    for (size_t i = 0; i < keys.size(); ++i) {
      const auto row = rows->find(KeyBytes(keys[i].item));
      const client::BatchItem& got = (*items)[i];
      if (row == rows->end() || !row->second.fits || !got.item) continue;
      Finding finding{keys[i].item, Differences(*got.item, row->second.item.values)};
      if (!finding.differences.empty())
        suspects.emplace(row->first, Suspect{got.version, std::move(finding)});
    }
    return suspects;
  }

  std::vector<Difference> Differences(const client::Item& item, const client::Item& columns) const {
    std::vector<Difference> differences;
    for (const EntityTable::Field& field : table_.fields()) {
      const client::Value* const draft = field.draft ? item.Find(field.attribute) : nullptr;
      const client::Value* const column = columns.Find(field.attribute);
      if (draft == nullptr || field.Gives(*draft, column)) continue;
      differences.push_back({Difference::Kind::kDraft, field.attribute,
                             column == nullptr ? std::nullopt : std::optional(*column), *draft});
    }
    return differences;
  }

  // The row may be new, and its seed on the way.
  absl::Status AwaitSeeds() {
    if (!table_.mapping().Seeds()) return absl::OkStatus();
    const absl::StatusOr<Rows> now = postgres_.Query("SELECT pg_catalog.pg_current_wal_flush_lsn()",
                                                     "read the end of the server's log");
    if (!now.ok()) return now.status();
    const Lsn end = ParseLsn(now->text(0, 0)).value_or(0);
    const auto until = std::chrono::steady_clock::now() + kDraftsAwaitStreamLimit;
    while (std::chrono::steady_clock::now() < until) {
      const absl::StatusOr<std::optional<PairRecord>> pair = records_.ReadPair();
      if (!pair.ok() || (*pair && (*pair)->ServedFor(table_.mapping().name) >= end))
        return pair.status();
      if (!SleepFor(kSlice, stop_)) return StoppedError();
    }
    return absl::UnavailableError(
        "some differ from their columns, but the daemon is down or behind");
  }

  Postgres& postgres_;
  Records& records_;
  const EntityTable& table_;
  const KeyReader keys_;
  const RowReader reader_;
  const std::stop_token stop_;
};

absl::StatusOr<BindingPtr> BindDraftColumns(Postgres& postgres, const EntityTable& table) {
  const absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  Mapping mapping = OnlyKeyOf(table.mapping());
  mapping.attributes = table.mapping().write_behind;
  absl::StatusOr<BoundMapping> rules = Bind(mapping, table.relation(), *types);
  if (!rules.ok()) return rules.status();
  return std::make_shared<const Binding>(Binding{*std::move(rules), table.relation()});
}

}  // namespace

absl::Status CompareDrafts(const VerifyOptions& options, Records& records, const Mapping& mapping,
                           Verifier::Tell tell) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options.postgres);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<EntityTable> table = EntityTable::Read(*postgres, records.client(), mapping);
  if (!table.ok()) return table.status();
  const absl::StatusOr<BindingPtr> columns = BindDraftColumns(*postgres, *table);
  if (!columns.ok()) return columns.status();
  const std::stop_token& stop = options.postgres.stop_token;
  DraftComparison comparison(*postgres, records, *table, *columns, stop);
  Throttle throttle(options.rows_per_second, /*burst=*/std::chrono::seconds(1));
  client::Pages pages(records.client(), mapping.into,
                      ScanOfSample(options.sample, client::kBatchGetLimit));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), "scan " + mapping.into);
    if (absl::Status status = comparison.Take(page->items, tell); !status.ok()) return status;
    if (!SleepUntil(throttle.Charge(page->items.size()), stop)) return StoppedError();
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
