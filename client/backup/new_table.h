// Fills a new table in bulk, for a restore or an import. Clients can neither read nor write it
// until it is opened. Every step can be repeated, so an interrupted job is simply run again.
//
// Threads: the job's. Ownership: the cluster outlives it.
#pragma once

#include <deque>
#include <map>

#include "client/backup/cluster.h"

namespace fastpath::client::backup {

// AlreadyExists: the name is taken, and not by an earlier try with the same `restoring`.
absl::Status CheckNameIsFree(const api::Map& map, const api::Table& wanted);

class NewTable {
 public:
  // `wanted` is a table as a backup describes it, with a `restoring` that identifies its contents.
  NewTable(Cluster& cluster, api::Table wanted, uint64_t bytes_per_second);

  absl::Status Create(const api::Map& map);
  const api::Table& table() const { return table_; }  // As created.
  // Takes the rows' contents. InvalidArgument: one of them does not fit the table; none is added.
  absl::Status Add(api::BackupRows& rows);
  // Waits until all rows are durable, and makes the remaining settings.
  absl::Status Finish();
  absl::Status Open();
  void Discard();  // Deletes the table, if the cluster answers and it is not open.

 private:
  struct Batch {
    uint32_t group = 0;
    api::BackupRequest::Load load;
    size_t bytes = 0;
  };

  absl::Status CheckIsOurs();
  absl::Status Change(api::UpdateTableRequest change);
  absl::Status MakeSpaces();
  absl::Status Send(Batch& batch);
  absl::Status SendAll();
  absl::Status WaitUntil(size_t in_flight);

  Cluster& cluster_;
  const api::Table wanted_;
  api::Table table_;
  Throttle throttle_;
  std::map<uint32_t, Batch> batches_;  // By the last bucket of their group.
  size_t batched_bytes_ = 0;
  std::deque<Cluster::Pending> sent_;
};

}  // namespace fastpath::client::backup
