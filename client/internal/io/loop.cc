// One thread at a time runs the io_context, and with it the core. That is usually the client's
// thread. But after a blocking call has left the client idle, that thread rests, and the next
// blocking caller runs the loop itself. So a lone caller wakes no other thread of its process.
#include "client/internal/loop.h"

#include <pthread.h>
#include <semaphore.h>

#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "client/fork.h"
#include "client/internal/busy_poll.h"
#include "client/internal/io/blocked_signals.h"
#include "client/internal/io/fork_pause.h"
#include "client/internal/io/key_watch.h"
#include "client/internal/io/ports.h"
#include "client/internal/io/terminate.h"
#include "client/internal/io/tls/context.h"

namespace fastpath::client::internal {

// It waits on a semaphore, which needs fewer system calls than a condition variable. POSIX allows
// destroying one as soon as its wait has returned.
class Loop::Caller {
 public:
  Caller() { sem_init(&released_, 0, 0); }
  ~Caller() { sem_destroy(&released_); }
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  void Wait() {
    while (sem_wait(&released_) != 0) {
      // A signal has interrupted it.
    }
  }
  // Releases this caller, if there is one, and all that follow it.
  static void ReleaseAll(Caller* first) {
    while (first != nullptr) sem_post(&std::exchange(first, first->next)->released_);
  }

  // Only the thread that runs the loop uses these.
  bool ended = false;
  Caller* next = nullptr;

 private:
  sem_t released_{};
};

namespace {

// If nobody has run the loop for this long, the client's thread takes it back. So timers and closed
// connections are handled also in a program that makes no more calls.
constexpr Micros kRestLimit_us = 500'000;
// After a longer pause, the events that came meanwhile are handled before the first job. Otherwise
// a write might be sent on a connection that the node has closed, and end as unknown.
constexpr Micros kCatchUpAfter_us = 1000;

class AsioLoop;
thread_local const AsioLoop* loop_of_thread = nullptr;

class AsioLoop : public Loop {
 public:
  explicit AsioLoop(Options options)
      : io_(1),
        work_(asio::make_work_guard(io_)),
        executor_(io_, clock_),
        dialer_(io_,
                options.tls.ca_file.empty() ? nullptr : std::make_shared<TlsContext>(options.tls),
                options.addresses),
        busy_poll_(options.busy_poll.count()) {
    core_.emplace(std::move(options), Ports{&clock_, &random_, &executor_, &dialer_});
    key_watch_.emplace(*core_, *this);
    const BlockedSignals blocked;
    thread_ = std::thread([this] { RunThread(); });
    pthread_setname_np(thread_.native_handle(), "fastpath-client");
    fork_pause_.emplace(*this);
  }

  ~AsioLoop() override {
    Stop();
    fork_pause_.reset();
  }

  bool inherited() const { return process_.inherited(); }

  void Submit(Job job) override {
    std::unique_lock lock(mutex_);
    if (stopped_) {
      lock.unlock();
      return TerminateIfThrows([&] { job(nullptr, {}); });
    }
    queued_.push_back({std::move(job), nullptr});
    thread_wanted_ = true;
    last_job_blocks_ = false;
    if (loop_of_thread != this) Alert(lock);  // The client's thread looks after each handler.
  }

  void Await(Job job) override {
    std::unique_lock lock(mutex_);
    if (stopped_) {
      lock.unlock();
      return job(nullptr, {});
    }
    Caller caller;
    queued_.push_back({std::move(job), &caller});
    last_job_blocks_ = true;
    if (runner_ == Runner::kNobody) {
      runner_ = Runner::kCaller;
      lock.unlock();
      TerminateIfThrows([&] { Run(&caller); });
    } else {
      Alert(lock);
    }
    caller.Wait();
  }

  void Stop() override {
    std::unique_lock lock(mutex_);
    if (std::exchange(stopped_, true)) return;
    thread_wanted_ = true;
    Alert(lock);
    if (loop_of_thread == this) {
      std::fputs("fastpath client: destroyed on its own thread\n", stderr);
      std::abort();
    }
    thread_.join();
  }

 private:
  enum class Runner { kThread, kCaller, kNobody };
  struct Queued {
    Job job;
    Caller* caller;
  };

  void Ended(Caller* caller) override {
    // A child that returns from a callback would take the parent's answers for its own.
    process_.AbortIfInherited();
    --unfinished_;
    if (busy_poll_.began()) busy_poll_.End(clock_.Monotonic());
    if (caller == nullptr) return;
    caller->ended = true;
    caller->next = std::exchange(ended_, caller);
  }

  // Makes a thread look at the queue. It releases the lock first, which that thread will need.
  void Alert(std::unique_lock<std::mutex>& lock) {
    const bool rests = runner_ == Runner::kNobody;
    if (rests) runner_ = Runner::kThread;
    const bool posts = !rests && !std::exchange(turn_posted_, true);
    lock.unlock();
    if (rests) resume_.notify_one();
    if (posts) PostTurn();
  }

  void PostTurn() {
    asio::post(io_, [this] { turn_came_ = true; });
  }

  // The loop catches no exception, and is not `noexcept`. So one from a callback ends the process
  // with its message, and a core dump has the stack of the throw.
  void RunThread() {
    loop_of_thread = this;
    do {
      Run(nullptr);
    } while (Rest());
    StartJobs(/*on_thread=*/true);
    core_->Stop();
    asio::post(io_, [this] { io_.stop(); });  // After everything that the core has posted.
    io_.run();
    key_watch_.reset();
    core_.reset();
    Caller::ReleaseAll(ended_);
  }

  // Returns when the client's thread runs the loop again. False: the client is stopped.
  bool Rest() {
    std::unique_lock lock(mutex_);
    while (runner_ != Runner::kThread) {
      resume_.wait_for(lock, std::chrono::microseconds(kRestLimit_us));
      if (runner_ == Runner::kNobody && clock_.Monotonic() - left_at_ >= kRestLimit_us) {
        runner_ = Runner::kThread;
        last_job_blocks_ = false;
      }
    }
    return !stopped_;
  }

  // Runs the loop until this thread leaves it. `self` is null on the client's thread.
  void Run(const Caller* self) {
    if (clock_.Monotonic() - left_at_ > kCatchUpAfter_us) io_.poll();
    for (;;) {
      // Jobs wait for the end of the turn only while other answers may add to their batch.
      if (turn_came_ || unfinished_ == 0) StartJobs(self == nullptr);
      // The callers go on only after the decision. So a lone caller's next call finds the loop
      // free.
      Caller* const ended = std::exchange(ended_, nullptr);
      const bool left = Leave(self);
      Caller::ReleaseAll(ended);
      if (left) return;
      RunOneHandler();
    }
  }

  void RunOneHandler() {
    while (busy_poll_.began() && busy_poll_.Polls(clock_.Monotonic())) {
      if (io_.poll_one() != 0) return;
      std::this_thread::yield();  // The node may need this processor.
    }
    io_.run_one();
  }

  void StartJobs(bool on_thread) {
    {
      const std::lock_guard lock(mutex_);
      if (std::exchange(turn_came_, false)) turn_posted_ = false;
      if (thread_wanted_ && !on_thread) return;
      thread_wanted_ = false;
      starting_.swap(queued_);
    }
    if (starting_.empty()) return;
    unfinished_ += starting_.size();
    busy_poll_.Cancel();
    {
      const TcpDialer::Batch batch(dialer_);
      for (Queued& each : starting_) each.job(&*core_, {this, each.caller});
    }
    starting_.clear();
    if (unfinished_ == 1 && !core_->writing()) busy_poll_.Begin(clock_.Monotonic());
  }

  // Decides whether this thread stops running the loop, and who goes on. After true, the thread
  // must not touch the runner's members.
  bool Leave(const Caller* self) {
    const std::lock_guard lock(mutex_);
    if (!queued_.empty() && !std::exchange(turn_posted_, true)) PostTurn();
    const bool idle = unfinished_ == 0 && queued_.empty() && core_->idle();
    const bool rests = idle && last_job_blocks_ && !stopped_;
    if (!(self == nullptr ? rests || stopped_ : self->ended || thread_wanted_)) return false;
    left_at_ = clock_.Monotonic();
    runner_ = rests ? Runner::kNobody : Runner::kThread;
    if (self != nullptr && !rests) resume_.notify_one();
    return true;
  }

  const ProcessMark process_;
  std::optional<ForkPause> fork_pause_;

  // These belong to the thread that runs the loop.
  SystemClock clock_;
  SystemRandom random_;
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  AsioExecutor executor_;
  TcpDialer dialer_;
  BusyPoll busy_poll_;
  std::optional<Core> core_;
  std::optional<KeyWatch> key_watch_;
  std::vector<Queued> starting_;  // It is kept for its memory.
  size_t unfinished_ = 0;         // Jobs that have started, and whose operations have not ended.
  Caller* ended_ = nullptr;       // The callers whose operations have ended, and who still wait.
  bool turn_came_ = false;        // The handler of PostTurn has run.

  std::mutex mutex_;  // Guards the following members.
  std::vector<Queued> queued_;
  Runner runner_ = Runner::kThread;
  Micros left_at_ = 0;            // When the loop was last left. Its next runner needs no lock.
  bool thread_wanted_ = false;    // A queued job, or Stop, needs the client's thread.
  bool last_job_blocks_ = false;  // Then the next one probably blocks too.
  bool turn_posted_ = false;
  bool stopped_ = false;
  std::condition_variable resume_;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<Loop> StartLoop(Options options) {
  return std::make_unique<AsioLoop>(std::move(options));
}

bool OnLoopThread() { return loop_of_thread != nullptr && !loop_of_thread->inherited(); }

}  // namespace fastpath::client::internal
