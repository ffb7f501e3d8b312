// The first phase of apply: parses entries into a chunk, and finds the rows that they need. It
// reads no row and changes no state.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "partition/apply/chunk.h"
#include "partition/state/group_state.h"
#include "raft/types.h"

namespace fastpath::partition {

// Fills `chunk` with the first of `entries`, which continue the applied state. The chunk ends at
// its limits, before a bad entry, and after an entry that changes the catalog, meta or the
// configuration, or orders a digest.
//
// Fails only if the very first entry is bad. DataLoss: it does not parse, or its stamp is out of
// order. Unimplemented: it has an unknown version or field.
absl::Status BuildChunk(const GroupState& state, absl::Span<const raft::Entry> entries,
                        Chunk& chunk);

}  // namespace fastpath::partition
