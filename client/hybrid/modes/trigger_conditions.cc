#include "client/hybrid/modes/trigger_conditions.h"

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// A trigger's condition can have no subquery, and depends on the functions that it names.
// ts_rewrite is the built-in function that runs a query from a text. `format` is a condition.
std::string Dynamic(const Postgres& postgres, const std::string& format,
                    const std::string& arguments) {
  const std::string query = "SELECT 'no'::tsquery, 'yes'::tsquery WHERE " + format;
  return absl::StrCat("pg_catalog.ts_rewrite('no', pg_catalog.format(", postgres.Quote(query), ", ",
                      arguments, ")) = 'yes'");
}

}  // namespace

// With the casts, no other function of that name fits better.
std::string ConditionOf(const Postgres& postgres, const TriggerRefusal& refusal) {
  std::string arguments = absl::StrCat(postgres.Quote(refusal.function), ", ", refusal.table);
  for (const std::string* text : {&refusal.state, &refusal.message, &refusal.hint})
    absl::StrAppend(&arguments, ", ", postgres.Quote(*text));
  return Dynamic(postgres, "%s(%L::oid, %L::text, %L::text, %L::text, ''::text)", arguments);
}

}  // namespace fastpath::hybrid
