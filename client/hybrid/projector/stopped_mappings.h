// The mappings whose stop is saved. They are copied again before they go on, so the projector may
// drop their failing writes. Otherwise a table that awaits its restore would hold up the stream.
//
// Threads: any.
#pragma once

#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace fastpath::hybrid {

class StoppedMappings {
 public:
  void Set(std::set<std::string> names) {
    std::lock_guard lock(mutex_);
    names_ = std::move(names);
  }
  bool Has(const std::string& name) const {
    std::lock_guard lock(mutex_);
    return names_.contains(name);
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::string> names_;
};

}  // namespace fastpath::hybrid
