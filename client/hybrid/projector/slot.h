// The replication slot. PostgreSQL keeps its log from the slot's position on. If slot and server
// are those that the pair has saved, no change was missed. Otherwise all rows are copied again, in
// a new generation of positions (client/hybrid/DESIGN.md "The replication slot").
//
// Threads: as the connections'.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/records.h"

namespace fastpath::hybrid {

struct ServerState {
  std::string system;  // As IDENTIFY_SYSTEM gives it.
  uint32_t timeline = 0;
  Lsn now = 0;  // The end of its log.
};

struct SlotState {
  std::string plugin;
  std::string database;  // Empty: the connection's.
  Lsn confirmed = 0;
  bool lost = false;  // The server has removed log that the slot still needed.
  int process = 0;    // The server's process for its reader. 0: there is none.
};

// The result of comparing slot and server with the saved record.
struct Verdict {
  bool make = false;      // The slot has to be made. If one exists, it is dropped first.
  std::string new_start;  // Why all rows must be copied again. Empty: they need not.
};
Verdict Judge(const std::optional<PairRecord>& record, const ServerState& server,
              const std::optional<SlotState>& slot);

// The next generation is above `last`. It is at least the time in seconds since 1970, so that it is
// also above those of a forgotten pair.
uint32_t NextGeneration(uint32_t last, int64_t now_s);

absl::StatusOr<ServerState> ReadServer(Postgres& replication);
absl::StatusOr<std::optional<SlotState>> ReadSlot(Postgres& postgres, const std::string& name);

// Ends the connection of another daemon that still reads the slot: it lost its lease, or hangs.
absl::Status FreeSlot(Postgres& postgres, const std::string& name);

// Makes a slot, and returns its position. A kSnapshot slot ends with the connection. The open
// transaction of `replication` then sees exactly the commits before the slot's position.
// DeadlineExceeded: names the transactions that PostgreSQL still waits for.
enum class SlotKind { kLasting, kSnapshot };
absl::StatusOr<Lsn> MakeSlot(const PostgresOptions& options, Postgres& replication,
                             const std::string& name, SlotKind kind,
                             std::chrono::milliseconds limit);

// Frees the slot from other readers, and makes a new one if needed. `record`: the saved one;
// nothing if the pair is new. The result has the record to save.
struct Start {
  PairRecord record;
  Lsn now = 0;            // The end of the server's log before any row was read.
  std::string new_start;  // As in Verdict.
};
// `limit`: how long to wait for open transactions when a slot is made. FailedPrecondition: another
// program has a slot of this name, or the server has no limit for kept log.
absl::StatusOr<Start> PrepareSlot(const PostgresOptions& options, Postgres& postgres,
                                  const PairConfig::Postgres& config,
                                  std::optional<PairRecord> record,
                                  std::chrono::milliseconds limit);

// The time limit for making a slot. The first one is short, so that the log soon names the
// transactions that PostgreSQL waits for. Each failure makes it longer, so that long transactions
// cannot prevent the slot for ever.
class SlotPatience {
 public:
  std::chrono::milliseconds limit() const { return limit_; }
  void Note(const absl::Status& status) {
    if (absl::IsDeadlineExceeded(status)) limit_ = std::min(limit_ * 3, kLongest);
  }

 private:
  static constexpr std::chrono::milliseconds kLongest = std::chrono::minutes(30);
  std::chrono::milliseconds limit_ = std::chrono::seconds(5);
};

}  // namespace fastpath::hybrid
