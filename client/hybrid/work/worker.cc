#include "client/hybrid/work/worker.h"

#include <condition_variable>
#include <mutex>
#include <utility>

namespace fastpath::hybrid {

Worker::Worker(Body body) { Start(std::move(body)); }

Worker::Worker(std::stop_source stop) : stop_(std::move(stop)) {}

void Worker::Start(Body body) { thread_ = std::jthread(std::move(body), token()); }

void Worker::Stop() {
  RequestStop();
  if (thread_.joinable()) thread_.join();
}

bool SleepUntil(std::chrono::steady_clock::time_point until, const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  stopped.wait_until(lock, stop, until, [] { return false; });
  return !stop.stop_requested();
}

bool SleepFor(std::chrono::steady_clock::duration pause, const std::stop_token& stop) {
  return SleepUntil(std::chrono::steady_clock::now() + pause, stop);
}

}  // namespace fastpath::hybrid
