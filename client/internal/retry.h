// Classifies the answers of servers, and computes the pause before
// the next try. Pure; thread-safe.
#pragma once

#include "client/internal/ports.h"
#include "partition/api.pb.h"

namespace fastpath::client::internal {

enum class Again { kNever, kAtOnce, kLater };

struct ErrorClass {
  Again again = Again::kNever;
  // The try may have taken effect, or still may.
  bool maybe_executed = false;
  // Settles the operation even after a try that may have been executed: the
  // session gives the stored answer, or the same request was never acceptable.
  bool settles = false;
  // The route may be wrong: forget that this node leads the group.
  bool forget_leader = false;
  // At the deadline, report this code instead of DEADLINE, because it says more. Only if no try can
  // have been executed, or if this code itself allows that.
  bool told_at_deadline = false;
};
ErrorClass ClassOf(api::Code code);

// Redirects followed without a pause; then the operation backs off.
inline constexpr int kRedirectLimit = 4;
// INTERNAL answers before an operation is given up.
inline constexpr int kInternalLimit = 3;

// Why an operation waits before the next try: a server is busy, or the route is not known,
// for example during an election.
enum class Cause { kBusy, kRoute };

// Exponential in `attempt` (from 0), uniformly jittered over its upper half.
Micros BackoffMicros(Random& random, Cause cause, int attempt);
// The same for dialling a node again.
Micros RedialMicros(Random& random, int attempt);

}  // namespace fastpath::client::internal
