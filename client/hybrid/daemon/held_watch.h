// Keeps a warning and a metric for as long as PostgreSQL has held drafts of these mappings.
//
// Threads: its own. Ownership: the counters outlive it.
#pragma once

#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class HeldWatch {
 public:
  HeldWatch(const PostgresOptions& postgres, const std::vector<Mapping>& mappings,
            Counters& counters);

 private:
  Worker worker_;
};

}  // namespace fastpath::hybrid
