// The state that only the active daemon knows. It writes this item twice a second, so that
// `fastpath-pair status` needs to reach nothing but Fastpath. Never-change:
//
//   PAIR/status   {at: N, following: BOOL, health: S, lag_ms: N, warnings: L of S,
//                  errors: L of "TIME MAPPING TEXT", delay_us: N, lags: L of "MS MAPPING",
//                  partial: BOOL, daemon: S, server: N, sql: M, owed: M}
//   sql           {lag_ms: N, error: S, tables: M of {state: S, error: S}}
//   owed          M of {waiting: N, aside: N, lag_ms: N, full: BOOL, failing: BOOL}
//   PAIR/awaits   {at: N, health: S}, of a new pair's daemon that waits for its tables
//
// `sql` has the tables in SQL, and `owed` those that are written behind. Both are for
// client/tools/attention/pairs.h, and absent if they have no table.
//
// `delay_us` is for repositories: the mean time from a commit to its first item, since the last
// bulletin. Mappings with a query do not count. It is 0 if there was no commit.
//
// Nodes take the `health` "follows" for a sound pair (node/regions/pair_watch.h), unless `partial`
// says that a table still lacks rows. They read `following` too.
//
// Threads: any; blocks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/projector/counters.h"

namespace fastpath::hybrid {

struct Bulletin {
  int64_t at_s = 0;  // Since the Unix epoch.
  bool following = false;
  std::string health;  // As /healthz words it.
  uint64_t lag_ms = 0;
  std::vector<std::string> warnings;
  std::map<std::string, Notices::Error> errors;  // By mapping; the stream's under "".
  std::map<std::string, uint64_t> lags_ms;       // The latest mappings; all others under "".
  std::string daemon = {};                       // As the lease names its writer.
  uint64_t server = 0;                           // The mark of the stream's server.
  bool write_behind_fails = false;

  uint64_t LagMsOf(const std::string& mapping) const;
};

struct SqlNews {
  struct Table {
    std::string state;
    std::string error = {};
  };
  uint64_t lag_ms = 0;  // The age of the live copies.
  std::string error;    // Why the last round has failed.
  std::map<std::string, Table> tables;
};

struct OwedNews {
  std::string table;
  uint64_t waiting = 0;
  uint64_t aside = 0;
  uint64_t lag_ms = 0;
  bool full = false;
  bool failing = false;
};

// Never-change. It differs between a server and its clone, since it comes from the start time.
uint64_t MarkOfServer(const std::string& server_started);

// Keeps at most 100 warnings, errors, tables in SQL and tables that owe: troubled tables first.
absl::Status WriteBulletin(client::Client& client, const std::string& pair,
                           const std::string& daemon, Counters& counters, const SqlNews& sql,
                           std::vector<OwedNews> owed);
absl::StatusOr<std::optional<Bulletin>> ReadBulletin(client::Client& client,
                                                     const std::string& pair);

// No daemon has the lease before the tables exist. An empty `health` ends the wait.
absl::Status WriteAwaiting(client::Client& client, const std::string& pair,
                           const std::string& health);
// Returns only `at_s` and `health`. Both are empty if no daemon has said that it waits.
absl::StatusOr<Bulletin> ReadAwaiting(client::Client& client, const std::string& pair);

}  // namespace fastpath::hybrid
