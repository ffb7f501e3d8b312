// `fastpath-pair mode`: moves an entity to another mode. client/hybrid/DESIGN.md "Changing the
// leader" has the steps and their reasons.
//
// Threads: the session's.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/modes/session.h"

namespace fastpath::hybrid {

struct MoveRequest {
  Mode to = Mode::kPostgres;
  uint64_t compared_reads = 100'000;  // Demanded before the leader changes.
  bool accept_differences = false;    // Only for leaving the mode `fastpath`.
  // The user knows that `fastpath-only` has no way back, or that the first mode protects all items.
  bool confirmed = false;
  std::vector<std::string> without = {};  // The constraints and columns that the user gives up.
  bool take_over = false;                 // Removes the guards of other pairs.
};

// Also finishes or cancels an interrupted move. An error says whether writes are still paused.
absl::Status MoveEntity(ModeSession& session, const Mapping& mapping, const MoveRequest& request);

// FailedPrecondition: a move is unfinished.
absl::Status CheckNoMove(const Modes& modes);
// Tells a person how to go on. Requires `entity.next`.
std::string UnfinishedMove(const std::string& name, const EntityMode& entity);

}  // namespace fastpath::hybrid
