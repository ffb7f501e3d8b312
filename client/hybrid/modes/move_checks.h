// The reasons to refuse a move before anything is paused. Each is a FailedPrecondition with a
// remedy.
//
// Threads: the session's.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/modes/move.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// Whether the file and the record allow the move.
absl::Status CheckMove(const PairConfig& config, const Modes& modes, const Mapping& mapping,
                       const MoveRequest& request);
// Whether items of other entities lack the mapping's attributes, which a mode protects by name.
absl::Status CheckProtection(ModeSession& session, Mapping mapping);
// Whether both stores are ready for Fastpath to lead.
absl::Status CheckReadyToLead(ModeSession& session, const EntityTable& table);
// Whether PostgreSQL's table can stay behind without misleading a reader.
absl::Status CheckNoOtherReaders(ModeSession& session, const EntityTable& table);
// Whether the items have all columns that the file has not left out by name.
absl::Status CheckNoSecretLeft(const EntityTable& table);
// Whether the request names all constraints and uncopied columns that the move gives up.
absl::Status CheckLossesAreNamed(ModeSession& session, const EntityTable& table,
                                 const MoveRequest& request);
// Whether enough reads were compared for the other store to lead.
absl::Status CheckComparedReads(ModeSession& session, const Mapping& mapping, uint64_t demanded);
// Whether Fastpath has taken all rows of the mapping.
absl::Status CheckNoRowAside(ModeSession& session, const Mapping& mapping);

}  // namespace fastpath::hybrid
