// Computes the position that may be acknowledged to PostgreSQL: the end of the last transaction
// before which Fastpath has every row. If nothing is unwritten, it is the position of the latest
// keepalive.
//
// PostgreSQL never sends anything before an acknowledged position again. client/hybrid/DESIGN.md
// "Acknowledging" has the reasons for the exact position.
//
//   progress.Begin(committed_us);            // ticket 7
//   progress.Sent(7), progress.Sent(7);      // Two rows are on their way.
//   progress.Commit(end);
//   progress.Written(7), progress.Written(7);
//   progress.confirmed() == end
//
// Pure. One owner at a time. Memory: an entry for each transaction with an unwritten row, plus one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

class Progress {
 public:
  using Ticket = uint64_t;

  // Begins a transaction, whose rows follow. Only one is open at a time. `committed_us`: its commit
  // time, since the Unix epoch.
  Ticket Begin(int64_t committed_us = 0);
  // A write of the transaction has begun. The transaction is confirmed only after all have ended.
  void Sent(Ticket ticket);
  void Written(Ticket ticket);
  // The open transaction is complete. `end`: where the next one can begin.
  void Commit(Lsn end);
  // The server has sent everything that ends before `position`.
  void Keepalive(Lsn position);

  Lsn confirmed() const { return confirmed_; }
  // Everything received has been written.
  bool idle() const { return entries_.empty(); }
  size_t entries() const { return entries_.size(); }
  // The commit time of the oldest transaction with an unwritten row. 0: there is none.
  int64_t waiting_since_us() const { return idle() ? 0 : entries_.front().committed_us; }

 private:
  struct Entry {
    uint64_t unwritten = 0;
    bool open = true;
    Lsn end = 0;  // Confirmed once this and all before it are written.
    int64_t committed_us = 0;
  };

  Entry& At(Ticket ticket);
  void Settle();

  std::deque<Entry> entries_;  // For the tickets first_, first_ + 1, ...
  Ticket first_ = 1;
  Lsn confirmed_ = 0;
};

}  // namespace fastpath::hybrid
