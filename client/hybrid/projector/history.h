// Checks that a new stream comes from the history that the pair has followed. A server that is put
// back from a disk snapshot keeps its identifier, timeline and slot, and may soon write past the
// old end of its log. But its slot stands where it stood then, so the stream repeats the log from
// there. In the same history it brings the witness again, and no commit after the witness up to the
// acknowledged position.
//
// Pure. One owner at a time.
#pragma once

#include <cstdint>
#include <optional>

#include "client/hybrid/postgres/position.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class History {
 public:
  // `slot`: where the stream begins.
  History(const PairRecord& record, Lsn slot);

  // Both return false if the history is another one.
  bool OnBegin(const Witness& commit);
  bool OnKeepalive(Lsn end);

  // Until then no position may be saved, acknowledged or served.
  bool proved() const { return proved_; }
  // The latest commit that the pair has received, to be saved with the position.
  const Witness& witness() const { return witness_; }

 private:
  const Lsn confirmed_;
  Witness witness_;
  bool awaited_ = false;  // The stream has still to repeat the witness.
  bool proved_ = false;
};

}  // namespace fastpath::hybrid
