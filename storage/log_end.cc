#include "storage/log_end.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace fastpath::storage {
namespace {

constexpr int kRestPerRecord = 10;

}  // namespace

LogEndWriter::LogEndWriter(Executor* executor, Clock* clock, std::unique_ptr<DiskFile> file,
                           std::function<void(absl::Status)> failed)
    : executor_(executor), clock_(clock), file_(std::move(file)), failed_(std::move(failed)) {}

LogEndWriter::~LogEndWriter() {
  if (timer_ != 0) executor_->Cancel(timer_);
}

void LogEndWriter::BeginSegment(const Segment& segment, std::string batch, Done done) {
  const RecordedEnd end{.segment = SegmentNumber(segment.file.name).value_or(0),
                        .file_bytes = std::max<uint64_t>(segment.file.bytes, batch.size()),
                        .position = {segment.generation, batch.size()}};
  // An earlier process may have failed to sync the file's zeros, so its size may be only in the
  // kernel's cache. Writing the last byte again makes the size durable with the batch.
  auto sized = std::make_shared<absl::Status>();
  segment.file.file->Write(end.file_bytes - 1, {std::string(1, '\0')}, /*sync=*/false,
                           [sized](absl::Status status) { *sized = std::move(status); });
  std::vector<std::string> pieces;
  pieces.push_back(std::move(batch));
  segment.file.file->Write(0, std::move(pieces), /*sync=*/true,
                           [this, alive = std::weak_ptr<bool>(alive_), end, sized,
                            done = std::move(done)](absl::Status status) mutable {
                             if (alive.expired()) return;
                             status.Update(*sized);
                             if (!status.ok()) return done(std::move(status));
                             durable_ = end;
                             Record(/*sync=*/true, std::move(done));
                           });
}

void LogEndWriter::Advance(uint64_t offset) {
  if (clock_ == nullptr) return;
  advanced_at_ = clock_->Monotonic();
  if (durable_.position == recorded_) behind_since_ = advanced_at_;
  durable_.position.offset = offset;
  Wait();
}

Micros LogEndWriter::WriteAt() const {
  if (durable_.position == recorded_) return INT64_MAX;
  // On a slow disk, a record between two votes would make every election time out.
  const Micros rest = kRestPerRecord * last_record_took_;
  return std::min(advanced_at_ + std::clamp(rest, kIdle_us, kIdleSync_us),
                  behind_since_ + std::clamp(kRestPerRecord * rest, kBusy_us, kBusySync_us));
}

Micros LogEndWriter::SyncAt() const {
  if (!unsynced_since_) return INT64_MAX;
  return std::min(advanced_at_ + kIdleSync_us, *unsynced_since_ + kBusySync_us);
}

void LogEndWriter::Wait() {
  const Micros due = std::min(WriteAt(), SyncAt());
  if (recording_ > 0 || due == INT64_MAX || (timer_ != 0 && timer_at_ <= due)) return;
  if (timer_ != 0) executor_->Cancel(timer_);
  timer_ = executor_->At(timer_at_ = due, [this] {
    timer_ = 0;
    RecordIfDue();
  });
}

void LogEndWriter::RecordIfDue() {
  const Micros now = clock_->Monotonic();
  const bool sync = now >= SyncAt();
  if (!sync && now < WriteAt()) return Wait();
  if (!unsynced_since_) unsynced_since_ = now;
  Record(sync, [this](absl::Status status) { status.ok() ? Wait() : failed_(std::move(status)); });
}

void LogEndWriter::Record(bool sync, Done done) {
  recorded_ = durable_.position;
  if (sync) unsynced_since_.reset();
  ++recording_;
  const Micros began = clock_ == nullptr ? 0 : clock_->Monotonic();
  file_->Write(0, {EncodeRecordedEnd(durable_)}, sync,
               [this, alive = std::weak_ptr<bool>(alive_), began,
                done = std::move(done)](absl::Status status) mutable {
                 if (alive.expired()) return;
                 --recording_;
                 if (clock_ != nullptr) last_record_took_ = clock_->Monotonic() - began;
                 done(std::move(status));
               });
}

}  // namespace fastpath::storage
