// One archiver's right to an archive's files. An earlier archiver may still run, so no two of them
// write the same name, and one that has a successor deletes nothing (DESIGN.md "Two archivers").
//
// Threads: the job's. Ownership: the cluster outlives it.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/backup/archive/archive.pb.h"
#include "client/backup/cluster.h"
#include "client/backup/store.h"

namespace fastpath::client::backup {

class Tenure {
 public:
  Tenure(Cluster& cluster, Location archive, uint64_t fence)
      : cluster_(cluster), archive_(std::move(archive)), fence_(fence) {}

  const Location& archive() const { return archive_; }
  // Aborted, once a call has found a successor.
  const absl::Status& status() const { return status_; }

  // Returns the state to continue from, which is empty for a new archive. `damage` as for
  // ReadNewestState.
  absl::StatusOr<ArchiveState> Claim(absl::Status& damage);
  // Writes the state's next file, and adds it to the state. After a failure, repeat it with the
  // same changes, since the first try may still arrive.
  absl::Status Append(ChangesFile& changes, ArchiveState& state);
  absl::Status Publish(const ArchiveState& state);
  // Deletes the states that Publish has found, but leaves one for readers that have just listed it.
  absl::Status DeleteOldStates();

  // The ids of the state's backups that somebody else has removed. It looks at all of them only if
  // the oldest or the newest is gone.
  absl::StatusOr<std::set<std::string>> LostBases(const ArchiveState& state);
  // Deletes the changes before `first_file`, and all backups but those of `state` and `begun`.
  // Requires that `state` is published. False: some are left for a later call.
  absl::StatusOr<bool> DeleteUnlisted(const ArchiveState& state, uint64_t first_file,
                                      const std::string& begun);

 private:
  absl::StatusOr<std::vector<std::string>> ListStates();  // Fails if there is a successor.
  absl::StatusOr<bool> DeleteBackups(const std::vector<std::string>& names);
  absl::StatusOr<bool> DeleteChanges(uint64_t first_file);

  Cluster& cluster_;
  const Location archive_;
  const uint64_t fence_;
  uint64_t serial_ = 0;
  std::vector<std::string> old_states_;  // With claims and drafts. Ascending.
  absl::Status status_;
};

}  // namespace fastpath::client::backup
