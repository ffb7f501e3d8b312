// The one description of each replicated command, apart from its execution (apply/dispatch.h). A
// command without a description does not compile.
//
// Thread-safe: no state.
#pragma once

#include <cstdint>

#include "partition/command.pb.h"

namespace fastpath::partition {

// A command's use of the disk decides whether it passes when the disk is full.
enum class SpaceNeed : uint8_t {
  kVital,     // Small and rare. The cluster needs it to work, or an operator to make room.
  kFrees,     // Removes rows. There may be very many, and each takes a little space at first.
  kRewrites,  // Writes existing items again, for a new TTL attribute.
  kGrows,
};

struct CommandTraits {
  uint32_t version;  // The lowest command version that knows all that the command contains.
  SpaceNeed space;
};

CommandTraits TraitsOf(const command::Command& command);

const api::Condition& ConditionOf(const command::Write& write);  // Empty if it has none.

// Whether the step's items stay locked if it succeeds.
bool TakesLocks(const command::Transact& step);

// Whether the command uses only features of its own version.
bool OfItsVersion(const command::Command& command);

}  // namespace fastpath::partition
