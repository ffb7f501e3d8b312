#include "client/hybrid/setup/session_settings.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

struct NamedSetting {
  const char* names;      // A regular expression. A server need not know all of them.
  const char* condition;  // In SQL, on a row of pg_settings.
  const char* effect;
};

constexpr char kSetForRole[] = "source IN ('user', 'database user', 'client')";
constexpr char kNotTheDefault[] = "setting <> boot_val";

constexpr NamedSetting kNamedSettings[] = {
    {"session_replication_role", "setting = 'replica'",
     "write-behind and the repository skip triggers and foreign keys"},
    {"synchronous_commit",
     "setting = 'local' AND pg_catalog.current_setting('synchronous_standby_names') <> ''",
     "write-behind waits for no standby, so a failover may lose drafts"},
    {"synchronous_commit", "setting = 'off'",
     "a crash of PostgreSQL may lose writes of the repository, but no drafts"},
    {"deadlock_timeout", "setting ~ '^(1?[0-9]?[0-9]|200)$'",
     "the application may lose a deadlock with write-behind, which waits for 200 ms"},
    {"enable_(indexscan|tidscan|nestloop|partition_pruning)", kNotTheDefault,
     "a statement for a few rows may read a whole table"},
    {"temp_file_limit", kNotTheDefault, "a copy or a report fails if it has to sort more"},
    {"restrict_nonsystem_relation_kind", kNotTheDefault,
     "a query that reads such a relation fails"},
    {"tcp_user_timeout", "reset_val <> '0'",
     "PostgreSQL may end the stream or a copy while Fastpath is slow"},
    {"zero_damaged_pages|ignore_checksum_failure", kNotTheDefault,
     "a copy may lose or change items without an error"},
    {"lc_monetary", kSetForRole,
     "values of the type money may have another text than for other roles"},
    {"xmloption", kNotTheDefault, "an XML column refuses drafts that are fragments"},
    {"default_tablespace", kNotTheDefault, "write-behind needs the right to make its tables there"},
    {"output_plugin_libraries", "setting !~ 'pgoutput'",
     "the pair's slot needs the plugin pgoutput"},
};

}  // namespace

absl::Status CheckSessionSettings(Postgres& postgres, Readiness& found) {
  for (const NamedSetting& named : kNamedSettings) {
    const absl::StatusOr<Rows> rows = postgres.Query(
        absl::StrCat("SELECT pg_catalog.format('%s is %L (source: %s)', name, "
                     "pg_catalog.current_setting(name), source) FROM pg_catalog.pg_settings "
                     "WHERE name ~ '^(",
                     named.names, ")$' AND ", named.condition),
        "read the role's settings");
    if (!rows.ok()) return rows.status();
    for (int i = 0; i < rows->size(); ++i)
      found.notes.push_back(absl::StrCat(Printable(rows->text(i, 0)), ": ", named.effect));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
