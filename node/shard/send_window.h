// Limits the unanswered bytes of all snapshots for one node. They share a connection with Raft's
// messages, so a long queue on a slow network would delay writes and heartbeats. The window grows
// while answers come nearly as fast as the fastest one, and shrinks otherwise.
//
// Pure; one owner at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "raft/ports.h"

namespace fastpath::node {

class SendWindow {
 public:
  size_t bytes() const { return bytes_; }
  size_t chunk_bytes() const { return bytes_ / 2; }  // One chunk travels while another is answered.

  // A call with so many bytes was answered after `took`. `unanswered` includes them.
  void Answered(size_t bytes, size_t unanswered, Micros took) {
    // So few bytes make no queue. If they are late, the way has become longer.
    const bool unqueued =
        bytes_ == kLeastBytes && bytes <= kLeastBytes && unanswered <= 2 * kLeastBytes;
    fastest_ = unqueued ? took : std::min(fastest_, took);
    if (took - fastest_ > kQueue_us) {
      bytes_ -= std::min(bytes / 2, bytes_ - kLeastBytes);
    } else if (unanswered > bytes_ / 3) {
      bytes_ += std::min(bytes, bytes_) / 2;
    }
  }

 private:
  static constexpr size_t kLeastBytes = 32u << 10;
  static constexpr Micros kQueue_us = 100'000;  // Far below an election timeout.

  size_t bytes_ = 4 * kLeastBytes;
  Micros fastest_ = INT64_MAX;
};

}  // namespace fastpath::node
