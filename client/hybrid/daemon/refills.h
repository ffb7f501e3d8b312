// Projects rows again whose items have expired or were deleted, when applications ask for them
// (state/refill_requests.h). Like a copy, it reads them in the snapshot of a temporary slot,
// whose position is exact.
//
// Threads: it has its own. Ownership: all references outlive it.
#pragma once

#include <stop_token>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/state/refill_requests.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class Refills {
 public:
  Refills(const PostgresOptions& postgres, client::Client& client, const std::string& pair,
          Mappings& mappings, Projector& projector, uint32_t generation);

  // Gives the rows of these keys to the projector. Any thread may call it, for a live mapping.
  absl::Status Refill(const BindingPtr& binding, const std::vector<client::Key>& keys,
                      const std::stop_token& stop);

 private:
  void Run(const std::stop_token& stop);
  absl::StatusOr<std::vector<client::Key>> StillMissing(const BindingPtr& binding,
                                                        const std::vector<std::string>& requests);
  absl::Status Serve(const BindingPtr& binding, const std::vector<std::string>& requests);

  PostgresOptions postgres_;
  client::Client& client_;
  Records records_;
  const RefillRequests requests_;
  Mappings& mappings_;
  Projector& projector_;
  const uint32_t generation_;
  Worker worker_;
};

}  // namespace fastpath::hybrid
