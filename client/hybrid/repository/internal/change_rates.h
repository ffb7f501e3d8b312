// Estimates how often each key changes. A copy of a key is stale from each change until it learns
// of the change, which takes a *delay*. So it is stale for the share rate * delay of the time. The
// estimate looks back far enough to see the rates that reach `stale_share`.
//
// Time is an argument. Threads: any.
#pragma once

#include <chrono>
#include <cstddef>
#include <mutex>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "client/hybrid/repository/instant.h"

namespace fastpath::hybrid::repository {

class ChangeRates {
 public:
  using Seconds = std::chrono::duration<double>;
  static constexpr size_t kKeysLimit = 50'000;  // At the limit, the slower half is forgotten.

  explicit ChangeRates(double stale_share) : stale_share_(stale_share) {}

  // Counts a change of the key. Changes that arrive at the same instant count as one.
  void Note(const std::string& key, Instant now, Seconds delay);
  // The key's next change does not count, because this process makes it and so knows it at once.
  void ExpectOwn(const std::string& key, Instant now, Seconds delay);
  // Returns changes a second. 0: the key has changed only once or twice, or has stopped changing.
  double Rate(const std::string& key, Instant now, Seconds delay) const;
  size_t size() const;

 private:
  struct History {
    Instant last{};      // The time of the latest change that counted.
    double earlier = 0;  // The changes before it. Each weighs less as it ages.
    bool expects_own = false;
  };

  // Returns the time in which the weight of a change falls to 1/e.
  Seconds Window(Seconds delay) const;
  History& HistoryOfLocked(const std::string& key, Instant now, Seconds delay);

  const double stale_share_;
  mutable std::mutex mutex_;
  absl::flat_hash_map<size_t, History> by_hash_;
};

}  // namespace fastpath::hybrid::repository
