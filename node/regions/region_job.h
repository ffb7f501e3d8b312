// The work for one RegionRequest. It may outlast the request, whose repeats then wait for it.
//
// Threads: the shard's executor. Destroying a job ends it after the step that is under way.
#pragma once

#include <memory>
#include <string>

#include "node/regions/sites.h"

namespace fastpath::node {

class RegionJob {
 public:
  virtual ~RegionJob() = default;
  // `done` runs at most once, maybe inline. It must not destroy the job.
  virtual void Start(ReplyDone done) = 0;
  virtual std::string progress() const = 0;       // For people.
  virtual bool may_stop() const { return true; }  // False: it is too late for a cancellation.
  // No request has asked for a long time. True: the job needs more time, to take its steps back.
  virtual bool Undo() { return false; }
};

inline api::Reply RemovalCancelled() {
  return RegionReply(api::INVALID, "another request has cancelled the removal");
}

struct MemberChangeOrder {
  api::RegionRequest request;  // With `add`, `remove`, `cancel_removal` or `update`.
  api::AuditEntry audit;
  uint32_t space = 0;     // The own table's. A newer table of its name is left alone.
  bool deleting = false;  // The removal of the own region precedes the table's deletion.
};

// member_change.cc. `sites` outlives the job.
std::unique_ptr<RegionJob> NewMemberChange(RegionSites* sites, MemberChangeOrder order);
// salvage.cc
std::unique_ptr<RegionJob> NewSalvage(RegionSites* sites, const api::RegionRequest& request);
// verification.cc. The answer comes after so many `pages`, or with 0 after a fixed time.
std::unique_ptr<RegionJob> NewVerification(RegionSites* sites, api::RegionRequest request,
                                           int pages = 0);
uint32_t PercentVerified(const std::string& after);  // Requires an answer's resume point.
// The message of a verification that fails for this reason ends with these words.
inline constexpr char kStillJoining[] = " is still joining";

}  // namespace fastpath::node
