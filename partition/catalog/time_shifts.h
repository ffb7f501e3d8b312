// A group's repairs of log time (partition/DESIGN.md "Repairing log time"). After a repair, log
// time is a fixed number of seconds ahead of real time: the shift. They are stored in the
// descriptor row:
//
//   shifts := (varint(serial) varint(seconds) varint(lift_us) varint(at))*    oldest first
//
// Value type, thread-safe like other values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "partition/api.pb.h"
#include "partition/rows/value_header.h"

namespace fastpath::partition {

class TimeShifts {
 public:
  static constexpr size_t kKept = 16;  // Part of command version 15.

  // The last repair. All its fields are 0 if there was none.
  const api::TimeShift& last() const {
    return kept_.empty() ? api::TimeShift::default_instance() : kept_.back();
  }
  uint64_t seconds() const { return kept_.empty() ? 0 : kept_.back().seconds(); }
  // The shift that counted for the command with this stamp.
  uint64_t SecondsAt(Stamp stamp) const;
  // The real time of the command with this stamp, as far as the group knew it. At least 1.
  uint64_t RealTime(Stamp stamp) const;
  // The last repair has moved log time forward to this stamp.
  Stamp floor() const { return kept_.empty() ? 0 : kept_.back().at() + kept_.back().lift_us(); }
  // The stamp of `age_us` before `now`. The time that repairs have skipped does not count.
  Stamp Before(Stamp now, uint64_t age_us) const;

  void Add(const api::TimeShift& shift);

  void AppendTo(std::string& row) const;
  bool Restore(std::string_view row);  // False: it is malformed.

 private:
  std::vector<api::TimeShift> kept_;
};

}  // namespace fastpath::partition
