#include "client/hybrid/repository/internal/change_rates.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace fastpath::hybrid::repository {
namespace {

constexpr ChangeRates::Seconds kShortestWindow{1};
constexpr ChangeRates::Seconds kLongestWindow{30};
constexpr double kFewestEarlierChanges = 1.5;  // One or two changes show no rate.
// A key has stopped changing after a silence of this many times its usual gap plus the delay.
constexpr double kSilentGaps = 10;

double Aged(double weight, ChangeRates::Seconds age, ChangeRates::Seconds window) {
  return weight * std::exp(-std::max(age / window, 0.0));
}

}  // namespace

// With a long delay even low rates matter, and they show only in a long window.
ChangeRates::Seconds ChangeRates::Window(Seconds delay) const {
  return std::clamp(kFewestEarlierChanges * delay / stale_share_, kShortestWindow, kLongestWindow);
}

ChangeRates::History& ChangeRates::HistoryOfLocked(const std::string& key, Instant now,
                                                   Seconds delay) {
  if (by_hash_.size() >= kKeysLimit) {
    std::vector<std::pair<double, size_t>> ranks;
    ranks.reserve(by_hash_.size());
    for (const auto& [hash, history] : by_hash_) {
      ranks.emplace_back(Aged(history.earlier + 1, now - history.last, Window(delay)), hash);
    }
    const auto middle = ranks.begin() + kKeysLimit / 2;
    std::nth_element(ranks.begin(), middle, ranks.end());
    for (auto slow = ranks.begin(); slow != middle; ++slow) by_hash_.erase(slow->second);
  }
  return by_hash_[absl::Hash<std::string>()(key)];
}

void ChangeRates::Note(const std::string& key, Instant now, Seconds delay) {
  std::lock_guard lock(mutex_);
  History& history = HistoryOfLocked(key, now, delay);
  if (std::exchange(history.expects_own, false) || now <= history.last) return;
  if (history.last != Instant()) {
    history.earlier = Aged(history.earlier + 1, now - history.last, Window(delay));
  }
  history.last = now;
}

void ChangeRates::ExpectOwn(const std::string& key, Instant now, Seconds delay) {
  std::lock_guard lock(mutex_);
  HistoryOfLocked(key, now, delay).expects_own = true;
}

double ChangeRates::Rate(const std::string& key, Instant now, Seconds delay) const {
  std::unique_lock lock(mutex_);
  const auto found = by_hash_.find(absl::Hash<std::string>()(key));
  if (found == by_hash_.end()) return 0;
  const History history = found->second;
  lock.unlock();
  const Seconds window = Window(delay);
  const Seconds silence = now - history.last;
  const double changes = Aged(history.earlier, silence, window);
  if (changes <= kFewestEarlierChanges) return 0;
  const Seconds gap = window / history.earlier;
  return silence < kSilentGaps * (gap + delay) ? changes / window.count() : 0;
}

size_t ChangeRates::size() const {
  std::lock_guard lock(mutex_);
  return by_hash_.size();
}

}  // namespace fastpath::hybrid::repository
