// The one kind of background thread in client/hybrid, and the waits that its stop interrupts.
//
// A worker's body gets a std::stop_token and returns soon after a stop is requested. It passes the
// token to everything that blocks: SleepFor, WaitForWork, a connection to PostgreSQL.
// A class declares its Worker as the last member, so that the thread ends before the members that
// it uses.
//
// Threads: Start and Stop belong to the owner, never to the body. RequestStop and token may be
// called from any thread.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

namespace fastpath::hybrid {

class Worker {
 public:
  using Body = std::function<void(const std::stop_token&)>;

  Worker() = default;
  explicit Worker(Body body);  // Starts the thread.
  // Shares `stop` with the owner, which can so hand out tokens before the worker exists. Workers
  // that share a source stop together.
  explicit Worker(std::stop_source stop);
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  ~Worker() { Stop(); }

  // REQUIRES: the worker was not started before. The body runs even if a stop is requested already.
  void Start(Body body);
  void RequestStop() { stop_.request_stop(); }
  // Requests a stop and waits until the body has returned. The owner may call it again.
  void Stop();
  std::stop_token token() const { return stop_.get_token(); }

 private:
  std::stop_source stop_;
  std::jthread thread_;
};

// These return true when the time has passed, and false as soon as a stop is requested. A call that
// only its caller's deadline ends passes no token.
bool SleepUntil(std::chrono::steady_clock::time_point until, const std::stop_token& stop = {});
bool SleepFor(std::chrono::steady_clock::duration pause, const std::stop_token& stop = {});

// Waits until `has_work` returns true. Returns false once a stop is requested, even if there is
// work. The wait of the standard library returns true then, so a loop on it might never end.
template <class Predicate>
bool WaitForWork(std::condition_variable_any& changed, std::unique_lock<std::mutex>& lock,
                 const std::stop_token& stop, Predicate has_work) {
  return changed.wait(lock, stop, has_work) && !stop.stop_requested();
}

// Runs a call that nothing can interrupt. After `timeout` it returns and leaves the call's thread
// behind, so the call must own everything that it uses.
void RunOrAbandon(std::function<void()> call, std::chrono::steady_clock::duration timeout);

}  // namespace fastpath::hybrid
