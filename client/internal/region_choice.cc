#include "client/internal/region_choice.h"

#include <algorithm>

namespace fastpath::client::internal {

RegionChoice::RegionChoice(size_t regions, Micros now)
    : regions_(regions, Region{.last_healthy = now}) {}

void RegionChoice::Note(size_t region, bool healthy, Micros now) {
  Region& noted = regions_[region];
  if (healthy) {
    if (noted.state != State::kUp) noted.up_since = now;
    noted.state = State::kUp;
    noted.last_healthy = now;
    noted.failures = 0;
  } else {
    noted.failures = std::min(noted.failures + 1, kRegionDownAfterChecks);
    if (noted.failures == kRegionDownAfterChecks &&
        now - noted.last_healthy >= kRegionDownAfter_us) {
      noted.state = State::kDown;
    }
  }
  settled_ ? Choose() : ChooseFirst();
}

// A near region answers first, so the choice waits for the verdict on those that are preferred.
void RegionChoice::ChooseFirst() {
  for (size_t i = 0; i < regions_.size(); ++i) {
    if (regions_[i].state == State::kUnknown) return;
    if (regions_[i].state == State::kDown) continue;
    current_ = i;
    break;
  }
  settled_ = true;
}

void RegionChoice::Choose() {
  const bool must_leave = !healthy(current_);
  for (size_t i = 0; i < (must_leave ? regions_.size() : current_); ++i) {
    const Region& region = regions_[i];
    const bool proved = region.last_healthy - region.up_since >= kRegionReturnAfter_us;
    // A region whose last check failed may be going down too.
    if (healthy(i) && region.failures == 0 && (must_leave || proved)) {
      current_ = i;
      return;
    }
  }
}

}  // namespace fastpath::client::internal
