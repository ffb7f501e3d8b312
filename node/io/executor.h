// The real Executor: one thread in an asio loop. Tasks run in rounds: a task
// that is posted during a round runs in the next one, and after some rounds new
// I/O is taken in. So an owner that posts its work handles a whole batch of
// events in one go.
//
// Threads: Post from any; everything else from the thread inside Run(), or inside Borrow.
#pragma once

#include <asio/basic_waitable_timer.hpp>
#include <asio/io_context.hpp>
#include <atomic>
#include <chrono>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "raft/ports.h"

namespace fastpath::node {

// CLOCK_BOOTTIME, as asio wants its clocks.
struct BootClock {
  using duration = std::chrono::microseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<BootClock>;
  static constexpr bool is_steady = true;
  static time_point now();
};

// A recursive mutex that can tell whether the calling thread has it.
class LogicMutex {
 public:
  void lock();
  bool try_lock();
  void unlock();
  bool held() const;

 private:
  void Enter();

  std::recursive_mutex mutex_;
  std::atomic<std::thread::id> owner_;
  int depth_ = 0;  // Guarded by mutex_.
};

class AsioExecutor final : public Executor {
 public:
  AsioExecutor();
  ~AsioExecutor() override;

  void Post(Task task) override;
  void Yield(Task task) override;
  TimerId At(Micros monotonic, Task task) override;
  void Cancel(TimerId timer) override;

  asio::io_context& context() { return context_; }
  void Run();   // Until Stop.
  void Stop();  // Any thread.

  // Each asio handler keeps this lock while it touches the logic or one of its connections.
  // Tasks and timers have it already, and never run on a borrower's thread.
  [[nodiscard]] std::unique_lock<LogicMutex> Hold();
  // Aborts if the caller lacks that lock while a borrower could come. For timers and connections.
  void RequireLock() const;
  void AllowBorrowing() { lends_ = true; }  // Call it before any other thread uses the executor.
  // Runs short work on the calling thread, as if it were a task. It does nothing if the executor's
  // thread has the lock or waits for it, or after Stop.
  void Borrow(absl::FunctionRef<void()> work);
  Micros borrowed_us() const { return borrowed_us_; }

 private:
  void RunTasks();
  void RunTimers();
  void Arm();

  LogicMutex logic_mutex_;        // It outlives the handlers in context_.
  std::atomic<int> waiting_ = 0;  // For that mutex.
  bool lends_ = false;
  std::atomic<bool> shared_ = false;  // It lends, and Run has not ended.
  Micros borrowed_us_ = 0;

  asio::io_context context_;
  asio::basic_waitable_timer<BootClock> alarm_;
  Micros armed_for_ = 0;  // 0: not armed.

  std::mutex mutex_;
  std::vector<Task> tasks_;  // Guarded by mutex_, as is scheduled_.
  bool scheduled_ = false;
  std::vector<Task> running_;  // Kept for its capacity.
  std::deque<Task> yielded_;

  std::map<std::pair<Micros, TimerId>, Task> timers_;
  absl::flat_hash_map<TimerId, Micros> timer_times_;
  TimerId last_timer_ = 0;
};

}  // namespace fastpath::node
