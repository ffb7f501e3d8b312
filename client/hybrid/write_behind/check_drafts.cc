#include "client/hybrid/write_behind/check_drafts.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {
namespace {

constexpr char kNoPrivilege[] = "42501";
// The role, and whether it can make its own tables.
constexpr char kWriterRoleQuery[] = R"(
SELECT current_user, coalesce(has_schema_privilege(to_regnamespace('fastpath_pair'), 'CREATE'),
                              has_database_privilege(current_database(), 'CREATE')))";

// The drafts' columns, if the version's is still to be added, and the role will not get it then.
constexpr char kUngrantedQuery[] = R"(
SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute
  JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
WHERE nspname = $0 AND relname = $1 AND attname IN ($2, $3)
  AND NOT has_table_privilege(c.oid, 'UPDATE') HAVING NOT bool_or(attname = $2))";

void AddUpdateLack(const Mapping& mapping, const std::string& columns, const std::string& role,
                   Readiness& found) {
  found.lacks.push_back(
      {.what = absl::StrCat("the role ", role, " may not write the drafts of ", mapping.name),
       .sql = absl::StrCat("GRANT UPDATE (", Postgres::QuoteName(mapping.draft_version), ", ",
                           columns, ") ON ", Postgres::QuoteName(mapping.schema), ".",
                           Postgres::QuoteName(mapping.table), " TO ", Postgres::QuoteName(role),
                           ";")});
}

// The check of the mapping reports why its table does not fit. One script also has the right to
// the columns that it adds.
absl::Status CheckComingColumns(Postgres& postgres, const Mapping& mapping, const std::string& role,
                                Readiness& found) {
  std::vector<std::string> names;
  for (const AttributeRule& rule : mapping.write_behind) {
    for (const std::string& name : rule.ColumnNames()) names.push_back(postgres.Quote(name));
  }
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::Substitute(kUngrantedQuery, postgres.Quote(mapping.schema),
                       postgres.Quote(mapping.table), postgres.Quote(mapping.draft_version),
                       absl::StrJoin(names, ", ")),
      "read the role's rights");
  if (rows.ok() && rows->size() > 0)
    AddUpdateLack(mapping, std::string(rows->text(0, 0)), role, found);
  return rows.status();
}

absl::Status CheckDraftColumns(Postgres& postgres, const Mapping& mapping, const std::string& role,
                               Readiness& found) {
  const absl::StatusOr<EntityTable> table = EntityTable::Read(postgres, mapping);
  absl::Status status = table.ok() ? CheckWritable(postgres, *table, Led::kDrafts) : table.status();
  if (status.ok())
    found.fine.push_back(absl::StrCat("the drafts of ", mapping.name, " can be written"));
  if (!absl::IsFailedPrecondition(status)) return status;
  if (!table.ok()) return CheckComingColumns(postgres, mapping, role, found);
  if (SqlState(status) != kNoPrivilege) {
    found.lacks.push_back({.what = Words(status), .remedy = "change the mapping or the table"});
    return absl::OkStatus();
  }
  std::vector<std::string> columns;
  for (const EntityTable::Field& field : table->fields()) {
    if (field.draft)
      columns.push_back(Postgres::QuoteName(table->relation().columns[field.column].name));
  }
  AddUpdateLack(mapping, absl::StrJoin(columns, ", "), role, found);
  return absl::OkStatus();
}

absl::Status CheckOwnTable(Postgres& postgres, const OwnTable& table, const std::string& role,
                           bool may_create, Readiness& found) {
  const std::string name = absl::StrCat("fastpath_pair.", table.name);
  const absl::StatusOr<bool> there = table.Exists(postgres);
  if (!there.ok()) return there.status();
  if (*there ? table.Check(postgres).ok() : may_create) {
    found.fine.push_back(absl::StrCat("the pair can keep ", table.contents, " in ", name));
    return absl::OkStatus();
  }
  const std::string to = absl::StrCat(" TO ", Postgres::QuoteName(role), ";");
  found.lacks.push_back(
      {.what = absl::StrCat("the role ", role, " may not ", *there ? "write" : "make",
                            " the table ", name),
       .sql = absl::StrCat(*there ? "" : table.Sql() + "\n", "GRANT USAGE ON SCHEMA fastpath_pair",
                           to, " GRANT ", table.privileges, " ON ", name, to)});
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckDrafts(Postgres& postgres, const std::vector<Mapping>& mappings,
                         Readiness& found) {
  if (!HasDrafts(mappings)) return absl::OkStatus();
  const absl::StatusOr<Rows> facts = postgres.Query(kWriterRoleQuery, "read the role's rights");
  if (!facts.ok()) return facts.status();
  const std::string role(facts->text(0, 0));
  for (const Mapping& mapping : mappings) {
    if (mapping.write_behind.empty()) continue;
    if (absl::Status status = CheckDraftColumns(postgres, mapping, role, found); !status.ok())
      return status;
  }
  return CheckOwnTable(postgres, kEndedTable, role, facts->truth(0, 1), found);
}

}  // namespace fastpath::hybrid
