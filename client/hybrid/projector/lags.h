// The commit time of each mapping's oldest unwritten change.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace fastpath::hybrid {

class Lags {
 public:
  using Times = std::map<std::string, int64_t>;  // Microseconds since the Unix epoch.

  void Set(Times times) {
    std::lock_guard lock(mutex_);
    times_ = std::move(times);
  }
  Times Get() const {
    std::lock_guard lock(mutex_);
    return times_;
  }

 private:
  mutable std::mutex mutex_;
  Times times_;
};

}  // namespace fastpath::hybrid
