#include "client/hybrid/verify/drafts.h"

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/rows/row_ids.h"
#include "client/hybrid/verify/draft_casts.h"
#include "client/hybrid/verify/rows.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/throttle.h"
#include "client/hybrid/workers/worker.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

class DraftComparison {
 public:
  DraftComparison(Postgres& postgres, Records& records, const EntityTable& table)
      : postgres_(postgres),
        records_(records),
        table_(table),
        binding_(std::make_shared<Binding>(table.binding())),
        keys_(binding_),
        reader_(binding_, keys_),
        casts_(postgres, table) {}

  // The order of the steps matters: a draft that is not pending was committed before the second
  // look, and an equal version shows that no save came in between.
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
      // Otherwise the stream is on its way, or the comparison of the ids has reported it.
      const client::ProjectedDrafts& columns = *row->second.item.drafts;
      const model::RowId id = RowIdIn(*got.item);
      if (id.row != columns.row || id.saved < columns.saved) continue;
      absl::StatusOr<std::vector<Difference>> found = Differences(*got.item, columns.values);
      if (!found.ok()) return found.status();
      if (!found->empty())
        suspects.emplace(row->first, Suspect{got.version, {keys[i].item, *std::move(found)}});
    }
    return suspects;
  }

  absl::StatusOr<std::vector<Difference>> Differences(const client::Item& item,
                                                      const client::Item& columns) {
    const auto copy = [](const client::Value* value) {
      return value == nullptr ? std::nullopt : std::optional(*value);
    };
    std::vector<Difference> differences;
    for (const EntityTable::Field& field : table_.fields()) {
      if (!field.draft) continue;
      const std::optional<client::Value> draft = copy(item.Find(field.attribute));
      const std::optional<client::Value> column = copy(columns.Find(field.attribute));
      if (draft == column) continue;
      const absl::StatusOr<bool> gives = draft ? casts_.Gives(field, *draft, column) : false;
      if (!gives.ok()) return gives.status();
      if (!*gives)
        differences.push_back({Difference::Kind::kDraft, field.attribute, column, draft});
    }
    return differences;
  }

  Postgres& postgres_;
  Records& records_;
  const EntityTable& table_;
  const BindingPtr binding_;
  const KeyReader keys_;
  const RowReader reader_;
  DraftCasts casts_;
};

}  // namespace

absl::Status CompareDrafts(const VerifyOptions& options, Records& records, const Mapping& mapping,
                           Verifier::Tell tell) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options.postgres);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<EntityTable> table = EntityTable::Read(*postgres, records.client(), mapping);
  if (!table.ok()) return table.status();
  const std::stop_token& stop = options.postgres.stop_token;
  DraftComparison comparison(*postgres, records, *table);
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
