#include "partition/catalog/time_shifts.h"

#include <algorithm>

#include "raft/codec.h"

namespace fastpath::partition {

uint64_t TimeShifts::SecondsAt(Stamp stamp) const {
  for (auto shift = kept_.rbegin(); shift != kept_.rend(); ++shift) {
    if (shift->at() < stamp) return shift->seconds();
  }
  return 0;
}

uint64_t TimeShifts::RealTime(Stamp stamp) const {
  const uint64_t shift_us = SecondsAt(stamp) * kMicrosPerSecond;
  return stamp > shift_us ? stamp - shift_us : 1;
}

Stamp TimeShifts::Before(Stamp now, uint64_t age_us) const {
  Stamp then = now - std::min(now, age_us);
  for (auto shift = kept_.rbegin(); shift != kept_.rend(); ++shift) {
    if (then < shift->at() + shift->lift_us()) then -= std::min(then, shift->lift_us());
  }
  return then;
}

void TimeShifts::Add(const api::TimeShift& shift) {
  if (kept_.size() == kKept) kept_.erase(kept_.begin());
  kept_.push_back(shift);
}

void TimeShifts::AppendTo(std::string& row) const {
  for (const api::TimeShift& shift : kept_) {
    raft::PutVarint(row, shift.serial());
    raft::PutVarint(row, shift.seconds());
    raft::PutVarint(row, shift.lift_us());
    raft::PutVarint(row, shift.at());
  }
}

bool TimeShifts::Restore(std::string_view row) {
  kept_.clear();
  while (!row.empty()) {
    uint64_t serial = 0, seconds = 0, lift_us = 0, at = 0;
    if (!raft::TakeVarint(row, serial) || !raft::TakeVarint(row, seconds) ||
        !raft::TakeVarint(row, lift_us) || !raft::TakeVarint(row, at) || kept_.size() == kKept) {
      return false;
    }
    api::TimeShift& shift = kept_.emplace_back();
    shift.set_serial(serial);
    shift.set_seconds(seconds);
    shift.set_lift_us(lift_us);
    shift.set_at(at);
  }
  return true;
}

}  // namespace fastpath::partition
