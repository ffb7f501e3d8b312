// A log's files read through a Disk: segments are scanned, and the records of the live ones are
// replayed in the same pass. Used by recovery and inspection.
//
// Threads: the executor of the disk. Nothing on disk is changed here. Arguments that are passed by
// reference outlive `done`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "storage/log_replay.h"
#include "storage/log_scan.h"
#include "storage/log_segments.h"

namespace fastpath::storage {

struct LogFiles {
  std::vector<LogFile> files;
  // Of files, in order: the header at offset 0. Its batch may be damaged.
  std::vector<std::optional<BatchHeader>> heads;
  std::vector<SegmentScan> scans;  // One for each file, in order; empty until a file is scanned.
  std::optional<RecordedEnd> recorded_end;
  uint64_t next_number = 1;                   // Of the next new file.
  std::function<void(uint64_t bytes)> tally;  // If set, it is told the size of each piece read.
};

// Opens all segment files, and reads their heads and the recorded end.
void OpenLogFiles(Disk* disk, absl::AnyInvocable<void(absl::StatusOr<LogFiles>)> done);

// Hands a file to `take` in pieces, in order. The disk reads the next piece meanwhile.
void ReadPieces(const LogFiles& log, size_t file, absl::AnyInvocable<void(std::string)> take,
                Done done);

// Scans the file of each part into `log.scans`, in order, and applies the records before the part's
// end to `replay`. With an end of 0 the file is only scanned. If the scans then show damage before
// an end, `replay` may hold some records of the damaged batch.
void ReadParts(LogFiles& log, std::vector<LogVerdict::Part> parts, LogReplay& replay, Done done);

}  // namespace fastpath::storage
