#include "storage/parallel_gets.h"

#include <utility>

namespace fastpath::storage {

bool Lookups::Fits(size_t place, size_t& room) {
  const size_t bytes = values[place].has_value() ? values[place]->size() : 0;
  if (bytes >= room) {
    values.resize(place + 1);
    return false;
  }
  room -= bytes;
  return true;
}

ParallelGets::ParallelGets(WorkerPool* pool, size_t threads, Lookups lookups, Read read,
                           Finish finish)
    : pool_(pool),
      read_(std::move(read)),
      lookups_(std::move(lookups)),
      finish_(std::move(finish)),
      helpers_left_(threads - 1) {}

bool ParallelGets::HasMore() const {
  return status_.ok() && begun_ < lookups_.missing.size() &&
         (begun_ == 0 || read_bytes_ < lookups_.room_bytes);
}

// Each thread asks for one more. So a MultiGet has at most one task in the pool's queue, and the
// answer never waits for a task that has not begun.
void ParallelGets::Run() {
  std::unique_lock lock(mutex_);
  if (helpers_left_ > 0 && HasMore() && begun_ + 1 < lookups_.missing.size()) {
    --helpers_left_;
    pool_->SubmitAlways([self = shared_from_this()] { self->Run(); });
  }
  while (HasMore()) {
    const size_t place = lookups_.missing[begun_++];
    ++reading_;
    lock.unlock();
    absl::StatusOr<std::optional<std::string>> value = read_(lookups_.keys[place]);
    lock.lock();
    --reading_;
    status_.Update(value.status());
    if (!value.ok() || !value->has_value()) continue;
    read_bytes_ += (*value)->size();
    lookups_.values[place] = *std::move(value);
  }
  if (reading_ == 0 && finish_ != nullptr) std::exchange(finish_, nullptr)(TakeResult());
}

absl::StatusOr<Lookups::Values> ParallelGets::TakeResult() {
  if (!status_.ok()) return status_;
  size_t room = lookups_.room_bytes;
  for (const size_t place : lookups_.missing) {
    if (!lookups_.Fits(place, room)) break;
  }
  return std::move(lookups_.values);
}

}  // namespace fastpath::storage
