// Looks for missing and damaged files of changes, a few at a time, so that a loss is known before a
// restore needs the file.
//
// Threads: the job's. Ownership: the cluster outlives it.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "client/backup/archive/archive.pb.h"
#include "client/backup/cluster.h"
#include "client/backup/store.h"

namespace fastpath::client::backup {

class Scrubber {
 public:
  explicit Scrubber(Cluster& cluster) : cluster_(cluster) {}

  // Lists one folder, reads files for about `time`, and updates the state's `bad_files`. An error
  // names a file that it has added. A store that fails says nothing about its files.
  absl::Status Check(const Location& archive, ArchiveState& state, Micros time);

 private:
  Cluster& cluster_;
  // Both go from the newest to the oldest, and then begin again. The next turn is below them.
  uint64_t listed_from_ = 0;
  uint64_t read_from_ = 0;
};

// Whether a bad file keeps the latest time from being restored.
bool NewestBaseLacksChanges(const ArchiveState& state);

}  // namespace fastpath::client::backup
