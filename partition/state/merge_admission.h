// Checks a Merge, whose states are another cluster's bytes. The leader does so before it proposes
// the command, and apply does so again. So no peer can make a replica stop, or store an item that
// clients cannot read.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "partition/command.pb.h"
#include "partition/commands/limits.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

// Part of command version 19.
inline constexpr int kMergeStatesLimit = 1000;
inline constexpr size_t kClockLimitBytes = 256u << 10;  // 100 regions and 16 counters need less.

// On success `keys` has the data key of each state's item.
std::optional<Refusal> CheckMerge(const GroupState& state, const command::Merge& merge,
                                  std::vector<std::string>* keys);

}  // namespace fastpath::partition
