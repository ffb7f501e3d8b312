// The decisions of Mappings about a TRUNCATE.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// The copy has these commits. Their rows could only leave items that it does not know of.
inline bool LeftToCopy(const MappingRecord& record, Lsn at) {
  return at < record.shape_at && (!record.whole || record.state == MappingRecord::State::kLive);
}

enum class TruncateStep : uint8_t {
  kNone,  // A copy covers it.
  kSweep,
  kCopy,  // The items of a query lack the values from the table, or are gone with it.
};

inline TruncateStep StepAtTruncate(const MappingRecord& record, bool fits, bool query, Lsn at) {
  if (!fits || LeftToCopy(record, at)) return TruncateStep::kNone;
  return query ? TruncateStep::kCopy : TruncateStep::kSweep;
}

inline MappingRecord WithSweep(MappingRecord record, const Position& position) {
  record.sweep = std::max(record.sweep, {position});
  record.whole = false;
  return record;
}

}  // namespace fastpath::hybrid
