// `fastpath-pair status`: reads the pair's records, its refused rows and the active daemon's
// bulletin from Fastpath, and words them for people or as JSON.
// cluster/manual/postgresql/OPERATING.md explains the fields.
//
// Threads: any; ReadPairStatus blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/bulletin.h"
#include "client/hybrid/sql/report.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {

struct MappingStatus {
  std::string name;
  std::string state;  // new, copying, repairing, live, stopped or led_by_fastpath.
  MappingRecord record;
  uint64_t set_aside = 0;
  std::optional<Notices::Error> error;
  bool atomic = false;  // The mapping asks for it. It holds only while the record is `whole`.
};

// A table of Fastpath that is or was written behind.
struct OwingTable {
  api::Table table;
  std::optional<Backlog> backlog = {};   // Absent: it was not read.
  std::vector<RefusedRow> refused = {};  // Some of those that the backlog counts.
  std::optional<Notices::Error> error = {};
};

struct PairStatus {
  std::string pair;
  std::string active;  // Describes the active daemon. Empty: there is none.
  Bulletin bulletin;   // Not `following` without fresh news from an active daemon.
  std::vector<MappingStatus> mappings;
  std::optional<SqlReport> sql;      // If the file has [sql].
  bool only_sql = false;             // It has no mappings, so nothing else was read.
  bool finished = false;             // All entities have left PostgreSQL. Likewise.
  std::optional<EndedCounts> ended;  // Absent: they were not read.
  std::vector<OwingTable> owing;
  std::string owing_unread;  // Why `owing` is incomplete. Empty: it is complete.

  bool healthy() const;
};

absl::StatusOr<PairStatus> ReadPairStatus(client::Client& client, const PairConfig& config,
                                          const std::string& file);
std::string TextOf(const PairStatus& status);
std::string JsonOf(const PairStatus& status);

}  // namespace fastpath::hybrid
