// The example's application logic: one method for each route. It names entities and attributes;
// the repository chooses the stores.
//
// Threads: any; calls block. Ownership: the arguments outlive this.
#pragma once

#include <string>

#include "client/hybrid/example/call.h"
#include "client/hybrid/example/guards.h"
#include "client/hybrid/reports/reports.h"

namespace fastpath::example {

class Proposals {
 public:
  Proposals(hybrid::Repository& repository, Guards& guards)
      : repository_(repository), guards_(guards), reports_(repository) {}

  Reply List(const Call& call);
  Reply Fetch(const Call& call);
  Reply Snapshots(const Call& call);
  Reply Audit(const Call& call);

  Reply Autosave(const Call& call);
  Reply Ping(const Call& call) { return {}; }  // To try the rate limit.

  // Each of these takes effect once for each `call.trace`.
  Reply Add(const Call& call);
  Reply Rename(const Call& call);
  Reply Publish(const Call& call);
  Reply Delete(const Call& call);
  Reply TakeSnapshot(const Call& call);

 private:
  Reply Committed(const Call& call, const std::string& id,
                  const hybrid::Expected<hybrid::Saved>& saved);

  hybrid::Repository& repository_;
  Guards& guards_;
  hybrid::Reports reports_;
};

}  // namespace fastpath::example
