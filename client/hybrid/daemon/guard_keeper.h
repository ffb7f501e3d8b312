// Keeps the triggers that guard the columns of drafts (modes/draft_guards.h) as the file says, also
// after a migration has replaced a table.
//
// Threads: its own. Ownership: all references outlive it.
#pragma once

#include <set>
#include <string>

#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/projector/notices.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class GuardKeeper {
 public:
  // Makes the first try itself, so that a mapping has its guard before a wait returns. `guarded`
  // comes from NoteGuarded.
  GuardKeeper(PostgresOptions postgres, const PairConfig& config, Names guarded, Records& records,
              Notices& notices);

 private:
  // False: it must be tried again.
  bool Keep();
  absl::Status Make(Postgres& postgres, const GuardChange& change);

  PostgresOptions postgres_;
  const PairConfig config_;
  const Names guarded_;
  Records& records_;
  Notices& notices_;
  std::set<std::string> told_;  // The log has said that these mappings lack their guard.
  Worker worker_;
};

}  // namespace fastpath::hybrid
