// Remembers how budgets have judged the tries of SDKs' writes on this node. An SDK reports only the
// answer to its last try, and applications take a throttle to mean that nothing was written. So a
// retry may be throttled only if all earlier tries were, and their gateways have sent a receipt for
// that. A gateway that misses the refusal sends its try again, and any leader may then execute it.
//
// A proxy may deliver a try twice. Once one copy has ended as throttled, the other must not run.
//
// Threads: one.
#pragma once

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "partition/api.pb.h"
#include "raft/types.h"

namespace fastpath::node {

using raft::Micros;

// Whether the request is a write with the session of an SDK's call.
bool IsSdkWrite(const api::Request& request);

class SdkTries {
 public:
  enum class Past {
    kClear,    // No earlier try can take effect, as far as this node knows.
    kInDoubt,  // An earlier try was admitted here, or its fate is not known.
    kEnded,    // A copy of this very try has ended as throttled.
  };
  Past PastOf(const api::Request& request, Micros now) const;
  // Requires kClear. Returns the receipt that the gateway owes; 0 if it is no SDK's write.
  uint64_t NoteThrottled(const api::Request& request, Micros now);
  void NoteAdmitted(const api::Request& request);
  void TakeReceipt(uint64_t receipt);
  // Undoes NoteThrottled: the try got another answer, such as a redirect, and may come again.
  void Withdraw(uint64_t receipt);

 private:
  struct Tries {
    Micros throttled_at = 0;  // The last of them.
    uint32_t nonce = 0;       // A part of the first attempt's.
    uint16_t throttled = 0;   // So many, from the first on. It is 0 once a try was admitted.
    bool ended = false;  // None was admitted, and all have receipts. Only the last can lack one.

    bool HaveEnded(const api::Caller& caller, Micros now) const;
  };
  const Tries* Find(uint64_t hash) const;
  void Note(uint64_t hash, Tries tries);

  using Generation = absl::flat_hash_map<uint64_t, Tries>;  // By the hash of the session.
  Generation newer_;
  Generation older_;
};

}  // namespace fastpath::node
