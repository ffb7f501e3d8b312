#include "partition/apply/fill_index.h"

namespace fastpath::partition {

void LocateFillIndex(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::FillIndex& fill = step.command->fill_index();
  if (state.catalog.IndexToFill(fill) != nullptr) {
    step.named =
        chunk.TouchItems(state.catalog, *state.catalog.FindSpace(fill.space()), fill.keys());
  }
}

void EvaluateFillIndex(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::FillIndex& fill = step.command->fill_index();
  const api::Index* index = state.catalog.IndexToFill(fill);
  if (index == nullptr) {
    return;
  }
  for (Cell* cell : step.named) {
    chunk.filled.emplace_back(cell, index);
    chunk.NoteWork(cell->bytes(), nullptr);
  }
  if (RecordsProgress(fill)) {
    chunk.table = state.catalog.IndexFilled(fill, chunk.rows);
  }
}

}  // namespace fastpath::partition
