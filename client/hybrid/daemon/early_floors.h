// Raises the floor of a seeded mapping ahead of its sweep, so that fills.h may report rows absent.
// That takes a scan of the table, so it happens only if a reader asks for such a row.
//
// Threads: any; it has its own. Ownership: all references outlive it.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>

#include "client/hybrid/daemon/open_copy.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class EarlyFloors {
 public:
  EarlyFloors(Records& records, Projector& projector, Counters& counters);

  // True: Fastpath refuses rows from before the copy. Otherwise the work for that begins or goes
  // on. Requires ShutOutOlderRows.
  bool Ask(const OpenCopyPtr& copy);

 private:
  void Run(const std::stop_token& stop);

  Records& records_;
  Projector& projector_;
  Counters& counters_;

  std::mutex mutex_;
  std::condition_variable_any asked_;
  std::deque<OpenCopyPtr> open_;            // At most one of each mapping. The first is under way.
  std::map<std::string, uint64_t> raised_;  // The copy's number, by mapping.
  Worker worker_;
};

}  // namespace fastpath::hybrid
