// `fastpath-pair shape`: lets another mapping serve an entity's reads. The daemon feeds both
// mappings all the time, so the switch needs no pause, and can be undone.
//
// Threads: the session's.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/modes/session.h"

namespace fastpath::hybrid {

// Waits until `shape` is filled, verifies it, and switches. `shape` may be `entity` itself.
absl::Status SwitchShape(ModeSession& session, const Mapping& entity, const Mapping& shape);

}  // namespace fastpath::hybrid
