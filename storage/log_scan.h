// Reading a log back, without I/O: the contents of one segment file, and the log
// that all files together make. Tells a torn tail from corruption.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/log_format.h"

namespace fastpath::storage {

struct SegmentScan {
  std::string name;
  // Every valid header at an aligned offset, of whatever generation, in order.
  std::vector<BatchHeader> headers;
  // The valid batches from offset 0 on, all of one generation, without a gap.
  std::vector<BatchHeader> batches;
  bool torn = false;   // A batch was begun after them, and is not whole.
  uint64_t bytes = 0;  // The size of the file.
  uint64_t end() const { return batches.empty() ? 0 : batches.back().end(); }
};

// True if the batch that begins `bytes` has all its records, undamaged. Hands
// each to `visit`, if given.
bool BatchIsWhole(const BatchHeader& header, std::string_view bytes,
                  const std::function<void(const TakenRecord&)>& visit = nullptr);

// Scans a file that arrives in pieces of any size. It holds at most one batch.
class SegmentScanner {
 public:
  // Gets the records of the valid batches, and perhaps the first ones of a damaged batch after
  // them.
  using Visit = std::function<void(const BatchHeader&, const TakenRecord&)>;
  explicit SegmentScanner(std::string name, Visit visit = nullptr);

  void Add(std::string_view piece);
  SegmentScan Finish();  // At the end of the file.

 private:
  // Returns how many bytes it is done with: all, if they are the `last` of the file.
  size_t Scan(std::string_view bytes, bool last);
  bool Continues(const BatchHeader& header) const;

  SegmentScan scan_;
  Visit visit_;
  uint64_t offset_ = 0;  // Of the next sector to look at.
  std::string held_;     // The bytes from there on, if they are fewer than `wanted_bytes_`.
  uint64_t wanted_bytes_ = kLogAlignment;  // That sector, or the batch that begins there.
};

struct LogVerdict {
  struct Part {
    size_t scan = 0;  // Which of the scans.
    uint64_t generation = 0;
    uint64_t end = 0;  // Its batches from here on are not part of the log.
    bool operator==(const Part&) const = default;
  };
  std::vector<Part> chain;       // The log, oldest first; empty: no log.
  uint64_t next_generation = 1;  // Never used before, as far as the files say.
  // A batch after the log's end that is not whole. A crash tore it, or it was damaged later.
  struct TornTail {
    size_t scan = 0;
    LogPosition at;
  };
  std::optional<TornTail> torn_tail;
};

// DataLoss: the log is corrupt, with segment and offset. FailedPrecondition:
// written by a newer version.
absl::StatusOr<LogVerdict> JudgeLog(const std::vector<SegmentScan>& scans,
                                    const std::optional<RecordedEnd>& recorded = std::nullopt);

// The chain that JudgeLog will find if the log is sound, before the older files are scanned.
// `heads`: the header at offset 0 of each file. `scan` is of file `newest`, and has a batch.
std::vector<LogVerdict::Part> ExpectedChain(const std::vector<std::optional<BatchHeader>>& heads,
                                            size_t newest, const SegmentScan& scan);

}  // namespace fastpath::storage
