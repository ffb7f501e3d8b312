// Removes the triggers on drafts' columns that the file no longer needs (modes/draft_guards.h),
// also after a migration has renamed a table. survey.h makes those that it needs.
//
// Threads: its own. Ownership: the notices outlive it.
#pragma once

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/notices.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class GuardKeeper {
 public:
  // Makes the first try itself, so that SQL can write a former draft's column when a wait returns.
  GuardKeeper(PostgresOptions postgres, const PairConfig& config, Notices& notices);

 private:
  // False: it must be tried again.
  bool Keep();

  PostgresOptions postgres_;
  const PairConfig config_;
  Notices& notices_;
  Worker worker_;
};

}  // namespace fastpath::hybrid
