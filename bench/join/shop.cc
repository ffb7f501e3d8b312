#include "bench/join/shop.h"

#include "absl/strings/str_cat.h"
#include "bench/generator/program.h"

namespace fastpath::bench {

Database::Database(const std::string& url) : connection_(hybrid::Connection::Open({url})) {
  if (!connection_.ok()) Die(connection_.status().ToString());
}

hybrid::Rows Database::Run(const std::string& sql, std::optional<uint64_t> id) {
  hybrid::Statement statement{sql};
  if (id) statement.parameters.emplace_back(absl::StrCat(*id));
  const auto rows = connection_->Run({std::move(statement)}, "run the load",
                                     Clock::now() + std::chrono::minutes(1));
  if (!rows.ok()) Die(rows.status().ToString());
  return rows->front();
}

std::string ChangeOfNote(const std::string& table) {
  return absl::StrCat("UPDATE ", table,
                      " SET revision = revision + 1 WHERE id = $1 RETURNING revision");
}

}  // namespace fastpath::bench
