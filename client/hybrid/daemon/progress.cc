#include "client/hybrid/daemon/progress.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

namespace fastpath::hybrid {
namespace {

// A wrong position loses rows for good, so a broken invariant ends the process.
void Check(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "broken invariant of hybrid::Progress: %s\n", what);
  std::abort();
}

}  // namespace

Progress::Ticket Progress::Begin(int64_t committed_us) {
  Check(entries_.empty() || !entries_.back().open, "a transaction begins inside another");
  entries_.emplace_back().committed_us = committed_us;
  return first_ + entries_.size() - 1;
}

Progress::Entry& Progress::At(Ticket ticket) {
  Check(ticket >= first_ && ticket - first_ < entries_.size(), "a ticket that is not out");
  return entries_[ticket - first_];
}

void Progress::Sent(Ticket ticket) { ++At(ticket).unwritten; }

void Progress::Written(Ticket ticket) {
  Entry& entry = At(ticket);
  Check(entry.unwritten > 0, "more rows written than sent");
  --entry.unwritten;
  Settle();
}

void Progress::Commit(Lsn end) {
  Check(!entries_.empty() && entries_.back().open, "a commit without a transaction");
  Entry& entry = entries_.back();
  entry.open = false;
  entry.end = end;
  // A transaction without unwritten rows needs no entry: the one before it takes its end.
  if (entry.unwritten == 0 && entries_.size() > 1) {
    entries_.pop_back();
    entries_.back().end = std::max(entries_.back().end, end);
  }
  Settle();
}

void Progress::Keepalive(Lsn position) {
  if (entries_.empty()) {
    confirmed_ = std::max(confirmed_, position);
  } else if (!entries_.back().open) {
    entries_.back().end = std::max(entries_.back().end, position);
  }
}

void Progress::Settle() {
  while (!entries_.empty() && !entries_.front().open && entries_.front().unwritten == 0) {
    confirmed_ = std::max(confirmed_, entries_.front().end);
    entries_.pop_front();
    ++first_;
  }
}

}  // namespace fastpath::hybrid
