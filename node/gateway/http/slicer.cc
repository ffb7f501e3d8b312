#include "node/gateway/http/slicer.h"

#include "raft/check.h"

namespace fastpath::node::gateway {

void Slicer::Add(size_t bytes, Step step) {
  jobs_.emplace(++last_number_, Job{bytes, std::move(step)});
  by_bytes_.emplace(bytes, last_number_);
  bytes_ += bytes;
}

void Slicer::RunSlice(client::internal::Clock& clock, client::internal::Micros duration_us) {
  FASTPATH_CHECK(!empty(), "a slice without a job");
  const bool smallest = std::exchange(smallest_next_, !smallest_next_);
  const auto job = smallest ? jobs_.find(by_bytes_.begin()->second) : jobs_.begin();
  const client::internal::Micros until = clock.Monotonic() + duration_us;
  while (!job->second.step()) {
    if (clock.Monotonic() >= until) return;
  }
  bytes_ -= job->second.bytes;
  by_bytes_.erase({job->second.bytes, job->first});
  jobs_.erase(job);
}

}  // namespace fastpath::node::gateway
