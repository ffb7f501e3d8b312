#include "storage/log_end.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace fastpath::storage {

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
                             Record(std::move(done));
                           });
}

void LogEndWriter::Advance(uint64_t offset) {
  if (clock_ == nullptr) return;
  advanced_at_ = clock_->Monotonic();
  if (durable_.position == recorded_) behind_since_ = advanced_at_;
  durable_.position.offset = offset;
  Wait();
}

void LogEndWriter::Wait() {
  if (timer_ != 0 || recording_ > 0 || durable_.position == recorded_) return;
  timer_ = executor_->At(std::min(advanced_at_ + kIdle_us, behind_since_ + kBusy_us), [this] {
    timer_ = 0;
    RecordIfDue();
  });
}

void LogEndWriter::RecordIfDue() {
  const Micros now = clock_->Monotonic();
  const bool due = now >= advanced_at_ + kIdle_us || now >= behind_since_ + kBusy_us;
  if (!due || durable_.position == recorded_) return Wait();
  Record([this](absl::Status status) { status.ok() ? Wait() : failed_(std::move(status)); });
}

void LogEndWriter::Record(Done done) {
  recorded_ = durable_.position;
  ++recording_;
  file_->Write(0, {EncodeRecordedEnd(durable_)}, /*sync=*/true,
               [this, alive = std::weak_ptr<bool>(alive_),
                done = std::move(done)](absl::Status status) mutable {
                 if (alive.expired()) return;
                 --recording_;
                 done(std::move(status));
               });
}

}  // namespace fastpath::storage
