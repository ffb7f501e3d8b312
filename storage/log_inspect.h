// The contents of a log's files, for people: every segment, every group's part, a
// torn tail, damage. Recovery refuses a damaged log; this shows what can still be
// read of it.
//
// Threads: the executor of the disk. Nothing on disk is changed here.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "storage/log_files.h"

namespace fastpath::storage {

struct SegmentReport {
  std::string name;
  uint64_t file_bytes = 0;
  uint64_t generation = 0;  // 0: begins with no valid batch.
  uint64_t end_bytes = 0;   // Of its valid batches.
  uint64_t records = 0;
  size_t batches = 0;
  bool live = false;  // Part of the log; else waiting to be used again.
};

struct LogInspection {
  std::vector<SegmentReport> segments;  // By generation, then by name.
  // As of the last record of each group that could be read. If `damage` is set, any
  // of it may be stale or missing.
  std::map<raft::GroupId, LogReplay::Group> groups;
  // A last batch that is not whole, and not known to have been durable. The next start cuts it.
  // Says where.
  std::optional<std::string> torn_tail;
  absl::Status damage;  // DataLoss or FailedPrecondition (a newer format): what JudgeLog said.

  bool empty() const { return std::ranges::none_of(segments, &SegmentReport::live); }
};

// An error: the files could not be read.
void InspectLog(Disk* disk, absl::AnyInvocable<void(absl::StatusOr<LogInspection>)> done);

}  // namespace fastpath::storage
