#include "node/replica/stream_waits.h"

#include <utility>
#include <vector>

namespace fastpath::node {

StreamWaits::~StreamWaits() {
  for (const auto& [space, waits] : streams_) {
    for (const auto& [id, wait] : waits.by_id) executor_->Cancel(wait.timer);
  }
}

void StreamWaits::Add(storage::SpaceId space, uint64_t last, Micros until, Task wake) {
  OfStream& waits = streams_[space];
  if (waits.by_id.empty()) waits.last = last;
  const uint64_t id = ++last_id_;
  waits.by_id[id] = {executor_->At(until, [this, space, id] { TimeOut(space, id); }),
                     std::move(wake)};
  ++size_;
}

void StreamWaits::Applied(const partition::Tallies& tallies) {
  std::vector<OfStream> woken;  // Taken out first: a wake may add another wait.
  for (auto it = streams_.begin(); it != streams_.end();) {
    if (partition::TallyOf(tallies, it->first).last() == it->second.last) {
      ++it;
      continue;
    }
    woken.push_back(std::move(it->second));
    it = streams_.erase(it);
  }
  for (OfStream& waits : woken) Wake(std::move(waits));
}

void StreamWaits::WakeAll() {
  for (auto& [space, waits] : std::exchange(streams_, {})) Wake(std::move(waits));
}

void StreamWaits::Wake(OfStream waits) {
  size_ -= waits.by_id.size();
  for (auto& [id, wait] : waits.by_id) {
    executor_->Cancel(wait.timer);
    std::move(wait.wake)();
  }
}

void StreamWaits::TimeOut(storage::SpaceId space, uint64_t id) {
  auto& by_id = streams_.at(space).by_id;
  Task wake = std::move(by_id.at(id).wake);
  by_id.erase(id);
  --size_;
  if (by_id.empty()) streams_.erase(space);
  std::move(wake)();
}

}  // namespace fastpath::node
