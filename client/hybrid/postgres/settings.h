// The parameters that libpq gets for a connection: those of the user's address, and the pair's own.
//
// Thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

using Settings = std::map<std::string, std::string>;  // By libpq's keywords.

// With the setting `role`, a session has another role's rights, which it may need for the tables.
// But the pair's processes and the right to replicate belong to the role that has logged in. Put
// this before a statement that needs those, outside of a transaction.
inline constexpr char kAsLoginRole[] = "SET LOCAL ROLE NONE; ";

struct AssumedSetting {
  const char* name;
  const char* value;
};
// PostgreSQL's defaults, on which the pair's statements rely. A role or a database may carry other
// values. They are set after connecting, so that RESET gives an application its own values back.
std::vector<AssumedSetting> AssumedSettings(const pg_conn* connection);

// The result has `target_session_attrs` only if the address has it.
absl::StatusOr<Settings> SettingsFor(const PostgresOptions& options, Link link);
// For an ordinary connection to the same address as `connection`, with the same role.
Settings SettingsLike(pg_conn* connection);

// Both return a connection also if they fail. The caller frees it with PQfinish.
pg_conn* ConnectNow(const Settings& settings);
pg_conn* BeginToConnect(const Settings& settings);  // Does not block; PQconnectPoll goes on.

// libpq tries several hosts in their order, and a silent one costs each new connection its
// connect_timeout. So the process remembers the host that served last, and tries it first.
void PutLastHostFirst(Settings& settings);
// `settings`: as they were before PutLastHostFirst.
void RememberHost(const Settings& settings, const pg_conn* connection);
// The next connection tries the remembered primary last.
void PassOverLastHost(Settings settings);
size_t CountHosts(const Settings& settings);

}  // namespace fastpath::hybrid
