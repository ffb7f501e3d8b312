// The decisions of Mappings about a TRUNCATE. It names no keys, so until a sweep has visited all
// items, any new row may find the drafts of a truncated one.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "client/hybrid/projector/open_deletions.h"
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

// For OpenDeletions::SetTruncatedUntil. `before` is the last result, kUntilSwept after a TRUNCATE,
// and 0 in a new stream. A copy may have written the rows up to `log_end` ahead of the stream.
// The record must get each new result, since no later stream repeats an acknowledged TRUNCATE.
inline Lsn TruncatedUntil(Lsn before, const MappingRecord& record, uint32_t generation,
                          bool awaits_copy, Lsn log_end) {
  if (before == 0) before = record.TruncatedUntilIn(generation);
  const bool live = record.state == MappingRecord::State::kLive;
  // The sweep of a copy has the ordinal 0.
  if (record.sweep && (live || record.sweep->ordinal != 0)) return kUntilSwept;
  return before == kUntilSwept && live && !awaits_copy ? log_end : before;
}

}  // namespace fastpath::hybrid
