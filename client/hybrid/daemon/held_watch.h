// Keeps a warning and a metric for as long as PostgreSQL has ended drafts that need a decision.
//
// Threads: its own. Ownership: the references outlive it.
#pragma once

#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/owed_metrics.h"

namespace fastpath::hybrid {

class HeldWatch {
 public:
  HeldWatch(const PostgresOptions& postgres, const std::vector<Mapping>& mappings,
            OwedMetrics& owed, Counters& counters);

 private:
  Worker worker_;
};

}  // namespace fastpath::hybrid
