#include "client/hybrid/postgres/restored_rows.h"

#include <string>

#include "absl/strings/substitute.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// The transaction and command that made the first index, and whether the table got its name before
// and in the same transaction. Renaming a table changes the row of its type.
constexpr char kFirstIndexQuery[] = R"(
SELECT i.xmin, i.cmin, (-pg_catalog.age(t.xmin), t.cmin::text::bigint)
  < (-pg_catalog.age(i.xmin), i.cmin::text::bigint), t.xmin = i.xmin
FROM pg_catalog.pg_index i JOIN pg_catalog.pg_type t ON t.typrelid = i.indrelid
WHERE i.indrelid = $0 ORDER BY pg_catalog.age(i.xmin) DESC, i.cmin::text::bigint LIMIT 1)";

// The first rows stand for all.
constexpr char kLoadedFirstQuery[] = R"(SET LOCAL lock_timeout = '1s';
SELECT pg_catalog.bool_and(cmin::text::bigint < $2)
FROM (SELECT xmin, cmin FROM $0 LIMIT 1000) sample (xmin, cmin) WHERE xmin = '$1')";

}  // namespace

absl::StatusOr<uint32_t> EndOfRestore(Postgres& postgres, const Family::Member& table) {
  const std::string trying = "find out whether " + table.Shown() + " was restored";
  const absl::StatusOr<Rows> index =
      postgres.Query(absl::Substitute(kFirstIndexQuery, table.id), trying);
  if (!index.ok()) return index.status();
  if (index->size() == 0 || !index->truth(0, 2)) return 0;
  const auto indexed = NumberOf<uint32_t>(index->text(0, 0));
  if (!index->truth(0, 3)) return indexed;
  const absl::StatusOr<Rows> loaded = postgres.Query(
      absl::Substitute(kLoadedFirstQuery, table.Quoted(), indexed, std::string(index->text(0, 1))),
      trying);
  if (!loaded.ok()) return loaded.status();
  return loaded->truth(0, 0) ? indexed + 1 : 0;
}

}  // namespace fastpath::hybrid
