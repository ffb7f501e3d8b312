#include "client/hybrid/daemon/holder.h"

#include "client/hybrid/state/records.h"
#include "client/primitives/random.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kDuration{1500};
constexpr std::chrono::milliseconds kRenewEvery{400};
constexpr std::chrono::milliseconds kCallLimit{1000};

}  // namespace

Holder::Holder(client::Client& client, const std::string& lease, const std::string& who)
    : leases_(client, kPairTable, client::LeaseOptions().Duration(kDuration).Deadline(kCallLimit)),
      lease_(lease),
      who_(who),
      token_(client::NewToken()),
      worker_([this](const std::stop_token& stop) { Run(stop); }) {}

Holder::~Holder() {
  worker_.Stop();
  // If this fails, the lease expires.
  if (held_) static_cast<void>(leases_.Release(grant_).Wait());
}

void Holder::Run(const std::stop_token& stop) {
  for (; !stop.stop_requested(); SleepFor(kRenewEvery, stop)) {
    // With the holder's token this renews the lease.
    const client::Result<client::LeaseAnswer> answer = leases_.Acquire(lease_, who_, token_).Wait();
    if (!answer.ok()) continue;
    std::lock_guard lock(mutex_);
    held_ = answer->held;
    other_ = answer->holder;
    if (answer->held) {
      grant_ = answer->grant;
      if (lost_.stop_requested()) lost_ = std::stop_source();
    } else {
      lost_.request_stop();
    }
    changed_.notify_all();
  }
}

bool Holder::WaitUntilHeld(std::chrono::milliseconds limit, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, stop, limit, [&] { return held_.load(); });
}

std::stop_token Holder::lost() {
  std::lock_guard lock(mutex_);
  return lost_.get_token();
}

std::string Holder::other() {
  std::lock_guard lock(mutex_);
  return other_;
}

}  // namespace fastpath::hybrid
