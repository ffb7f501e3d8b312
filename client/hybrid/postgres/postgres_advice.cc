#include "client/hybrid/postgres/postgres_advice.h"

namespace fastpath::hybrid {
namespace {

struct Known {
  std::string_view state;  // Empty: any.
  std::string_view words;  // Part of PostgreSQL's message; empty: any.
  std::string_view advice;
};

constexpr std::string_view kGiveReplication =
    "give the role the right: ALTER ROLE name REPLICATION (on RDS: GRANT rds_replication TO name)";
constexpr std::string_view kGiveDraftRights =
    "GRANT USAGE ON SCHEMA fastpath_pair TO the role, and GRANT SELECT, INSERT, UPDATE ON "
    "fastpath_pair.versions TO the role";
constexpr std::string_view kMoreConnections =
    "raise max_connections, or end connections that nobody uses";

// The first match counts. Errors of a connect have no code, so only their words tell them apart.
constexpr Known kKnown[] = {
    {"", "password authentication failed",
     "check `user` in [postgres] url, and `password_file` or PGPASSWORD"},
    {"", "no password supplied", "name a `password_file` in [postgres], or set PGPASSWORD"},
    {"", "no pg_hba.conf entry",
     "allow the role in the server's pg_hba.conf; a logical replication link needs a line for its "
     "database, not for `replication`"},
    {"", "pg_hba.conf rejects", "allow the role in the server's pg_hba.conf, before this line"},
    {"", "server is in hot standby mode",
     "a standby is read-only: name the primary in [postgres] url, or wait until the standby is "
     "promoted"},
    {"", "session is read-only",
     "name the primary in [postgres] url, or turn default_transaction_read_only off for the server "
     "and the database"},
    {"", "Connection refused",
     "is PostgreSQL running there? Check `host` and `port` in [postgres] url"},
    {"", "could not translate host name", "check `host` in [postgres] url"},
    {"", "timeout expired", "check `host` and `port` in [postgres] url, and firewalls between"},
    {"", "unsupported startup parameter",
     "this looks like a connection pooler: give `url` the address of PostgreSQL itself"},
    {"", kSharedSession, "give `url` the address of PostgreSQL itself"},
    {"", "server does not support SSL", "set `sslmode` in [postgres] url to match the server"},
    {"", "wal_level",
     "set wal_level = logical in postgresql.conf and restart PostgreSQL: ALTER SYSTEM SET "
     "wal_level = logical"},
    {"", "replication slots can only be used if",
     "raise max_replication_slots, and restart PostgreSQL"},
    {"", "all replication slots are in use",
     "raise max_replication_slots, or drop slots that nobody uses, which discards their unread "
     "changes"},
    {"", "number of requested standby connections exceeds", "raise max_wal_senders"},
    {"", "superuser or replication role", kGiveReplication},  // Up to PostgreSQL 15.
    {"", "permission denied to start WAL sender", kGiveReplication},
    {"", "permission denied to use replication slots", kGiveReplication},
    {"", "idle_replication_slot_timeout",
     "the slot was not read for too long: raise idle_replication_slot_timeout, or set it to 0"},
    {"42501", "row-level security",
     "the role must see all rows: ALTER ROLE name BYPASSRLS, or a policy that lets it"},
    {"42501", "must be owner",
     "let the table's owner run this statement, or make the role a member of the owner"},
    {"42501", "for schema fastpath_pair", kGiveDraftRights},
    {"42501", "for table versions", kGiveDraftRights},
    {"42501", "", "grant the role what it lacks: `fastpath-pair check` prints the SQL"},
    {"25006", "the pair is in read-only mode", "try again after `fastpath-pair read-only off`"},
    {"25006", "paused while its leader changes", "try again when `fastpath-pair mode` has ended"},
    {"25006", "",
     "this needs a role that may write: ALTER ROLE name SET default_transaction_read_only = off"},
    {"3D000", "", "check `dbname` in [postgres] url"},
    {"", "FATAL:  database \"", "check `dbname` in [postgres] url"},
    {"", "too many connections for", "raise the CONNECTION LIMIT of the role or the database"},
    {"", "remaining connection slots are reserved", kMoreConnections},
    {"", "too many clients already", kMoreConnections},
    {"53300", "", kMoreConnections},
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
