#include "partition/apply/stream.h"

#include <algorithm>
#include <utility>

#include "partition/model/changes.h"

namespace fastpath::partition {
namespace {

void AppendToShard(const GroupState& state, Chunk& chunk, storage::SpaceId space, StreamRow row) {
  Tally& tally = chunk.ChangeTally(state, space);
  row.offset = tally.end_offset();
  ++tally.rows;
  std::string key = StreamRowKey(space, state.catalog.buckets(), tally.last());
  std::string value = EncodeStreamRow(row);
  tally.bytes += key.size() + value.size();
  chunk.NoteWork(value.size(), nullptr);
  chunk.rows.PutNew(std::move(key), std::move(value));
}

// `row` has both images, of which the stream keeps those of its view.
void AppendStreamRow(const GroupState& state, Chunk& chunk, const api::Stream& stream,
                     StreamRow row) {
  row.kind = row.old_item.empty()   ? api::StreamRecord::INSERT
             : row.new_item.empty() ? api::StreamRecord::REMOVE
                                    : api::StreamRecord::MODIFY;
  if (stream.view() != api::Stream::NEW_AND_OLD_IMAGES) {
    if (stream.view() != api::Stream::OLD_IMAGE) row.old_item = {};
    if (stream.view() != api::Stream::NEW_IMAGE) row.new_item = {};
  }
  row.origin.restore_time = 0;
  AppendToShard(state, chunk, stream.space(), row);
}

// The record does not depend on the old item, so a plain put need not read that.
void AppendJournalRow(const GroupState& state, Chunk& chunk, const api::Table& table,
                      StreamRow row) {
  row.kind = row.new_item.empty() ? api::StreamRecord::REMOVE : api::StreamRecord::MODIFY;
  if (table.has_regions() && table.journal().view() == api::Stream::KEYS_ONLY) row.new_item = {};
  if (row.origin.restore_time == 0) {
    row.origin.restore_time = state.restore_clock.At(row.origin.stamp);
  }
  AppendToShard(state, chunk, table.journal().space(), row);
}

}  // namespace

ChangeOrigin OriginOf(Stamp stamp, std::string_view transaction, std::string_view source,
                      Stamp restore_time) {
  return {stamp, source.empty() ? api::StreamRecord::CLIENT : api::StreamRecord::PROJECTION,
          transaction, source, restore_time};
}

void RecordChange(const GroupState& state, Chunk& chunk, const api::Table& table, Cell& cell,
                  std::string_view after, const ChangeOrigin& origin) {
  if (!model::RecordsChanges(table)) return;
  const std::string_view key = storage::ParseDataKey(cell.key())->keys;
  if (table.has_journal()) {
    AppendJournalRow(state, chunk, table, {.origin = origin, .key_parts = key, .new_item = after});
  }
  if (!model::HasOpenStream(table)) return;
  if (cell.present() && !cell.VisibleAt(origin.stamp)) {
    AppendStreamRow(state, chunk, table.stream(),
                    {.origin = {origin.stamp, api::StreamRecord::EXPIRY},
                     .key_parts = key,
                     .old_item = cell.Encoded()});
  }
  const std::string_view before = cell.EncodedAt(origin.stamp);
  if (before == after && origin.cause != api::StreamRecord::CONFLICT) return;
  AppendStreamRow(state, chunk, table.stream(),
                  {.origin = origin, .key_parts = key, .old_item = before, .new_item = after});
}

void BeginRestoredStream(const GroupState& state, Chunk& chunk) {
  if (!chunk.table->put.has_value()) return;
  const api::Table& table = *chunk.table->put;
  const bool created = state.catalog.FindSpace(table.space()) == nullptr;
  if (!created || table.restoring().empty() || !table.has_stream()) return;
  chunk.ChangeTally(state, table.stream().space()).trimmed = table.stream().created();
}

void EvaluateTrimStream(const GroupState& state, Chunk& chunk, const command::TrimStream& trim) {
  const api::Table* table = state.catalog.FindOwner(trim.space());
  const Tally before = chunk.TallyNow(state, trim.space());
  if (table == nullptr || model::StreamInSpace(*table, trim.space()) == nullptr ||
      trim.through() <= before.trimmed || trim.through() > before.last()) {
    return;
  }
  const storage::BucketRange& buckets = state.catalog.buckets();
  chunk.rows.DeleteRange({StreamRowKey(trim.space(), buckets, before.trimmed + 1),
                          StreamRowKey(trim.space(), buckets, trim.through() + 1)});
  const uint64_t offset = std::clamp(trim.offset(), before.trimmed_bytes, before.end_offset());
  chunk.ChangeTally(state, trim.space()) = {.rows = before.last() - trim.through(),
                                            .bytes = before.end_offset() - offset,
                                            .trimmed = trim.through(),
                                            .trimmed_bytes = offset};
}

}  // namespace fastpath::partition
