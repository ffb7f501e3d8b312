#include "partition/apply/deliver.h"

#include <algorithm>
#include <optional>

#include "partition/apply/index_changes.h"
#include "partition/commands/limits.h"

namespace fastpath::partition {
namespace {

using Parcel = command::Deliver::Parcel;

std::optional<storage::BucketRange> CheckedBuckets(const api::BucketRange& range) {
  if (range.first() > range.last() || range.last() > UINT16_MAX) return std::nullopt;
  return storage::BucketRange{static_cast<storage::Bucket>(range.first()),
                              static_cast<storage::Bucket>(range.last())};
}

bool IsWellFormedParcel(const Catalog& catalog, const Parcel& parcel) {
  if (!CheckedBuckets(parcel.from()).has_value() || parcel.changes().empty()) return false;
  OutboxPosition previous;
  for (const command::IndexChange& change : parcel.changes()) {
    const OutboxPosition position = OutboxPosition::Of(change.position());
    const std::optional<storage::DataKeyParts> row = storage::ParseDataKey(change.key());
    if (position <= previous || change.bucket() < parcel.from().first() ||
        change.bucket() > parcel.from().last() || !row.has_value() ||
        !catalog.Owns(storage::BucketOf(row->hash))) {
      return false;
    }
    previous = position;
  }
  return true;
}

// A new table's indexes are never filled, so their rows must wait for the table.
bool NamesUnknownTable(const Catalog& catalog, const Parcel& parcel) {
  return std::ranges::any_of(parcel.changes(), [&](const command::IndexChange& change) {
    return catalog.FindSpace(change.table()) == nullptr && !catalog.WasDropped(change.table());
  });
}

// An index that the group lacks was dropped, or else it will be filled once all groups have it.
void TakeParcel(GroupState& state, Chunk& chunk, const Parcel& parcel) {
  for (const command::IndexChange& change : parcel.changes()) {
    if (!state.inbox.HasArrived(static_cast<storage::Bucket>(change.bucket()),
                                OutboxPosition::Of(change.position())) &&
        state.catalog.HasPartitionedIndex(storage::ParseDataKey(change.key())->space)) {
      WriteIndexRow(change.key(), change.value(), change.fresh(), chunk.rows);
      chunk.NoteWork(change.key().size() + change.value().size(), nullptr);
    }
  }
  state.inbox.Arrived(state.catalog.group(), *CheckedBuckets(parcel.from()),
                      OutboxPosition::Of(parcel.changes().rbegin()->position()), chunk.rows);
}

}  // namespace

void EvaluateDeliver(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::Deliver& deliver = step.command->deliver();
  if (CheckedBuckets(deliver.to()) != state.catalog.buckets()) {
    return Refuse(*step.outcome, api::WRONG_GROUP, "the index rows are for other buckets");
  }
  for (const Parcel& parcel : deliver.parcels()) {
    if (!IsWellFormedParcel(state.catalog, parcel)) {
      return Refuse(*step.outcome, api::INVALID, "a parcel of index rows is malformed");
    }
  }
  for (int i = 0; i < deliver.parcels_size(); ++i) {
    if (NamesUnknownTable(state.catalog, deliver.parcels(i))) {
      step.outcome->add_early(static_cast<uint32_t>(i));
    } else {
      TakeParcel(state, chunk, deliver.parcels(i));
    }
  }
}

void EvaluateDelivered(GroupState& state, Chunk& chunk, ChunkStep& step) {
  BucketPositions arrived;
  for (const command::Delivered::Receipt& receipt : step.command->delivered().receipts()) {
    const std::optional<storage::BucketRange> to = CheckedBuckets(receipt.to());
    if (!to.has_value()) return Refuse(*step.outcome, api::INVALID, "a receipt names no buckets");
    arrived.Raise(*to, OutboxPosition::Of(receipt.through()),
                  [](storage::Bucket, OutboxPosition) {});
  }
  const auto has_arrived = [&](OutboxPosition position, const Outbox::Change& change) {
    return position <= arrived.At(change.row_bucket());
  };
  state.outbox.RemoveIf(has_arrived, chunk.rows);
}

void ForgetRemovedIndexes(GroupState& state, Chunk& chunk) {
  const std::optional<api::Table>& table = chunk.table->put;
  const auto is_removed = [&](OutboxPosition, const Outbox::Change& change) {
    if (!change.async) return false;
    if (!table || table->space() != change.table) return chunk.table->dropped == change.table;
    return std::ranges::count(table->indexes(), storage::ParseDataKey(change.key)->space,
                              &api::Index::space) == 0;
  };
  state.outbox.RemoveIf(is_removed, chunk.rows);
}

}  // namespace fastpath::partition
