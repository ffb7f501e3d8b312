// Decides from the members' digests which replicas are in doubt (DESIGN.md "Verdicts").
//
// Thread-safe: no state.
#pragma once

#include <optional>
#include <vector>

#include "node/peers/peer.pb.h"
#include "raft/types.h"

namespace fastpath::node {

// One member's part in a check.
struct Finding {
  raft::Member member;
  bool voter = false;
  bool old_program = false;
  std::optional<peer::ReadDigestResult> result;  // Nothing: it has not answered.

  bool has_digest() const { return result && result->has_digest(); }
};

struct CheckPoint {
  raft::Index index = 0;
  uint64_t log_time = 0;
  raft::ReplicaId source = 0;  // An operator has declared this replica right. 0: none.
};

// `findings` has every member. Those without a digest keep the doubt that `previous` has.
peer::Verdict Judge(const peer::Verdict& previous, CheckPoint point,
                    const std::vector<Finding>& findings);

}  // namespace fastpath::node
