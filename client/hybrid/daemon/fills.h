// Copies first the keys that fresh reads ask for (client/hybrid/DESIGN.md "Reads during a copy"). A
// *fill* does for one key or partition what the copy and its sweep will do for all.
//
// Threads: it has its own. Ownership: all references outlive it, and `asked` outlives the
// projector's callbacks.
#pragma once

#include <atomic>
#include <memory>
#include <stop_token>
#include <vector>

#include "client/hybrid/daemon/asked_keys.h"
#include "client/hybrid/daemon/fill_snapshots.h"
#include "client/hybrid/projector/fetch_rows.h"

namespace fastpath::hybrid {

class Fills {
 public:
  Fills(const BackfillOptions& options, Mappings& mappings, Projector& projector, Records& records,
        Counters& counters, AskedKeys& asked);

 private:
  using Batch = AskedKeys::Batch;
  struct Writes;

  void Run(const std::stop_token& stop);
  // If it returns ok, the batch's keys end with their writes.
  absl::Status Fill(const Batch& batch, const std::stop_token& stop);
  // Returns the deletions for the items whose rows were not fetched. It may fail single keys.
  absl::StatusOr<std::vector<client::Projection>> FindDeletions(const FillSnapshot::Part& part,
                                                                const Batch& batch,
                                                                FetchedRows& fetched);
  // Returns the notes under the batch's keys whose rows the snapshot lacks. The stream may have
  // skipped their deletions, and the sweep would remove the notes only at its end.
  std::vector<Aside> FindNotesOfAbsentRows(const FillSnapshot& snapshot, const Batch& batch,
                                           const FetchedRows& fetched);
  void Write(const FillSnapshot& snapshot, const Batch& batch, FetchedRows fetched,
             std::vector<client::Projection> deletions, const std::stop_token& stop);

  client::Client& client_;
  Projector& projector_;
  Counters& counters_;
  AskedKeys& asked_;
  FillSnapshots snapshots_;
  Throttle throttle_;
  const std::shared_ptr<std::atomic<size_t>> writing_ = std::make_shared<std::atomic<size_t>>(0);
  Worker worker_;
};

}  // namespace fastpath::hybrid
