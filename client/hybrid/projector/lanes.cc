#include "client/hybrid/projector/lanes.h"

#include <utility>

namespace fastpath::hybrid {

bool Lanes::Add(Unit unit, std::vector<std::string> keys) {
  Waiting waiting{std::move(keys)};
  for (const std::string& key : waiting.keys) {
    std::list<Unit>& lane = lanes_[key];
    if (!lane.empty()) ++waiting.behind;
    lane.push_back(unit);
  }
  const bool now = waiting.behind == 0;
  waiting_.emplace(unit, std::move(waiting));
  return now;
}

std::optional<Lanes::Unit> Lanes::Last(const std::string& key) const {
  const auto lane = lanes_.find(key);
  if (lane == lanes_.end()) return std::nullopt;
  return lane->second.back();
}

std::vector<Lanes::Unit> Lanes::End(Unit unit) {
  const auto ended = waiting_.find(unit);
  const std::vector<std::string> keys = std::move(ended->second.keys);
  waiting_.erase(ended);
  std::vector<Unit> now;
  for (const std::string& key : keys) {
    const auto lane = lanes_.find(key);
    lane->second.pop_front();
    if (lane->second.empty()) {
      lanes_.erase(lane);
    } else if (--waiting_.find(lane->second.front())->second.behind == 0) {
      now.push_back(lane->second.front());
    }
  }
  return now;
}

}  // namespace fastpath::hybrid
