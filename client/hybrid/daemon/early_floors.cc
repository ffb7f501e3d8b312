#include "client/hybrid/daemon/early_floors.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>

#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kAfterFailedFloor{1};

}  // namespace

EarlyFloors::EarlyFloors(Records& records, Projector& projector, Counters& counters)
    : records_(records),
      projector_(projector),
      counters_(counters),
      worker_([this](const std::stop_token& stop) { Run(stop); }) {}

bool EarlyFloors::Ask(const OpenCopyPtr& copy) {
  const std::string& name = copy->mapping().name;
  std::lock_guard lock(mutex_);
  if (raised_[name] == copy->number) return true;
  const auto same = [&](const OpenCopyPtr& each) { return each->mapping().name == name; };
  if (std::ranges::none_of(open_, same)) open_.push_back(copy);
  asked_.notify_one();
  return false;
}

void EarlyFloors::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (WaitForWork(asked_, lock, stop, [this] { return !open_.empty(); })) {
    const OpenCopyPtr copy = open_.front();
    const std::string& name = copy->mapping().name;
    lock.unlock();
    const absl::Status status = RaiseSeededFloor(
        records_, projector_, {copy->binding, copy->since, copy->prefixes}, counters_, stop);
    if (!status.ok() && SleepFor(kAfterFailedFloor, stop) && !absl::IsAborted(status))
      spdlog::warn("fills_wait mapping={} reason=\"{}\"", name, Words(status));
    lock.lock();
    if (status.ok()) raised_[name] = copy->number;
    open_.pop_front();
  }
}

}  // namespace fastpath::hybrid
