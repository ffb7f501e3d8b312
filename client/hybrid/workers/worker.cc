#include "client/hybrid/workers/worker.h"

#include <future>
#include <utility>

#include "client/internal/io/blocked_signals.h"

namespace fastpath::hybrid {
namespace {

template <class... Arguments>
std::jthread ThreadWithoutSignals(Arguments... arguments) {
  const client::internal::BlockedSignals blocked;
  return std::jthread(std::move(arguments)...);
}

}  // namespace

Worker::Worker(Body body) { Start(std::move(body)); }

Worker::Worker(std::stop_source stop) : stop_(std::move(stop)) {}

void Worker::Start(Body body) { thread_ = ThreadWithoutSignals(std::move(body), token()); }

void Worker::Stop() {
  RequestStop();
  if (thread_.joinable()) thread_.join();
}

bool SleepUntil(std::chrono::steady_clock::time_point until, const std::stop_token& stop) {
  if (std::chrono::steady_clock::now() >= until) return !stop.stop_requested();
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  stopped.wait_until(lock, stop, until, [] { return false; });
  return !stop.stop_requested();
}

bool SleepFor(std::chrono::steady_clock::duration pause, const std::stop_token& stop) {
  return SleepUntil(std::chrono::steady_clock::now() + pause, stop);
}

void RunOrAbandon(std::function<void()> call, std::chrono::steady_clock::duration timeout) {
  std::packaged_task<void()> task(std::move(call));
  const std::future<void> done = task.get_future();
  ThreadWithoutSignals(std::move(task)).detach();
  done.wait_for(timeout);
}

}  // namespace fastpath::hybrid
