// A node's one budget for background work: fills, retimes, purges, scans, backups, restores,
// digests and copies for moves (node/DESIGN.md "Background work").
//
// Without users there is no limit. With users, work is granted at a rate that never falls below a
// floor. The rate grows while work waits and users' requests do not, and halves when they do.
// Beside many requests it begins at the floor. Beside a few it begins at its ceiling, and only a
// delay that a person could notice lowers it. Each kind of work has an account, and the accounts
// share the rate equally. An account that is not in debt may begin a piece of any size.
//
// Threads: the shard's executor. The clock and the executor outlive it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "node/environment/lifetime.h"
#include "partition/requests/op.h"
#include "raft/ports.h"

namespace fastpath::node {

// Costs are counted in units. One unit is the cost of reading one small row.
namespace work_units {

inline constexpr int64_t kWrittenRow = 9;  // Every replica logs and applies it.
inline constexpr int64_t kRequest = 32;    // A message of its own, with its answer.
constexpr int64_t OfReadBytes(uint64_t bytes) { return static_cast<int64_t>(bytes / 1024); }
constexpr int64_t OfSentBytes(uint64_t bytes) { return static_cast<int64_t>(bytes / 256); }

}  // namespace work_units

class BackgroundBudget {
 public:
  static constexpr int64_t kFloor = 40'000;  // Units a second.
  static constexpr int64_t kCeiling = 64 * kFloor;
  static constexpr Micros kWindow_us = 100'000;  // The rate changes once in this time.
  static constexpr Micros kLately_us = 500'000;  // So long after a request, there are users.

  // Gets the units that were charged in advance. It should correct them by Settle.
  using Turn = absl::AnyInvocable<void(int64_t advance)>;

  BackgroundBudget(Clock* clock, Executor* executor) : clock_(clock), executor_(executor) {}

  // Call it for every answered request that is not background work.
  void NoteRequest(requests::Op op, Micros took, Micros now) {
    const requests::Workload workload = requests::WorkloadOf(op);
    if (workload != requests::Workload::kItemReads && workload != requests::Workload::kItemWrites) {
      return;
    }
    used_until_ = now + kLately_us;
    if (++recent_requests_ == kFewRequests + 1 && !std::exchange(crowded_, true)) rate_ = kFloor;
    window_.slowest_us = std::max(window_.slowest_us, took);
    if (op != requests::Op::kWrite) return;
    ++window_.writes;
    window_.writes_us += took;
  }
  // Another node's users are delayed. This node's work may be the cause, since its commands are
  // applied there.
  void NoteStrainElsewhere();
  // Call it about every 20 ms, from a timer that was set for `due`.
  void Tick(Micros due);

  bool limited() const;
  bool strained() const;  // This node has users, and they were delayed lately.
  int64_t rate() const { return rate_; }

  // For work that has a timer of its own: whether it may begin a piece now, and the piece's cost.
  bool Allows(std::string_view account);
  void Charge(std::string_view account, int64_t units);

  // Runs `turn` once the account is out of debt and its earlier turns have run, but not later than
  // `latest`. That may be during this call. The account's last cost is charged in advance.
  void Await(std::string_view account, Micros latest, Turn turn);
  void Settle(std::string_view account, int64_t advance, int64_t units);

 private:
  static constexpr int64_t kFewRequests = 25;  // In about kLately_us.

  struct Waiter {
    Micros latest = 0;
    Turn turn;
  };
  struct Account {
    int64_t balance = 0;
    int64_t last_cost = 0;
    Micros used_at = 0;
    std::deque<Waiter> waiters;  // Their callers bound their number.
  };
  struct Window {
    int64_t writes = 0;
    Micros writes_us = 0;
    int64_t timers = 0;
    int64_t late_timers = 0;
    Micros slowest_us = 0;  // Of requests and timers.
    bool work_waited = false;
  };

  Account& AccountOf(std::string_view name);
  void Debit(Account& account, int64_t units) const;
  void Refill(Micros now);
  void RunTurns(Micros now);
  void Wake(Micros now);
  void NoteTimer(Micros late_us);
  void EndWindow(Micros now);

  Clock* const clock_;
  Executor* const executor_;
  std::map<std::string, Account, std::less<>> accounts_;
  int64_t rate_ = kCeiling;
  int64_t recent_requests_ = 0;  // Each window forgets a part of them.
  bool crowded_ = false;         // They are more than a few.
  Micros refilled_at_ = 0;
  Micros used_until_ = 0;
  Micros strained_until_ = 0;
  Micros strained_elsewhere_until_ = 0;
  Window window_;
  Micros window_ends_ = 0;
  Micros usual_write_us_ = 0;  // The mean latency while the rate is at its floor. 0: unknown.
  bool waking_ = false;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
