#include "client/hybrid/postgres/hidden_read_only.h"

#include <libpq-fe.h>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/settings.h"

namespace fastpath::hybrid {

absl::StatusOr<HiddenReadOnly> FindHiddenReadOnly(Postgres& postgres) {
  constexpr char kTrying[] = "find out whether the server is read-only";
  const absl::StatusOr<Rows> hidden = postgres.Query(
      "SELECT pg_catalog.has_function_privilege('pg_catalog.pg_show_all_file_settings()', "
      "'EXECUTE'), pg_catalog.has_function_privilege(session_user, "
      "'pg_catalog.pg_show_all_file_settings()', 'EXECUTE') "
      "FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only' "
      "AND setting = 'on' AND source IN ('user', 'database user', 'client')",
      kTrying);
  if (!hidden.ok()) return hidden.status();
  if (hidden->size() == 0) return HiddenReadOnly::kNotHidden;
  if (!hidden->truth(0, 0) && !hidden->truth(0, 1)) return HiddenReadOnly::kUnknown;
  const absl::StatusOr<Rows> last = postgres.Query(
      absl::StrCat(hidden->truth(0, 0) ? "" : kAsLoginRole,
                   "SELECT setting ~* '^(on|t|y|1)' FROM pg_catalog.pg_show_all_file_settings() "
                   "WHERE name ILIKE 'default_transaction_read_only' ORDER BY seqno DESC LIMIT 1"),
      kTrying);
  if (!last.ok()) return last.status();
  return last->size() == 1 && last->truth(0, 0) ? HiddenReadOnly::kOn : HiddenReadOnly::kOff;
}

std::string HiddenReadOnlyWarning(const Postgres& postgres) {
  return absl::StrCat(
      "the role or `url` sets default_transaction_read_only, so fresh reads would not notice a "
      "former primary that is turned read-only. Remove that setting, or let a superuser run: GRANT "
      "EXECUTE ON FUNCTION pg_show_all_file_settings TO ",
      Postgres::QuoteName(PQuser(postgres.raw())), "; SELECT pg_reload_conf()");
}

}  // namespace fastpath::hybrid
