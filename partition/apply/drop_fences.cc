#include "partition/apply/drop_fences.h"

#include "partition/rows/fence.h"
#include "storage/keys.h"

namespace fastpath::partition {

void LocateDropFences(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::DropFences& drop = step.command->drop_fences();
  step.table = state.catalog.FindSpace(drop.space());
  if (step.table == nullptr) {
    return;
  }
  for (const std::string& key : drop.keys()) {
    if (!SourceOfFence(*step.table, key).empty() &&
        state.catalog.Owns(storage::BucketOf(storage::ParseDataKey(key)->hash))) {
      step.named.push_back(chunk.overlay.Touch(key));
    }
  }
}

absl::Status EvaluateDropFences(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  for (Cell* cell : step.named) {
    if (!cell->present()) {
      continue;
    }
    const absl::StatusOr<Fence> fence = DecodeFence(cell->Encoded());
    if (!fence.ok()) {
      return fence.status();
    }
    if (Forgotten(*fence, FloorOf(*step.table, SourceOfFence(*step.table, cell->key())))) {
      cell->Remove();
    }
  }
  if (!step.command->drop_fences().through().empty()) {
    chunk.table = state.catalog.FencesDropped(step.command->drop_fences(), chunk.rows);
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
