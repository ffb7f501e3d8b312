// Gives other daemons time to name their tables again. After an outage, a blocked round or a jump
// of PostgreSQL's clock, their names look old although their files still have them.
//
// Threads: one.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "client/hybrid/sql/copies.h"

namespace fastpath::hybrid {

class MissedNames {
 public:
  // Marks tables and choices as named until they have been missed for long enough. `locked`: the
  // caller has the lock, so no other daemon is held up in a round.
  void Await(SqlCopies& copies, bool locked);

 private:
  using Clock = std::chrono::steady_clock;
  using MissedFor = std::map<std::string, Clock::duration>;  // By table.

  MissedFor tables_;
  MissedFor choices_;
  Clock::time_point locked_at_ = Clock::now();
};

}  // namespace fastpath::hybrid
