// Remembers when PostgreSQL's log reached which position. So the pair knows how old the log is that
// the stream has not brought yet. Commit times alone do not tell: PostgreSQL sends nothing while it
// decodes a large transaction of other tables.
//
// Pure. One owner at a time. Memory: kLimit entries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

class LogTimes {
 public:
  static constexpr size_t kLimit = 1000;

  struct Moment {
    Lsn position = 0;
    int64_t us = 0;  // Since the Unix epoch.
  };

  // `position`: the end of the log at `us`.
  void Note(Lsn position, int64_t us);
  // The first moment whose position is beyond `confirmed`; position 0: there is none.
  Moment FirstAfter(Lsn confirmed);

 private:
  std::deque<Moment> moments_;  // Of rising positions.
};

}  // namespace fastpath::hybrid
