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
      thread_([this] { Run(); }) {}

Holder::~Holder() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  changed_.notify_all();
  thread_.join();
  // If this fails, the lease expires.
  if (held_) static_cast<void>(leases_.Release(grant_).Wait());
}

void Holder::Run() {
  std::unique_lock lock(mutex_);
  while (!stop_) {
    lock.unlock();
    // With the holder's token this renews the lease.
    const client::Result<client::LeaseAnswer> answer = leases_.Acquire(lease_, who_, token_).Wait();
    lock.lock();
    if (answer.ok()) {
      held_ = answer->held;
      other_ = answer->holder;
      if (answer->held) grant_ = answer->grant;
      changed_.notify_all();
    }
    changed_.wait_for(lock, kRenewEvery, [&] { return stop_; });
  }
}

bool Holder::WaitUntilHeld(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, limit, [&] { return held_.load(); });
}

std::string Holder::other() {
  std::lock_guard lock(mutex_);
  return other_;
}

}  // namespace fastpath::hybrid
