// Lets a client's callers do something once for each subject, without waking its thread.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace fastpath::client::internal {

class OnceSet {
 public:
  static constexpr size_t kLimit = 1024;  // Further subjects count as known.

  bool IsFirst(std::string subject) {
    const std::lock_guard lock(mutex_);
    return known_.size() < kLimit && known_.insert(std::move(subject)).second;
  }

 private:
  std::mutex mutex_;
  std::set<std::string> known_;
};

}  // namespace fastpath::client::internal
