#include "client/hybrid/postgres/generated_keys.h"

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {

absl::StatusOr<std::set<std::string>> ReadNeverRepeating(Postgres& postgres, uint32_t table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT attname FROM pg_catalog.pg_attribute a WHERE attrelid = '", table,
                   "' AND attnum > 0 AND NOT attisdropped AND ", kNeverRepeatsSql),
      "read the defaults of a table's columns");
  if (!rows.ok()) return rows.status();
  std::set<std::string> names;
  for (int row = 0; row < rows->size(); ++row) names.emplace(rows->text(row, 0));
  return names;
}

}  // namespace fastpath::hybrid
