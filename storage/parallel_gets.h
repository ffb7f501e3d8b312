// The keys of one MultiGet that memory could not answer. Several threads of a pool read them, so
// that their waits for the disk overlap.
//
// Threads: the pool's. The pool outlives the reading.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "storage/worker_pool.h"

namespace fastpath::storage {

// A MultiGet that is under way.
struct Lookups {
  using Values = std::vector<std::optional<std::string>>;

  // Subtracts the size of the value at `place` from `room`. If no room is left, `values` ends
  // with that value, and the result is false.
  bool Fits(size_t place, size_t& room);

  std::vector<std::string> keys;
  Values values;                // For the first of the keys, or for all.
  std::vector<size_t> missing;  // The places in `values` that are still to be read, ascending.
  size_t room_bytes = 0;        // For the values at those places.
};

class ParallelGets : public std::enable_shared_from_this<ParallelGets> {
 public:
  using Read = std::function<absl::StatusOr<std::optional<std::string>>(const std::string& key)>;
  using Finish = absl::AnyInvocable<void(absl::StatusOr<Lookups::Values>)>;

  // At most `threads` calls of `read` run at once. `finish` runs once, after the last of them, and
  // gets the values that reading the keys in order would give.
  ParallelGets(WorkerPool* pool, size_t threads, Lookups lookups, Read read, Finish finish);

  // Call it once, in a task of the pool. It asks for the other threads itself.
  void Run();

 private:
  bool HasMore() const;
  absl::StatusOr<Lookups::Values> TakeResult();

  WorkerPool* const pool_;
  const Read read_;
  std::mutex mutex_;  // Guards the rest, except the keys, which never change.
  Lookups lookups_;
  Finish finish_;  // Null once it was called.
  size_t helpers_left_;
  size_t begun_ = 0;  // Counts places of `missing`.
  size_t reading_ = 0;
  size_t read_bytes_ = 0;
  absl::Status status_;
};

}  // namespace fastpath::storage
