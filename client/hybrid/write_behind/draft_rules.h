// The decisions that keep a deleted row's drafts from the next row of its key
// (client/hybrid/DESIGN.md "Held drafts").
//
// Pure.
#pragma once

#include <cstdint>

#include "client/hybrid/projector/open_deletions.h"
#include "client/hybrid/wait/request.h"

namespace fastpath::hybrid {

// Whether an item may still have the drafts of a deleted row, although it has refused the deletion
// as stale. The stream sends the next row only once they are gone, but a copy does not wait.
// `copied` is the position of the latest snapshot.
inline bool IsStillTainted(const Deletion& deletion, bool has_newer_row, Lsn copied) {
  return !has_newer_row || (deletion.kind != Deletion::Kind::kSwept && copied > deletion.commit);
}

enum class DraftFate : uint8_t { kStays, kEnds, kHeld };

// For the pending drafts of a key whose row was deleted.
inline DraftFate FateOfDrafts(bool tainted, bool saved_before_cut, bool row_is_back) {
  if (row_is_back) return tainted ? DraftFate::kHeld : DraftFate::kStays;
  return saved_before_cut ? DraftFate::kEnds : DraftFate::kStays;
}

// The version of a row that this transaction wrote was committed by this position.
struct RowSighting {
  uint32_t transaction = 0;  // 0: it is unknown.
  Lsn position = 0;          // 0: it needs no stream, since it is old or from write-behind.

  RowSighting After(const RowSighting& earlier) const {
    return transaction != 0 && transaction == earlier.transaction ? earlier : *this;
  }
  bool TakesDrafts(Lsn stream, bool open_deletion) const {
    return Covers(stream, position) && !open_deletion;
  }
};

}  // namespace fastpath::hybrid
