#include "client/hybrid/setup/table_pattern.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid {

std::string LikePattern(std::string_view pattern) {
  std::string like;
  for (const char character : pattern) {
    if (character == '*') {
      like += '%';
    } else if (character == '?') {
      like += '_';
    } else {
      if (character == '%' || character == '_' || character == '\\') like += '\\';
      like += character;
    }
  }
  return like;
}

std::string UserTables(const Postgres& postgres, const std::vector<std::string>& patterns) {
  std::vector<std::string> conditions;
  for (const std::string& pattern : patterns) {
    const bool with_schema = pattern.find('.') != std::string::npos;
    conditions.push_back(absl::StrCat(with_schema ? "n.nspname || '.' || c.relname" : "c.relname",
                                      " LIKE ", postgres.Quote(LikePattern(pattern))));
  }
  return absl::StrCat("c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname NOT IN ",
                      "('pg_catalog', 'information_schema', 'fastpath_pair', ",
                      "'fastpath_sql', 'fastpath_rows') ", "AND n.nspname NOT LIKE 'pg\\_t%' AND (",
                      conditions.empty() ? "true" : absl::StrJoin(conditions, " OR "), ")");
}

}  // namespace fastpath::hybrid
