#include "client/hybrid/workers/stop.h"

#include <semaphore.h>

#include <atomic>
#include <csignal>
#include <cstdlib>

#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr int kExitOnSecondSignal = 130;

// A signal handler must not request a stop, because that takes locks. It may post a semaphore, so a
// worker waits for the semaphore and requests the stop.
class SignalRelay {
 public:
  SignalRelay() {
    sem_init(&posted_, /*pshared=*/0, /*value=*/0);
    worker_.Start([this](const std::stop_token& stop) {
      const std::stop_callback at_exit(stop, [] { sem_post(&posted_); });
      while (sem_wait(&posted_) != 0) {
        // A signal has interrupted the wait.
      }
      worker_.RequestStop();
    });
    for (const int signal : {SIGINT, SIGTERM}) std::signal(signal, OnSignal);
  }

  std::stop_token token() const { return worker_.token(); }

 private:
  static void OnSignal(int /*signal*/) {
    static_assert(std::atomic<bool>::is_always_lock_free);
    if (signalled_.exchange(true)) std::_Exit(kExitOnSecondSignal);
    sem_post(&posted_);
  }

  // A signal may arrive after the relay is destroyed, so these two last as long as the process.
  static inline sem_t posted_;
  static inline std::atomic<bool> signalled_{false};
  Worker worker_;
};

}  // namespace

std::stop_token StopOnSignals() {
  static SignalRelay relay;
  return relay.token();
}

AnyStop::AnyStop(std::initializer_list<std::stop_token> causes) {
  for (const std::stop_token& cause : causes) {
    links_.emplace_back(cause, [source = source_]() mutable { source.request_stop(); });
  }
}

absl::Status StoppedError() { return absl::CancelledError("the program is shutting down"); }

}  // namespace fastpath::hybrid
