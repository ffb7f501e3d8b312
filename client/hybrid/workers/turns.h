// A queue of jobs for each mapping, and a few threads that serve the queues in turns. One thread at
// a time serves a mapping, so its trouble or load occupies no other thread. A mapping whose last
// turn failed or took long is *slow*, and slow mappings leave two threads to the others.
// Many mappings can become slow at once. Then their long waits end while no thread is idle.
//
// Each thread has a `State`, such as a connection. The first idle thread takes a turn, and the
// others drop their states when they are not needed.
//
// Threads: any. The caller limits the number of jobs.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/workers/long_wait.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

template <class Job, class State>
class Turns {
 public:
  using Clock = std::chrono::steady_clock;
  struct Turn {
    std::string mapping;
    std::vector<Job> jobs;  // The oldest ones. Those that the server leaves here keep their place.
    bool slow = false;
    // Set by the server:
    std::vector<Job> later = {};  // They go behind the mapping's other jobs.
    bool failed = false;          // The mapping pauses, and longer after each failure in a row.
    Clock::time_point due = {};   // Its next turn begins no earlier.
    Clock::time_point gather_until = {};  // The same, unless its oldest job is urgent.
  };
  struct Limits {
    size_t threads = 0;  // More than two.
    size_t jobs = 0;     // In one turn.
  };
  using Serve = std::function<void(State&, Turn&)>;

  Turns(Limits limits, const std::stop_source& stop, Serve serve)
      : limits_(limits), serve_(std::move(serve)), seats_(limits.threads) {
    for (Seat& seat : seats_) {
      workers_.emplace_back(stop).Start(
          [this, &seat](const std::stop_token& token) { Run(seat, token); });
    }
  }

  // Waiting jobs are never served afterwards.
  void Stop() { workers_.clear(); }

  void Add(const std::string& mapping, Job job) {
    std::lock_guard lock(mutex_);
    auto& named = *queues_.try_emplace(mapping).first;
    named.second.jobs.push_back(std::move(job));
    if (std::exchange(named.second.listed, true)) return;
    waiting_.push_back(&named);
    WakeLocked();
  }

  // Tells which of the mapping's jobs are urgent, also future ones. It replaces the last such call.
  void Hurry(const std::string& mapping, std::function<bool(const Job&)> urgent) {
    std::lock_guard lock(mutex_);
    Queue& queue = queues_[mapping];
    const Clock::time_point before = queue.NextTurn();
    queue.urgent = std::move(urgent);
    if (queue.NextTurn() < before) WakeLocked();
  }

  // Removes the mapping's oldest waiting jobs, as long as `unwanted` holds.
  template <class Predicate>
  std::vector<Job> Remove(const std::string& mapping, Predicate unwanted) {
    std::lock_guard lock(mutex_);
    const auto found = queues_.find(mapping);
    std::vector<Job> removed;
    if (found == queues_.end()) return removed;
    for (auto& jobs = found->second.jobs; !jobs.empty() && unwanted(jobs.front()); jobs.pop_front())
      removed.push_back(std::move(jobs.front()));
    return removed;
  }

  // The server has found that its turn will take long. False: it has to let the turn fail.
  bool MayTakeLong(Turn& turn) {
    std::lock_guard lock(mutex_);
    if (!turn.slow && HasRoomForSlowLocked()) {
      turn.slow = true;
      ++slow_turns_;
    }
    return turn.slow;
  }

 private:
  static constexpr size_t kThreadsForQuickTurns = 2;
  static constexpr std::chrono::milliseconds kLongTurn{500};
  static constexpr std::chrono::milliseconds kFirstFailurePause{10};
  static constexpr std::chrono::milliseconds kFailurePauseLimit{500};
  static constexpr std::chrono::seconds kIdleStateLife{5};

  struct Queue {
    std::deque<Job> jobs;
    bool listed = false;  // It is in `waiting_`, or has its turn.
    bool slow = false;
    std::chrono::milliseconds pause{0};
    Clock::time_point due{};
    Clock::time_point gather_until{};
    std::function<bool(const Job&)> urgent;

    Clock::time_point NextTurn() const {
      return urgent && !jobs.empty() && urgent(jobs.front()) ? due : std::max(due, gather_until);
    }
  };
  using Named = std::pair<const std::string, Queue>;
  struct Seat {
    bool busy = false;
    bool woken = false;
    std::condition_variable_any wake;
  };

  bool HasRoomForSlowLocked() const {
    return slow_turns_ + kThreadsForQuickTurns < limits_.threads;
  }

  Seat* FirstIdleLocked() {
    const auto seat = std::ranges::find(seats_, false, &Seat::busy);
    return seat == seats_.end() ? nullptr : &*seat;
  }

  bool MayGoOnWaiting(Turn& turn) {
    if (MayTakeLong(turn)) return true;
    std::lock_guard lock(mutex_);
    return FirstIdleLocked() != nullptr;
  }

  void ServeTurn(State& state, Turn& turn) {
    const LongWaitRule rule([&] { return MayGoOnWaiting(turn); });
    serve_(state, turn);
  }

  void WakeLocked() {
    Seat* const seat = waiting_.empty() ? nullptr : FirstIdleLocked();
    if (seat == nullptr) return;
    seat->woken = true;
    seat->wake.notify_one();
  }

  // Null: no turn can begin now. Then `wake` is lowered to the end of the next pause.
  Named* NextLocked(Clock::time_point& wake) {
    const auto now = Clock::now();
    for (auto each = waiting_.begin(); each != waiting_.end(); ++each) {
      Named* const named = *each;
      if (named->second.slow && !HasRoomForSlowLocked()) continue;
      const Clock::time_point due = named->second.NextTurn();
      if (due <= now) return waiting_.erase(each), named;
      wake = std::min(wake, due);
    }
    return nullptr;
  }

  Turn BeginLocked(Named& named) {
    auto& [mapping, queue] = named;
    Turn turn{mapping, {}, queue.slow};
    for (; !queue.jobs.empty() && turn.jobs.size() < limits_.jobs; queue.jobs.pop_front())
      turn.jobs.push_back(std::move(queue.jobs.front()));
    if (turn.slow) ++slow_turns_;
    return turn;
  }

  void EndLocked(Named& named, Turn& turn, Clock::duration took) {
    Queue& queue = named.second;
    std::move(turn.jobs.rbegin(), turn.jobs.rend(), std::front_inserter(queue.jobs));
    std::move(turn.later.begin(), turn.later.end(), std::back_inserter(queue.jobs));
    if (turn.slow) --slow_turns_;
    queue.slow = turn.failed || took > kLongTurn;
    queue.pause = turn.failed ? std::clamp(queue.pause * 2, kFirstFailurePause, kFailurePauseLimit)
                              : std::chrono::milliseconds(0);
    queue.due = std::max(turn.due, Clock::now() + queue.pause);
    queue.gather_until = turn.gather_until;
    queue.listed = !queue.jobs.empty();
    if (queue.listed) waiting_.push_back(&named);
  }

  void Run(Seat& seat, const std::stop_token& stop) {
    std::unique_ptr<State> state;
    Clock::time_point used{};
    std::unique_lock lock(mutex_);
    while (!stop.stop_requested()) {
      const auto now = Clock::now();
      Clock::time_point wake = now + kIdleStateLife;
      seat.woken = false;
      if (Named* const named = FirstIdleLocked() == &seat ? NextLocked(wake) : nullptr) {
        Turn turn = BeginLocked(*named);
        seat.busy = true;
        WakeLocked();
        lock.unlock();
        if (state == nullptr) state = std::make_unique<State>();
        if (!turn.jobs.empty()) ServeTurn(*state, turn);
        lock.lock();
        seat.busy = false;
        used = Clock::now();
        EndLocked(*named, turn, used - now);
        WakeLocked();
      } else if (state && now - used >= kIdleStateLife) {
        lock.unlock();
        Rest(seat, state);
        lock.lock();
        used = now;
      } else {
        seat.wake.wait_until(lock, stop, wake, [&] { return seat.woken; });
      }
    }
  }

  // The first thread keeps its state, which may have a method Rest.
  void Rest(const Seat& seat, std::unique_ptr<State>& state) const {
    if constexpr (requires { state->Rest(); }) state->Rest();
    if (&seat != &seats_.front()) state.reset();
  }

  const Limits limits_;
  const Serve serve_;
  std::mutex mutex_;
  std::map<std::string, Queue> queues_;
  std::deque<Named*> waiting_;  // In the order of their next turns.
  size_t slow_turns_ = 0;
  std::vector<Seat> seats_;
  std::deque<Worker> workers_;
};

}  // namespace fastpath::hybrid
