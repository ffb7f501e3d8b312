// The callbacks by which a state machine tells its owner about the commands that it has applied.
// They run on the state machine's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "partition/command.pb.h"
#include "raft/types.h"

namespace fastpath::partition {

struct ApplyListeners {
  // For every command applied, in order, after its effects can be read.
  std::function<void(raft::Index, raft::Term, const command::Outcome&)> outcome;
  // The tables, the descriptor or (in the meta group) the map have changed.
  std::function<void()> catalog_changed;
  // An applied write moved the expiry of the item with this data key (seconds; 0: never, or
  // there is no item). Once per item and chunk. Purged items may go unreported.
  std::function<void(std::string_view data_key, uint64_t from, uint64_t to)> expiry_moved;
  // A Digest was applied. The engine has exactly the state at that command.
  std::function<void()> digest;
  // A Pin was applied and not refused. The engine has exactly the state at that command.
  std::function<void(const command::Pin&)> pin;
  // A Split was applied and not refused. The engine has the child's first state, but has not
  // flushed it. It comes before the Split's outcome.
  std::function<void(const api::GroupDescriptor& child)> split;
  // Before each chunk: how many of these entries it may have. With 0 the Apply fails with DataLoss.
  std::function<size_t(absl::Span<const raft::Entry>)> admit;
  // The engine cannot read a row that this entry needs. All earlier entries are applied, and the
  // Apply waits for StateMachine::Resume. Without this listener, it fails.
  std::function<void(const raft::Entry&, const absl::Status& why)> stalled;
};

}  // namespace fastpath::partition
