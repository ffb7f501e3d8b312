// Decides when a mapping's backlog is given up for a copy. The stream waits at a full backlog,
// which delays all mappings. That is right while it catches up, reads a giant transaction, or waits
// for a cluster that does not answer: a copy would only add work.
//
// Pure. One object for each mapping.
#pragma once

#include <chrono>
#include <cstdint>

namespace fastpath::hybrid {

class Overflow {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kStandLimit{5};
  static constexpr std::chrono::seconds kDelayLimit{2};
  static constexpr uint64_t kGiantRows = 10'000;
  // A large mapping may cause more delay, because its copy takes longer.
  static constexpr std::chrono::microseconds kDelayPerCopiedRow{10};
  // A giant transaction is excused if its changes are written at least so fast.
  static constexpr std::chrono::milliseconds kGiantChangeTime{1};

  // Call it regularly while the mapping has a backlog. `written`: as Progress::Late's. `excused`:
  // Fastpath does not answer. Returns for how long the backlog has stood still without excuse.
  Clock::duration Look(Clock::time_point now, uint64_t written, bool excused);

  struct Wait {
    Clock::duration time{};    // Since the last call, or since the stream found the backlog full.
    int64_t committed_us = 0;  // The stream's open transaction, and its rows so far.
    uint64_t rows = 0;
    uint64_t rows_to_copy = 0;
  };
  // The stream has waited for room. Call Look first. True: the mapping has added too much to the
  // stream's lag.
  bool Delays(const Wait& wait);

 private:
  uint64_t written_ = UINT64_MAX;
  bool excused_ = false;
  Clock::time_point moved_{};
  // As of the last Wait:
  Clock::duration delay_{};
  int64_t committed_us_ = 0;
  uint64_t credited_ = 0;
};

}  // namespace fastpath::hybrid
