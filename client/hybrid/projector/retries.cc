#include "client/hybrid/projector/retries.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kRetryPause{200};
constexpr std::chrono::seconds kLogRetriesEvery{10};

}  // namespace

void Retries::Later(const client::Failure& failure, Timer::Work again) {
  ++counters_.retries;
  std::lock_guard lock(mutex_);
  if (closed_) return;
  const auto now = std::chrono::steady_clock::now();
  if (now - said_ >= kLogRetriesEvery) {
    said_ = now;
    spdlog::warn("waits_for_fastpath code={} reason={}", api::Code_Name(failure.code),
                 InQuotes(failure.message));
  }
  timer_->After(kRetryPause, std::move(again));
}

void Retries::Soon(Timer::Work work) {
  std::lock_guard lock(mutex_);
  if (!closed_) timer_->After({}, std::move(work));
}

void Retries::Close() {
  std::unique_ptr<Timer> timer;
  {
    std::lock_guard lock(mutex_);
    closed_ = true;
    timer = std::move(timer_);
  }
}

}  // namespace fastpath::hybrid
