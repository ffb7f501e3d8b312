// Verifies each mapping once after its rows were copied, and saves the result. Differences appear
// in the log and in the metric `fastpath_pair_mappings_differing`. It repairs nothing: that is for
// a person to decide.
//
// Threads: one of its own. Ownership: all arguments outlive it.
#pragma once

#include <atomic>
#include <set>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/records.h"

namespace fastpath::hybrid {

class AfterCopy {
 public:
  AfterCopy(const PostgresOptions& postgres, client::Client& client, Records& records,
            Mappings& mappings);
  ~AfterCopy();  // Stops a verification under way.

 private:
  void Run();
  absl::Status Verify(const Mapping& mapping);

  std::atomic<bool> stop_{false};
  PostgresOptions postgres_;
  client::Client& client_;
  Records& records_;
  Mappings& mappings_;
  std::set<std::string> done_;  // Verified copies, by MappingRecord::run.
  std::thread thread_;          // The last: it uses the others.
};

}  // namespace fastpath::hybrid
