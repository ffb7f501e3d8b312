// Remembers which uses of tables a client has found safe, so that its callers need not wake its
// thread to know.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace fastpath::client::internal {

class ClearedUses {
 public:
  enum class State { kUnknown, kCleared, kLapsed };

  // For a call. It marks a cleared use as wanted.
  State Ask(const std::string& use) {
    const std::lock_guard lock(mutex_);
    const auto found = uses_.find(use);
    if (found == uses_.end()) return State::kUnknown;
    found->second.wanted = true;
    return found->second.lapsed ? State::kLapsed : State::kCleared;
  }

  // Returns whether it was not cleared before.
  bool Clear(const std::string& use) {
    const std::lock_guard lock(mutex_);
    if (uses_.size() >= kLimit)
      std::erase_if(uses_, [](const auto& one) { return one.second.lapsed; });
    if (uses_.size() >= kLimit && !uses_.contains(use)) return false;
    Use& known = uses_[use];
    known.wanted = false;
    return std::exchange(known.lapsed, false);
  }

  // A use lapses unless a call has wanted it since it was cleared. Returns whether it stays.
  bool LapseUnlessWanted(const std::string& use) {
    const std::lock_guard lock(mutex_);
    const auto found = uses_.find(use);
    if (found == uses_.end()) return false;
    found->second.lapsed = !found->second.wanted;
    return found->second.wanted;
  }

  void Forget(const std::string& use) {
    const std::lock_guard lock(mutex_);
    uses_.erase(use);
  }

 private:
  static constexpr size_t kLimit = 1024;  // Further uses need a look for each call.

  struct Use {
    bool lapsed = true;
    bool wanted = false;
  };

  std::mutex mutex_;
  std::map<std::string, Use> uses_;
};

}  // namespace fastpath::client::internal
