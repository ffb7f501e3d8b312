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
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct ServerState {
  std::string system;  // As IDENTIFY_SYSTEM gives it.
  uint32_t timeline = 0;
  Lsn now = 0;       // The end of its log.
  Lsn branched = 0;  // Where its history left the pair's timeline. 0: it never was on it.
};

struct SlotState {
  std::string plugin;
  std::string database;  // Empty: the connection's.
  Lsn confirmed = 0;
  bool lost = false;           // The server has removed log that the slot still needed.
  int process = 0;             // The server's process for its reader. 0: there is none.
  std::string reader;          // That reader's application_name.
  bool failover = false;       // Standbys may keep a copy of it.
  bool idle = false;           // It was lost by idle_replication_slot_timeout.
  bool can_fail_over = false;  // The server is PostgreSQL 17 or later.
};

// The result of comparing slot and server with the saved record.
struct Verdict {
  bool make = false;           // The slot has to be made. If one exists, it is dropped first.
  std::string new_start;       // Why all rows must be copied again. Empty: they need not.
  bool other_history = false;  // PostgreSQL may have lost commits.
};
Verdict Judge(const std::optional<PairRecord>& record, const ServerState& server,
              const std::optional<SlotState>& slot);

// The next generation is above `last`. It is at least the time in seconds since 1970, so that it is
// also above those of a forgotten pair.
uint32_t NextGeneration(uint32_t last, int64_t now_s);

// Finds a timeline's end in the text of TIMELINE_HISTORY. 0: it is not there.
Lsn EndOfTimeline(std::string_view history, uint32_t timeline);

// Nothing: the server has no slot of this name.
absl::StatusOr<std::optional<SlotState>> ReadSlot(Postgres& postgres, const std::string& name);
// FailedPrecondition: the slot is another program's or another pair's. `known`: the pair has a
// record, so one of its own daemons may read the slot.
absl::Status CheckSlotIsOurs(Postgres& postgres, const std::string& name, bool known);
// Drops the slot if it is there and ours. False: there was none.
absl::StatusOr<bool> DropSlot(Postgres& postgres, const std::string& name);
// Moves the slot of a stream that has just ended.
absl::Status AdvanceSlot(const PostgresOptions& options, const std::string& name, Lsn position);

// Makes a slot. A kSnapshot slot ends with the connection. Until the connection's next statement,
// others can take over its snapshot, which has exactly the commits before the slot's position.
// DeadlineExceeded: names the transactions that PostgreSQL still waits for.
enum class SlotKind { kLasting, kSnapshot };
struct MadeSlot {
  Lsn position = 0;
  std::string snapshot;
};
absl::StatusOr<MadeSlot> MakeSlot(const PostgresOptions& options, Postgres& replication,
                                  const std::string& name, SlotKind kind,
                                  std::chrono::milliseconds limit);

// Frees the slot from other daemons, and makes a new one if needed. `record`: the saved one;
// nothing if the pair is new. The result has the record to save.
struct Start {
  PairRecord record;
  Lsn slot = 0;           // Where the stream will begin.
  std::string new_start;  // These two are as in Verdict.
};
struct SlotWish {
  std::chrono::milliseconds limit;  // How long to wait for open transactions when a slot is made.
  bool set_back = false;            // The last stream came from another history (history.h).
};
// FailedPrecondition: another program has a slot of this name, or the server has no limit for kept
// log.
absl::StatusOr<Start> PrepareSlot(const PostgresOptions& options, Postgres& postgres,
                                  const PairConfig::Postgres& config,
                                  const std::optional<PairRecord>& record, const SlotWish& wish);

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
