// `fastpath-pair read-only`: stops and resumes the writes to both stores. After an error or a kill,
// either function can be called.
//
// Threads: the session's.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/modes/session.h"

namespace fastpath::hybrid {

// Returns once both stores are at rest. Tables named `fastpath_...` and those of `except` stay
// writable.
absl::Status StartReadOnly(ModeSession& session, const std::vector<std::string>& except);
// Tables that were read-only before the start stay so.
absl::Status EndReadOnly(ModeSession& session);

}  // namespace fastpath::hybrid
