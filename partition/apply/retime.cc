#include "partition/apply/retime.h"

#include "storage/keys.h"

namespace fastpath::partition {

void LocateRetime(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::Retime& retime = step.command->retime();
  const api::Table* table = state.catalog.FindSpace(retime.space());
  if (table == nullptr || table->revision() != retime.revision() ||
      !table->ttl_change().under_way()) {
    return;
  }
  const ExpiryRule rule(*table);
  for (const std::string& key : retime.keys()) {
    std::optional<storage::DataKeyParts> parts = storage::ParseDataKey(key);
    if (!parts.has_value() || parts->space != retime.space() ||
        !state.catalog.Owns(storage::BucketOf(parts->hash))) {
      continue;
    }
    Cell* cell = chunk.overlay.Touch(key);
    cell->JudgeBy(rule);
    step.named.push_back(cell);
  }
}

void EvaluateRetime(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  for (Cell* cell : step.named) {
    cell->Retime();
    chunk.NoteWork(cell->bytes(), nullptr);
  }
  const command::Retime& retime = step.command->retime();
  if (retime.through()) {
    chunk.table = state.catalog.Retimed(retime.space(), retime.revision(), chunk.rows);
  }
}

}  // namespace fastpath::partition
