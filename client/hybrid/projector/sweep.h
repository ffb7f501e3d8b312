// Removes items whose rows disappeared without an event in the stream. It projects a deletion at a
// given position onto every item of the table. Items with newer rows stay, and so do items that the
// mapping never wrote, unless it has to adopt them (state/adoptions.h).
//
// Threads: blocks; any.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// Returns once all deletions have ended, and the notes of rows that were set aside before
// `position` are gone. Cancelled: a stop was requested.
absl::Status Sweep(Records& records, Projector& projector, const BindingPtr& binding,
                   const Position& position, Counters& counters, const std::stop_token& stop);

struct SweepTask {
  BindingPtr binding;
  Position position;
  std::vector<std::string> prefixes;  // As MappingRecord's.
  // Gets the result, once. ResourceExhausted: the mapping has held up the other tasks.
  std::function<void(const absl::Status&)> done;
};
// Sweeps for one or more mappings of a table, with one scan.
void SweepTogether(Records& records, Projector& projector, const std::vector<SweepTask>& tasks,
                   Counters& counters, const std::stop_token& stop);

// Takes items whose rows do not exist at the task's position. Returns the deletions that the sweep
// would send them, and leaves the floor where it is. One thread at a time.
using SweepOfItems = std::function<absl::StatusOr<std::vector<client::Projection>>(
    const std::vector<client::Item>&)>;
absl::StatusOr<SweepOfItems> PrepareSweepOfItems(Records& records, Projector& projector,
                                                 const SweepTask& task, Counters& counters);
// Afterwards no row from before `position` creates an item, as a former copy's still could.
// Requires that the stream is past it.
absl::Status ShutOutOlderRows(client::Client& client, Projector& projector, const Mapping& mapping,
                              const Position& position);
// Removes the notes of the mapping's rows that were set aside before `before`: those rows are gone,
// or a copy would have taken or noted them again. Requires Projector::Open.
absl::Status DropNotes(Projector& projector, const std::string& mapping, const Position& before,
                       const std::stop_token& stop);
// Removes all notes of a mapping that is no longer followed.
absl::Status DropAllNotes(Projector& projector, const std::string& mapping,
                          const std::stop_token& stop);

// Waits until the projector takes another change of the mapping, or has ended all. Cancelled: a
// stop was requested. Aborted: the projector has dropped changes of the mapping.
absl::Status WaitForRoom(Projector& projector, const std::string& mapping,
                         const std::stop_token& stop);
absl::Status WaitForAll(Projector& projector, const std::string& mapping,
                        const std::stop_token& stop);
// Waits for the changes submitted before `mark`, which comes from Projector::Mark.
absl::Status WaitForAll(Projector& projector, const std::string& mapping, uint64_t mark,
                        const std::stop_token& stop);

}  // namespace fastpath::hybrid
