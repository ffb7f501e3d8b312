#include "partition/apply/purge.h"

#include <utility>

#include "partition/apply/clocks.h"
#include "partition/apply/stream.h"
#include "partition/model/changes.h"
#include "partition/rows/ttl.h"
#include "storage/keys.h"

namespace fastpath::partition {

namespace {

// Returns whether the item was removed.
absl::StatusOr<bool> PurgeOne(GroupState& state, Chunk& chunk, const command::Purge::Item& item,
                              const PurgeTarget& target, Stamp stamp) {
  // While a table's TTL attribute changes, the index may still follow the old attribute.
  const Stamp trusted = ExpiryRule(*target.table).IndexTrustedUntil(stamp);
  if (!ValueHeader{.expiry_seconds = item.expiry()}.ExpiredAt(trusted)) {
    return false;
  }
  // If this chunk touches the item, its cell knows the item's row in the TTL index. The cell's
  // header does not help: during a change of the attribute it can be ahead of the index.
  if (Cell* cell = chunk.overlay.Find(item.key()); cell != nullptr) {
    if (cell->expiry_move().to_seconds != item.expiry()) {
      return false;
    }
    if (target.table->has_regions()) {
      if (absl::Status kept = ExpireClock(*target.table, *cell, stamp); !kept.ok()) return kept;
    }
    RecordChange(state, chunk, *target.table, *cell, {}, {stamp, api::StreamRecord::EXPIRY});
    cell->Remove();
    return true;
  }
  if (!target.row->stored) {
    return false;
  }
  target.row->stored = false;
  state.removals.Note(target.bucket, stamp);
  chunk.rows.Delete(item.key());
  chunk.rows.Delete(target.row->key);
  return true;
}

}  // namespace

void LocatePurge(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  step.purged.reserve(static_cast<size_t>(step.command->purge().items_size()));
  for (const command::Purge::Item& item : step.command->purge().items()) {
    PurgeTarget& target = step.purged.emplace_back();
    const std::optional<storage::DataKeyParts> parts = storage::ParseDataKey(item.key());
    if (!parts.has_value() || item.expiry() == 0 || item.expiry() > kMaxExpirySeconds) {
      continue;
    }
    target.bucket = storage::BucketOf(parts->hash);
    if (!state.catalog.Owns(target.bucket)) {
      continue;
    }
    target.table = state.catalog.FindSpace(parts->space);
    target.kind = target.table == nullptr ? PurgeTarget::Kind::kOrphan : PurgeTarget::Kind::kOwn;
    if (target.kind == PurgeTarget::Kind::kOrphan) {
      continue;
    }
    if (!target.table->indexes().empty() || model::RecordsChanges(*target.table)) {
      chunk.TouchItem(*target.table, item.key());  // Its index rows and its record follow from it.
      continue;
    }
    std::string key = storage::TtlKey(target.bucket, item.expiry(), item.key());
    if (const auto known = chunk.ttl_row_of.find(key); known != chunk.ttl_row_of.end()) {
      target.row = known->second;
    } else {
      target.row = &chunk.ttl_rows.emplace_back(std::move(key));
      chunk.ttl_row_of.emplace(target.row->key, target.row);
    }
  }
}

absl::Status EvaluatePurge(GroupState& state, Chunk& chunk, ChunkStep& step) {
  uint32_t purged = 0;
  chunk.rows.Reserve(2 * step.purged.size());
  for (size_t i = 0; i < step.purged.size(); ++i) {
    const command::Purge::Item& item = step.command->purge().items(static_cast<int>(i));
    switch (step.purged[i].kind) {
      case PurgeTarget::Kind::kForeign:
        break;
      case PurgeTarget::Kind::kOrphan:
        // Only the index row is left: the item went with its table, whose space is never reused.
        MoveExpiry(item.key(), item.expiry(), 0, chunk.rows);
        ++purged;
        break;
      case PurgeTarget::Kind::kOwn: {
        const absl::StatusOr<bool> removed =
            PurgeOne(state, chunk, item, step.purged[i], step.stamp);
        if (!removed.ok()) return removed.status();
        purged += *removed ? 1 : 0;
        break;
      }
    }
  }
  step.outcome->set_purged(purged);
  return absl::OkStatus();
}

}  // namespace fastpath::partition
