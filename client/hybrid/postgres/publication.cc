#include "client/hybrid/postgres/publication.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid {
namespace {

std::string TableList(const std::vector<std::string>& tables) {
  return absl::StrJoin(tables, ", ");
}

// Runs a statement. If the role lacks the right, the error names the roles that have it.
absl::Status ChangePublication(Postgres& postgres, const std::string& sql,
                               const std::string& trying) {
  const absl::StatusOr<Rows> done = postgres.Query(sql, trying);
  if (done.ok()) return absl::OkStatus();
  if (SqlState(done.status()) != "42501") return done.status();
  return absl::FailedPreconditionError(
      absl::StrCat(std::string(done.status().message()),
                   ". Or let a superuser, or the owner of the tables, run: ", sql));
}

absl::Status CheckIdentity(const std::vector<SourceTable>& tables) {
  for (const SourceTable& table : tables) {
    if (table.unfollowed.empty()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the table ", table.unfollowed,
        " has no primary key: published like this, PostgreSQL would "
        "refuse every UPDATE and DELETE of it. Add a primary key, or run: ALTER TABLE ",
        table.unfollowed, " REPLICA IDENTITY FULL"));
  }
  return absl::OkStatus();
}

struct Published {
  std::set<std::string> tables;  // Quoted.
  std::string filtered;          // A table with a row filter.
};

absl::StatusOr<Published> ReadPublished(Postgres& postgres, const std::string& name) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      // As JSON, for PostgreSQL 14 has no such column.
      absl::StrCat(
          "SELECT schemaname, tablename, pg_catalog.to_jsonb(t)->>'rowfilter' ",
          "FROM pg_catalog.pg_publication_tables t WHERE pubname = ", postgres.Quote(name)),
      absl::StrCat("read the publication ", name));
  if (!rows.ok()) return rows.status();
  Published published;
  for (int i = 0; i < rows->size(); ++i) {
    const std::string table = absl::StrCat(Postgres::QuoteName(rows->text(i, 0)), ".",
                                           Postgres::QuoteName(rows->text(i, 1)));
    published.tables.insert(table);
    if (!rows->null(i, 2)) published.filtered = table;
  }
  return published;
}

absl::Status AddTables(Postgres& postgres, const std::string& name,
                       const std::vector<SourceTable>& tables) {
  const absl::StatusOr<Published> published = ReadPublished(postgres, name);
  if (!published.ok()) return published.status();
  std::vector<std::string> missing;
  for (const SourceTable& table : tables) {
    const std::string quoted = table.QuotedName();
    if (published->filtered == quoted) {
      return absl::FailedPreconditionError(
          absl::StrCat("the publication ", name, " has a row filter on ", quoted,
                       ": rows that it hides would stay in Fastpath as they were. Publish the "
                       "table without one"));
    }
    if (!published->tables.contains(quoted)) missing.push_back(quoted);
  }
  if (missing.empty()) return absl::OkStatus();
  return ChangePublication(postgres,
                           absl::StrCat("ALTER PUBLICATION ", Postgres::QuoteName(name),
                                        " ADD TABLE ", TableList(missing)),
                           absl::StrCat("add ", TableList(missing), " to the publication ", name));
}

}  // namespace

absl::Status EnsurePublication(Postgres& postgres, const std::string& name,
                               const std::vector<SourceTable>& tables) {
  if (absl::Status status = CheckIdentity(tables); !status.ok()) return status;
  const absl::StatusOr<Rows> found = postgres.Query(
      absl::StrCat("SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate, pubviaroot ",
                   "FROM pg_catalog.pg_publication WHERE pubname = ", postgres.Quote(name)),
      absl::StrCat("look for the publication ", name));
  if (!found.ok()) return found.status();
  const std::string quoted = Postgres::QuoteName(name);
  if (found->size() == 0) {
    std::vector<std::string> names;
    for (const SourceTable& table : tables) names.push_back(table.QuotedName());
    return ChangePublication(
        postgres,
        absl::StrCat("CREATE PUBLICATION ", quoted, names.empty() ? "" : " FOR TABLE ",
                     TableList(names), " WITH (publish_via_partition_root = true)"),
        absl::StrCat("make the publication ", name));
  }
  if (!found->truth(0, 0) || !found->truth(0, 1)) {
    absl::Status status = ChangePublication(
        postgres,
        absl::StrCat("ALTER PUBLICATION ", quoted, " SET (publish = 'insert, update, delete, ",
                     "truncate', publish_via_partition_root = true)"),
        absl::StrCat("let the publication ", name, " tell all changes"));
    if (!status.ok()) return status;
  }
  return AddTables(postgres, name, tables);
}

}  // namespace fastpath::hybrid
