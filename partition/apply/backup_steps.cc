#include "partition/apply/backup_steps.h"

#include <algorithm>
#include <string>
#include <vector>

#include "partition/apply/write.h"
#include "partition/apply/write_behind.h"
#include "partition/changes/drafts.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/backup_rows.h"
#include "partition/model/row_id.h"
#include "partition/rows/fence.h"

namespace fastpath::partition {

void EvaluatePin(const GroupState& state, const Chunk& chunk, ChunkStep& step) {
  Stamp previous = state.applied.stamp;
  for (size_t i = 0; i < chunk.evaluated; ++i) previous = std::max(previous, chunk.steps[i].stamp);
  const Stamp held = step.command->pin().stamp();
  if (held != 0 && held != previous) {
    Refuse(*step.outcome, api::CONDITION_FAILED, "the group went on before all groups were held");
  }
}

void LocateLoad(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const api::BackupRows& rows = step.command->load_rows().rows();
  const api::Table* table = state.catalog.FindSpace(step.command->load_rows().space());
  // A region that joins is hidden too, but gets its items only by merges.
  if (table == nullptr || table->restoring().empty() || table->has_regions()) {
    return Refuse(*step.outcome, api::TABLE_NOT_FOUND, "the table is not being restored");
  }
  const auto keys = model::KeysOfRows(*table, rows);
  if (!keys.ok()) return Refuse(*step.outcome, api::INVALID, ToStd(keys.status().message()));
  for (const model::EncodedKey& key : *keys) {
    if (!state.catalog.Owns(storage::BucketOf(key.hash))) {
      return Refuse(*step.outcome, api::INVALID, "a row belongs to another group");
    }
  }
  for (const api::BackupRows::Fence& row : rows.fences()) {
    if (!DecodeFence(row.fence()).ok()) {
      return Refuse(*step.outcome, api::INVALID, "a fence is malformed");
    }
  }
  step.table = table;
  auto key = keys->begin();
  for (int i = 0; i < rows.items_size(); ++i, ++key) {
    step.named.push_back(chunk.TouchItem(
        *table, storage::DataKey(table->space(), key->hash, key->partition, key->sort),
        PutAsksForItem(*table)));
  }
  for (const api::BackupRows::Fence& row : rows.fences()) {
    step.named.push_back(chunk.overlay.Touch(FenceKey(*table, *key++, row.source()), false));
  }
  for (; key != keys->end(); ++key)
    step.named.push_back(chunk.overlay.Touch(OwedKey(*table, *key)));
}

// Index keys are not checked: an item may have an invalid one.
absl::Status EvaluateLoad(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (step.table == nullptr) return absl::OkStatus();
  const api::BackupRows& rows = step.command->load_rows().rows();
  auto cell = step.named.begin();
  for (const std::string& item : rows.items()) {
    const bool has_id = step.version >= kRowIdVersion && !model::RowIdOf(item).row.empty();
    (*cell)->Replace(item, {has_id ? kUnconfirmedVersion : step.stamp,
                            ExpirySeconds(*step.table, item, step.stamp)});
    chunk.NoteIndexWork(**cell++);
    chunk.NoteWork(item.size(), nullptr);
  }
  // A backup has no cuts. This step's stamp would put every restored owed row before its cut.
  const Stamp cut = step.version >= kCutVersion ? 1 : step.stamp;
  for (const api::BackupRows::Fence& row : rows.fences()) {
    (*cell++)->Replace(row.fence(), {cut, 0});
  }
  absl::Status status;
  for (const api::Owed& row : rows.owed()) status.Update(RestoreOwed(state, chunk, row, **cell++));
  return status;
}

}  // namespace fastpath::partition
