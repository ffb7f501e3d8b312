// Decides from the mappings' watches (catalogue_watch.h) whether the last look at the catalogue is
// still good for a request or a barrier.
#include <algorithm>
#include <utility>

#include "client/hybrid/daemon/wait_room.h"

namespace fastpath::hybrid {

// A statement that is under way may have the old watch, so its requests need another look.
void WaitRoom::SetWatch(const std::string& mapping, CatalogueWatch watch) {
  std::lock_guard lock(mutex_);
  Watching& known = watching_[mapping];
  if (known.watch != nullptr && *known.watch == watch) return;
  known = {std::make_shared<const CatalogueWatch>(std::move(watch)), "", Clock::now()};
}

CatalogueWatchPtr WaitRoom::FindWatch(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  const auto found = watching_.find(mapping);
  return found == watching_.end() ? nullptr : found->second.watch;
}

void WaitRoom::Watched(const std::string& mapping, std::string versions, Clock::time_point begun) {
  std::lock_guard lock(mutex_);
  const auto found = watching_.find(mapping);
  if (found == watching_.end()) return;
  Watching& known = found->second;
  known.ran = std::max(known.ran, begun);
  if (known.versions == versions) return;
  known.versions = std::move(versions);
  known.changed = Clock::now();
  look_wanted_.notify_one();
}

// A look after the question is always enough, so further changes cannot starve it.
bool WaitRoom::MayMissChangeLocked(std::span<const std::string> mappings,
                                   Clock::time_point asked) const {
  return looked_ < asked && std::ranges::any_of(mappings, [&](const std::string& mapping) {
           const auto found = watching_.find(mapping);
           return found != watching_.end() && looked_ < found->second.changed;
         });
}

std::span<const std::string> WaitRoom::MappingsOfLocked(const Waiter& waiter) const {
  if (waiter.mapping.empty()) return mappings_;
  return {&waiter.mapping, 1};
}

std::set<std::string> WaitRoom::UnwatchedLocked(const Waiter& waiter, Clock::time_point now) const {
  std::set<std::string> unwatched;
  if (looked_ >= waiter.came || LacksLookLocked(waiter, now)) return unwatched;
  for (const std::string& mapping : MappingsOfLocked(waiter)) {
    const auto found = watching_.find(mapping);
    if (found != watching_.end() && found->second.ran < waiter.came) unwatched.insert(mapping);
  }
  return unwatched;
}

std::set<std::string> WaitRoom::AwaitUnwatched(const std::stop_token& stop) {
  std::set<std::string> all;
  std::unique_lock lock(mutex_);
  watch_wanted_.wait(lock, stop, [&] {
    const auto now = Clock::now();
    for (const auto& [position, waiter] : waiting_) {
      if (all.size() < watching_.size()) all.merge(UnwatchedLocked(waiter, now));
    }
    return !all.empty();
  });
  return all;
}

}  // namespace fastpath::hybrid
