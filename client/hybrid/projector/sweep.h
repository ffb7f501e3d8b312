// Removes items whose rows disappeared without an event in the stream. It projects a deletion at a
// given position onto every item of the table. Items with newer rows stay, and so do items that the
// mapping never wrote.
//
// Threads: blocks; any.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"

namespace fastpath::hybrid {

// Returns once all deletions have ended, and the notes of rows that were set aside before
// `position` are gone. Cancelled: `stop` was set.
absl::Status Sweep(client::Client& client, Projector& projector, const BoundMapping& mapping,
                   const Position& position, Counters& counters, const std::atomic<bool>& stop);

// Removes the notes of the mapping's rows that were set aside before `before`: those rows are gone,
// or a copy would have taken or noted them again. Requires Projector::Open.
absl::Status DropNotes(Projector& projector, const std::string& mapping, const Position& before,
                       const std::atomic<bool>& stop);
// Removes all notes of a mapping that is no longer followed.
absl::Status DropAllNotes(Projector& projector, const std::string& mapping,
                          const std::atomic<bool>& stop);

// Waits until the projector takes another change, or has ended all. Cancelled: `stop` was set.
absl::Status WaitForRoom(Projector& projector, const std::atomic<bool>& stop);
absl::Status WaitForAll(Projector& projector, const std::atomic<bool>& stop);
// Waits for the changes submitted before `mark`, which comes from Projector::Mark.
absl::Status WaitForAll(Projector& projector, uint64_t mark, const std::atomic<bool>& stop);

}  // namespace fastpath::hybrid
