// The node's counters: plain numbers, increased where things happen and
// rendered by io/admin.cc. Threads: the node's executor.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "partition/api.pb.h"
#include "partition/requests/op.h"
#include "raft/types.h"

namespace fastpath::node {

// Latencies by powers of two from 32 us; the last bucket has no bound.
class LatencyHistogram {
 public:
  static constexpr size_t kBuckets = 20;
  static constexpr int64_t kFirst_us = 32;
  void Observe(int64_t micros);
  static int64_t bound_us(size_t bucket) { return kFirst_us << bucket; }
  const std::array<uint64_t, kBuckets>& counts() const { return counts_; }
  uint64_t sum_us() const { return sum_us_; }
  uint64_t total() const { return total_; }

 private:
  std::array<uint64_t, kBuckets> counts_{};
  uint64_t sum_us_ = 0;
  uint64_t total_ = 0;
};

using requests::kOps;
using requests::Op;
using requests::OpName;
using requests::Workload;
using requests::WorkloadOf;

struct Metrics {
  uint64_t Answered(Workload workload) const;  // The number of such requests so far.

  // By op, then by code.
  static constexpr size_t kCodes = api::Code_ARRAYSIZE;
  std::array<std::array<uint64_t, kCodes>, kOps> requests{};
  std::array<uint64_t, kOps> throttled{};  // By op. They are not among `requests`.
  std::array<LatencyHistogram, kOps> latency;
  uint64_t client_bytes_in = 0;
  uint64_t client_bytes_out = 0;
  uint64_t connections_accepted = 0;
  uint64_t connections_refused = 0;
  uint64_t malformed_frames = 0;
  uint64_t overloaded = 0;
  uint64_t limit_refusals = 0;  // Writes for which a led group could remember no answer or token.
  std::string limit_refusal;    // The last one's message.

  uint64_t entries_applied = 0;
  uint64_t apply_batches = 0;
  uint64_t elections_won = 0;
  uint64_t read_index_reads = 0;
  // Pages of queries, scans and exports. Shared, since a read's callback may outlive the node.
  std::shared_ptr<uint64_t> pages_under_way = std::make_shared<uint64_t>(0);
  uint64_t fell_asleep = 0;                  // Replicas whose group went quiet.
  uint64_t transactions_adopted = 0;         // Taken over from an earlier leader.
  uint64_t transactions_settled = 0;         // Resolved here because a request found their lock.
  uint64_t transactions_gave_way = 0;        // To an older request. Their clients try them again.
  uint64_t transactions_committed_last = 0;  // Their items in this node's group took no lock.
  LatencyHistogram item_waits;               // For items that transactions held.
  uint64_t item_waits_missed = 0;            // The time was over, or the queue was full.
  uint64_t snapshots_installed = 0;
  uint64_t snapshot_bytes_in = 0;
  uint64_t snapshot_bytes_out = 0;
  uint64_t engine_flushes = 0;
  uint64_t checks = 0;  // Counts those of the groups led here.
  uint64_t replicas_repaired = 0;

  // Counted by meta's leader.
  uint64_t moves_under_way = 0;
  uint64_t moves_finished = 0;
  uint64_t moves_cancelled = 0;
  uint64_t splits_finished = 0;
  struct Splits {
    uint64_t pending = 0;
    uint64_t postponed_s = 0;
    std::array<uint64_t, api::SplitsStatus::Unsplit::Cause_ARRAYSIZE> unsplit{};  // By cause.
  };
  Splits splits;  // As of the last second.

  uint64_t purged_items = 0;
  uint64_t purge_commands = 0;
  uint64_t purge_pages = 0;    // Of the TTL index, read,
  uint64_t purge_rows = 0;     // and the rows in them.
  uint64_t retimed_items = 0;  // Given the expiry of a new TTL attribute.
  uint64_t retime_commands = 0;
  uint64_t index_filled_items = 0;
  uint64_t purge_backlog_s = 0;  // How long the oldest expired item of a led group waits.

  // The outboxes, as of the last second: the bytes of all replicas here, the rest of led groups.
  uint64_t index_outbox_bytes = 0;
  uint64_t index_outbox_changes = 0;
  uint64_t index_outbox_oldest_s = 0;
  uint64_t index_delivered = 0;

  uint64_t stream_bytes = 0;  // Of all replicas here, as of the last second.
  uint64_t owed_bytes = 0;
  uint64_t stream_trims = 0;
  uint64_t stream_early_trims = 0;  // Those for lack of room.

  std::array<uint64_t, api::NotFresh::Reason_ARRAYSIZE> barriers_failed{};  // By reason.

  uint64_t region_differences = 0;
  uint64_t tombstones_dropped = 0;

  uint64_t repeated_ids = 0;  // First attempts with the invocation id and body of an earlier one.
  // These three are as of the last second.
  api::TlsStatus tls;
  std::vector<std::string> archive_warnings;
  std::map<uint32_t, std::string> archive_troubles;  // By journal. See peer.ArchiveTrouble.

  uint64_t vector_cache_bytes = 0;
  uint64_t vector_loads = 0;
  uint64_t uncached_searches = 0;  // Their partitions did not fit the cache.
};

}  // namespace fastpath::node
