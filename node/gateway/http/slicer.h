// The queue of one thread's long work: rendering and compressing large answers. The thread runs it
// in slices, and serves small calls between them.
//
// Slices go in turn to the oldest job and to the smallest. So few answers are half finished at a
// time, a page does not wait for a batch of 16 MiB, and every job ends.
//
// Threads: one. Ownership: destroying it drops the unfinished jobs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "client/internal/ports.h"

namespace fastpath::node::gateway {

// Work on so many bytes takes under half a millisecond, and is done at once.
inline constexpr size_t kUnslicedBytes = 16u << 10;

class Slicer {
 public:
  // Does a small part of a job, such as one item. True: the job is done.
  using Step = absl::AnyInvocable<bool()>;

  // `bytes`: the size of the job's input. `step` never runs inside this call, and may Add.
  void Add(size_t bytes, Step step);
  // Runs steps of one job, at least one, until it is done or the time is over. Requires a job.
  void RunSlice(client::internal::Clock& clock, client::internal::Micros duration_us);

  bool empty() const { return jobs_.empty(); }
  // The bytes of all jobs but the largest. The owner bounds them, by taking no new work.
  size_t backlog_bytes() const { return empty() ? 0 : bytes_ - by_bytes_.rbegin()->first; }

 private:
  struct Job {
    size_t bytes = 0;
    Step step;
  };

  std::map<uint64_t, Job> jobs_;  // By number, oldest first.
  std::set<std::pair<size_t, uint64_t>> by_bytes_;
  uint64_t last_number_ = 0;
  size_t bytes_ = 0;
  bool smallest_next_ = false;
};

// Repeats `step` until it returns true: at once if the job is small or there is no slicer.
template <class Step>
void InSlices(Slicer* slicer, size_t bytes, Step step) {
  if (slicer != nullptr && bytes > kUnslicedBytes) return slicer->Add(bytes, std::move(step));
  while (!step()) continue;
}

}  // namespace fastpath::node::gateway
