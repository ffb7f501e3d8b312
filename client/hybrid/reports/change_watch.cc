#include "client/hybrid/reports/change_watch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "client/hybrid/wait/http.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kAnswerAge{50};
constexpr std::chrono::milliseconds kAskLimit{200};
constexpr std::chrono::seconds kPauseAfterFailure{1};

}  // namespace

ChangeWatch::ChangeWatch(std::vector<std::string> daemons) : daemons_(std::move(daemons)) {
  std::erase(daemons_, "");
}

ChangeWatch::~ChangeWatch() {
  if (process_.inherited()) client::internal::Abandon(daemons_, answered_, latest_);
}

std::shared_ptr<const LastCommits> ChangeWatch::Latest(Instant deadline) {
  if (process_.inherited()) return nullptr;
  const Instant now = SteadyNow();
  // A daemon that hangs must leave time for the report itself.
  const Instant until = now + std::min<Instant::duration>(kAskLimit, (deadline - now) / 2);
  std::unique_lock lock(mutex_);
  if (!answered_.wait_until(lock, until, [&] { return !asking_; })) return nullptr;
  if (now < ask_at_) return latest_;
  asking_ = true;
  lock.unlock();
  std::shared_ptr<const LastCommits> answer = Ask(until);
  lock.lock();
  asking_ = false;
  latest_ = std::move(answer);
  ask_at_ = now + (latest_ == nullptr ? kPauseAfterFailure : kAnswerAge);
  answered_.notify_all();
  return latest_;
}

std::shared_ptr<const LastCommits> ChangeWatch::Ask(Instant until) {
  for (size_t asked = 0; asked < daemons_.size() && SteadyNow() < until; ++asked) {
    const absl::StatusOr<HttpAnswer> answer = HttpGet(daemons_.front(), "/changes", until);
    std::optional<LastCommits> changes;
    if (answer.ok() && answer->status == 200) changes = LastCommits::Parse(answer->body);
    if (changes) return std::make_shared<LastCommits>(*std::move(changes));
    std::rotate(daemons_.begin(), daemons_.begin() + 1, daemons_.end());
  }
  return nullptr;
}

}  // namespace fastpath::hybrid
