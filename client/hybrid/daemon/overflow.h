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
  // A stopped mapping still writes the commits from before its stop, if it can.
  static constexpr std::chrono::seconds kStoppedStandLimit{1};
  // PostgreSQL keeps its log for a backlog, and a lost slot would cost every mapping a copy.
  static constexpr std::chrono::minutes kBacklogStandLimit{10};
  static constexpr std::chrono::seconds kDelayLimit{2};
  static constexpr uint64_t kGiantRows = 10'000;
  // A large mapping may cause more delay, because its copy takes longer.
  static constexpr std::chrono::microseconds kDelayPerCopiedRow{10};
  // A giant transaction is excused if its changes are written at least so fast.
  static constexpr std::chrono::milliseconds kGiantChangeTime{1};

  // Call it regularly while the mapping has a backlog. `written`: as Progress::Late's. `excused`:
  // Fastpath does not answer. Returns for how long the backlog has stood still without excuse.
  Clock::duration Look(Clock::time_point now, uint64_t written, bool excused);

  struct Full {
    bool failing = false;   // The mapping has just had an error.
    uint64_t rows = 0;      // So far, in the stream's open transaction,
    Clock::duration age{};  // which was committed so long ago.
  };
  // A full backlog is given up once it has stood still for so long. That time began before it was
  // full, so the stream seldom waits for it.
  static Clock::duration StandLimit(const Full& full);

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
