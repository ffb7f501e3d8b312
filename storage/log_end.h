// Keeps the file END up to date (log_format.h). Without it, a log that has lost its newest segment
// or its last batches would look like a shorter log.
//
// The file never claims more than is durable, so a crash may leave any of its versions.
//
// Threads: the log's executor. Destroying it ends its callbacks.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "storage/disk.h"
#include "storage/log_format.h"
#include "storage/log_segments.h"

namespace fastpath::storage {

class LogEndWriter {
 public:
  static constexpr Micros kIdle_us = 100'000;    // A pause this long has the end recorded.
  static constexpr Micros kBusy_us = 1'000'000;  // Without pauses it is recorded this often.
  // The same for syncing that record. The next batch would wait for the sync, so a pause must be
  // longer than an election on a slow disk.
  static constexpr Micros kIdleSync_us = 2'000'000;
  static constexpr Micros kBusySync_us = 10'000'000;

  // Without a clock, only the first batch of each segment is recorded. `failed`: a later record
  // could not be written.
  LogEndWriter(Executor* executor, Clock* clock, std::unique_ptr<DiskFile> file,
               std::function<void(absl::Status)> failed);
  ~LogEndWriter();

  // Writes the first batch of the segment, and then records the segment. Both are durable at
  // `done`.
  void BeginSegment(const Segment& segment, std::string batch, Done done);
  // That segment is durable up to `offset`. This is recorded later, so no write waits for it.
  void Advance(uint64_t offset);

 private:
  Micros WriteAt() const;  // These two are INT64_MAX if nothing is pending.
  Micros SyncAt() const;
  void Wait();
  void RecordIfDue();
  void Record(bool sync, Done done);

  Executor* const executor_;
  Clock* const clock_;
  const std::unique_ptr<DiskFile> file_;
  const std::function<void(absl::Status)> failed_;
  RecordedEnd durable_;
  LogPosition recorded_;  // By the last write that was begun.
  Micros advanced_at_ = 0;
  Micros behind_since_ = 0;
  Micros last_record_took_ = 0;
  std::optional<Micros> unsynced_since_;
  TimerId timer_ = 0;
  Micros timer_at_ = 0;
  size_t recording_ = 0;  // Writes under way.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fastpath::storage
