#include "client/hybrid/projector/prepared_queries.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kPreparedKeysLimit = 64;  // With more keys, planning is a small part of the cost.
constexpr size_t kPreparedQueriesLimit = 256;
constexpr size_t kChangesPerPlan = 2000;

// Repeats the last key until there are 1, 4, 16 or 64, so that a query needs few statements.
void PadKeys(std::vector<Texts>& keys) {
  size_t size = 1;
  while (size < keys.size()) size *= 4;
  keys.resize(size, Texts(keys.back()));
}

}  // namespace

absl::Status PreparedQueries::Read(const QueryRows& query, Postgres& postgres,
                                   const std::vector<Texts>& keys) {
  if (keys.size() > kPreparedKeysLimit) return query.Read(postgres, keys);
  const absl::StatusOr<Rows> rows = Execute(query, postgres, keys);
  if (rows.ok()) return query.take(keys, *rows);
  if (!absl::IsFailedPrecondition(rows.status())) return rows.status();
  // A row may be at fault, or a column may have a new type. The plain query tells them apart.
  refused_ = true;
  return query.Read(postgres, keys);
}

absl::StatusOr<Rows> PreparedQueries::Execute(const QueryRows& query, Postgres& postgres,
                                              std::vector<Texts> keys) {
  const std::string trying = absl::StrCat("run the query of mapping \"", query.mapping, "\"");
  if (refused_ || changes_ >= kChangesPerPlan || names_.size() >= kPreparedQueriesLimit) {
    if (auto done = postgres.Query("DEALLOCATE ALL", trying); !done.ok()) return done;
    *this = {};
  }
  PadKeys(keys);
  std::vector<std::string> values;
  const std::string sql = SqlOfResult(query.plan, keys, [&](std::string_view text) {
    values.push_back(SqlText(text));
    return absl::StrCat("$", values.size());
  });
  const auto [statement, is_new] = names_.try_emplace(sql, absl::StrCat("rows_", names_.size()));
  const std::string& name = statement->second;
  if (is_new) {
    auto done = postgres.Query(absl::StrCat("PREPARE ", name, " AS ", sql), trying);
    if (!done.ok()) return done;
  }
  return postgres.Query(absl::StrCat("EXECUTE ", name, "(", absl::StrJoin(values, ", "), ")"),
                        trying);
}

}  // namespace fastpath::hybrid
