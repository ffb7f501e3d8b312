// The counters of a running daemon, for its metrics.
//
// Threads: any.
#pragma once

#include <atomic>
#include <cstdint>

#include "client/hybrid/projector/lags.h"
#include "client/hybrid/projector/notices.h"
#include "client/hybrid/wait/last_commits.h"

namespace fastpath::hybrid {

struct Counters {
  using Count = std::atomic<uint64_t>;
  CommitNotes changes;
  Notices notices;
  Lags lags;
  Count rows{0};          // Row changes that Fastpath has.
  Count stale{0};         // Row changes that Fastpath had already, or a newer one.
  Count copied{0};        // Rows of backfills.
  Count fetched{0};       // Keys and partitions that were read from PostgreSQL for a reader.
  Count removed{0};       // Items looked at by sweeps.
  Count reread{0};        // Rows read again for values that the stream left out.
  Count set_aside{0};     // Rows that Fastpath did not take.
  Count held{0};          // Rows set aside now.
  Count retries{0};       // Writes that Fastpath did not answer in time.
  Count transactions{0};  // That the stream brought.
  Count connections{0};   // Streams begun.
  Count received{0};      // How far the stream has come in PostgreSQL's log.
  Count confirmed{0};     // The acknowledged position.
  // The commit time of the oldest transaction that Fastpath does not have completely. 0: none.
  std::atomic<int64_t> waiting_since_us{0};
  // The same for the latest transaction that the stream brought. 0: the stream is quiet since.
  std::atomic<int64_t> reading_since_us{0};
  // Since the last bulletin: transactions whose first row has reached Fastpath, and the sum of the
  // times that this took from their commits.
  Count delays{0};
  Count delays_us{0};
  Count in_flight{0};  // Row changes on their way to Fastpath.
  Count generation{0};
  Count server{0};        // As Bulletin::server.
  Count wal_retained{0};  // Bytes of log that PostgreSQL keeps for the slot.
  Count wal_left{0};      // How many more it may keep. 0: no limit is known.
  // At `unread_since_us` the log already reached `unread`. Ignore both once `received` is that far.
  Count unread{0};
  std::atomic<int64_t> unread_since_us{0};
  // Streams have kept breaking since `stuck_since_us`, and none has received more than `stuck_at`.
  std::atomic<uint64_t> stuck_at{0};
  std::atomic<int64_t> stuck_since_us{0};
  std::atomic<int64_t> broken_us{0};  // The latest break.
  Count wal_behind{0};                // Bytes of log after the acknowledged position.
  Count wal_status{0};           // The slot's state: 0 reserved, 1 extended, 2 unreserved, 3 lost.
  Count mappings_filling{0};     // Their rows are being copied.
  Count mappings_repairing{0};   // Those of them whose items may be wrong meanwhile.
  Count mappings_partial{0};     // Those of them whose tables may lack rows meanwhile.
  Count mappings_not_atomic{0};  // They have `atomic`, and it does not hold now.
  Count mappings_stopped{0};     // Their changes are ignored until a person acts.
  Count mappings_differing{0};   // Their latest verification left differences.
  Count mappings_drifted{0};     // Some of these differences are of shape.
  Count repaired{0};             // Items that the verification in the background has repaired.
  Count drafts_held{0};          // Ended drafts that wait for an operator.
  Count rounds{0};               // Statements that read the position for fresh reads.
  Count flushes{0};              // Statements that make PostgreSQL flush its log.
  Count compared_reads{0};
  Count compared_mismatches{0};
  Count entities_paused{0};  // Their leader changes.
  Count read_only{0};        // 1: read-only mode is not off.
  // The oldest time at which a live mapping was last verified, since 1970. 0: one never was.
  Count verified_s{0};
  // When the latest complete look at PostgreSQL began, or this daemon became active.
  std::atomic<int64_t> heard_us{0};
  std::atomic<bool> synchronous{
      false};                          // PostgreSQL would take the pair for a synchronous standby.
  std::atomic<bool> active{false};     // This daemon has the lease.
  std::atomic<bool> finished{false};   // All entities have left PostgreSQL.
  std::atomic<bool> outdated{false};   // This daemon may not take the lease.
  std::atomic<bool> streaming{false};  // This daemon follows the stream.
};

}  // namespace fastpath::hybrid
