// Tells whether callers of one kind keep calling, such as the nodes of another cluster. It keeps
// only the latest caller, so its size does not depend on them. Threads: one.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "raft/ports.h"

namespace fastpath::node {

class RepeatedCalls {
 public:
  // `caller` describes the caller for people.
  void Note(Micros now, std::string caller) {
    if (!Within(now, kGap_us)) {
      count_ = 0;
      first_ = now;
    }
    ++count_;
    last_ = now;
    caller_ = std::move(caller);
  }

  bool any() const { return count_ > 0; }
  // The latest call is so recent that more may follow.
  bool Recent(Micros now) const { return Within(now, kRecent_us); }
  bool Lasting(Micros now) const {
    return Within(now, kGap_us) && count_ >= kLeastCalls && last_ - first_ >= kLeastSpan_us;
  }
  const std::string& caller() const { return caller_; }

 private:
  // A node dials again within a second, and a duplicate calls every second.
  static constexpr Micros kRecent_us = 3'000'000;
  static constexpr Micros kGap_us = 10'000'000;
  static constexpr Micros kLeastSpan_us = 2'000'000;
  static constexpr uint64_t kLeastCalls = 3;

  bool Within(Micros now, Micros span) const { return count_ > 0 && now - last_ <= span; }

  uint64_t count_ = 0;
  Micros first_ = 0;
  Micros last_ = 0;
  std::string caller_;
};

}  // namespace fastpath::node
