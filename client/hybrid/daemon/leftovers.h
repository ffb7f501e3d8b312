// Copies the rows again that an index has refused under older nodes. It does so once for each
// mapping and stream.
//
// Threads: it has its own. Ownership: all arguments outlive it.
#pragma once

#include <set>
#include <stop_token>
#include <string>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class Leftovers {
 public:
  Leftovers(Mappings& mappings, Records& records);

 private:
  void Run(const std::stop_token& stop);
  absl::Status Round(const std::stop_token& stop);

  Mappings& mappings_;
  Records& records_;
  std::set<std::string> done_;
  Worker worker_;
};

}  // namespace fastpath::hybrid
