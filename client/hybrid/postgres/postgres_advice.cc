#include "client/hybrid/postgres/postgres_advice.h"

namespace fastpath::hybrid {
namespace {

struct Known {
  std::string_view state;  // Empty: any.
  std::string_view words;  // Part of PostgreSQL's message; empty: any.
  std::string_view advice;
};

// The first match counts.
constexpr Known kKnown[] = {
    {"", "password authentication failed",
     "check `user` in [postgres] url, and `password_file` or PGPASSWORD"},
    {"", "no password supplied", "name a `password_file` in [postgres], or set PGPASSWORD"},
    {"", "no pg_hba.conf entry",
     "allow the role in the server's pg_hba.conf; a logical replication link needs a line for its "
     "database, not for `replication`"},
    {"", "Connection refused",
     "is PostgreSQL running there? Check `host` and `port` in [postgres] url"},
    {"", "could not translate host name", "check `host` in [postgres] url"},
    {"", "timeout expired", "check `host` and `port` in [postgres] url, and firewalls between"},
    {"", "unsupported startup parameter",
     "this looks like a connection pooler: give [postgres] url the address of PostgreSQL itself"},
    {"", "server does not support SSL", "set `sslmode` in [postgres] url to match the server"},
    {"", "wal_level",
     "set wal_level = logical in postgresql.conf and restart PostgreSQL: ALTER SYSTEM SET "
     "wal_level = logical"},
    {"", "all replication slots are in use",
     "raise max_replication_slots, or drop slots that nobody uses"},
    {"", "number of requested standby connections exceeds", "raise max_wal_senders"},
    {"", "superuser or replication role",
     "give the role the right: ALTER ROLE name REPLICATION (on RDS: GRANT rds_replication TO "
     "name)"},
    {"42501", "row-level security",
     "the role must see all rows: ALTER ROLE name BYPASSRLS, or a policy that lets it"},
    {"42501", "must be owner",
     "let the table's owner run this statement, or make the role a member of the owner"},
    {"42501", "", "grant the role what it lacks: GRANT SELECT ON the table TO the role"},
    {"3D000", "", "check `dbname` in [postgres] url"},
    {"53300", "", "raise max_connections, or end connections that nobody uses"},
};

}  // namespace

std::string Advice(std::string_view state, std::string_view message) {
  for (const Known& known : kKnown) {
    if (!known.state.empty() && known.state != state) continue;
    if (message.find(known.words) != message.npos) return std::string(known.advice);
  }
  return {};
}

}  // namespace fastpath::hybrid
