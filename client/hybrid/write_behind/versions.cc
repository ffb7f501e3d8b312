#include "client/hybrid/write_behind/versions.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/key.h"

namespace fastpath::hybrid {
namespace {

// The free space in each page lets PostgreSQL raise a version without touching the index.
constexpr char kMakeVersions[] = R"(CREATE TABLE IF NOT EXISTS fastpath_pair.versions (
  target text COLLATE "C", key text[] COLLATE "C", version bigint NOT NULL, PRIMARY KEY (target, key)
) WITH (fillfactor = 50);)";

constexpr char kSameItem[] = "had.target = item.target AND had.key = item.key";

// A relation `item` with the columns place, target, key and version. If the target were a constant,
// the planner would take a new target for rare, and read all its versions.
std::string VersionValues(const Postgres& postgres, const OwedRows& rows) {
  const std::string target = postgres.Quote(rows.front()->key.table);
  std::string sql = "(VALUES ";
  for (size_t i = 0; i < rows.size(); ++i) {
    const client::Key& key = rows[i]->key;
    absl::StrAppend(&sql, i == 0 ? "(" : ",(", i, ",", target, ",ARRAY[",
                    postgres.Quote(KeyValueText(key.partition)));
    if (key.sort) absl::StrAppend(&sql, ",", postgres.Quote(KeyValueText(*key.sort)));
    absl::StrAppend(&sql, "],", rows[i]->version, ")");
  }
  return sql + ") item (place, target, key, version)";
}

}  // namespace

const OwnTable kVersionsTable{
    .name = "versions",
    .contents = "the versions of rows",
    .definition = kMakeVersions,
    .privileges = "SELECT, INSERT, UPDATE",
    .trial =
        "EXPLAIN INSERT INTO fastpath_pair.versions TABLE fastpath_pair.versions; "
        "EXPLAIN UPDATE fastpath_pair.versions SET version = 0"};

std::string OwnTable::Sql() const { return absl::StrCat(kMakeSchema, definition); }

absl::StatusOr<bool> OwnTable::Exists(Postgres& postgres) const {
  const absl::StatusOr<Rows> found = postgres.Query(
      absl::StrCat("SELECT FROM pg_catalog.pg_tables WHERE schemaname = 'fastpath_pair' ",
                   "AND tablename = '", name, "'"),
      absl::StrCat("look for the table fastpath_pair.", name));
  if (!found.ok()) return found.status();
  return found->size() > 0;
}

absl::Status OwnTable::Ensure(Postgres& postgres) const {
  const absl::StatusOr<bool> there = Exists(postgres);
  if (!there.ok() || *there) return there.status();
  // Statements that are sent together are one transaction.
  absl::Status made =
      postgres
          .Query(absl::StrCat("SET LOCAL client_min_messages = warning; ", Sql()),
                 absl::StrCat("make the table fastpath_pair.", name,
                              "; `fastpath-pair check --config FILE` prints its SQL"))
          .status();
  // Another program may have made it at the same time.
  if (absl::IsFailedPrecondition(made) && Exists(postgres).value_or(false)) return absl::OkStatus();
  return made;
}

absl::Status OwnTable::Check(Postgres& postgres) const {
  return postgres.Query(trial, absl::StrCat("use the table fastpath_pair.", name)).status();
}

absl::StatusOr<std::vector<std::optional<uint64_t>>> LockVersions(Postgres& postgres,
                                                                  const OwedRows& rows,
                                                                  IfLocked if_locked) {
  const std::string items = VersionValues(postgres, rows);
  // ON CONFLICT alone would wait for a transaction that has raised the version. Writers lock in the
  // order of the keys, so that they do not deadlock.
  const absl::StatusOr<Rows> locked = postgres.Query(
      absl::StrCat("INSERT INTO fastpath_pair.versions SELECT target, key, 0 FROM ", items,
                   " WHERE NOT EXISTS (SELECT FROM fastpath_pair.versions had WHERE ", kSameItem,
                   ") ORDER BY key ON CONFLICT DO NOTHING; ",
                   "SELECT item.place, had.version FROM ", items,
                   " JOIN fastpath_pair.versions had ON ", kSameItem,
                   " ORDER BY had.key FOR NO KEY UPDATE OF had",
                   if_locked == IfLocked::kSkip ? " SKIP LOCKED" : ""),
      "lock the versions of rows");
  if (!locked.ok()) return locked.status();
  std::vector<std::optional<uint64_t>> versions(rows.size());
  for (int i = 0; i < locked->size(); ++i) {
    versions[NumberOf<size_t>(locked->text(i, 0))] = NumberOf<uint64_t>(locked->text(i, 1));
  }
  return versions;
}

absl::Status RaiseVersions(Postgres& postgres, const OwedRows& rows) {
  return postgres
      .Query(absl::StrCat("UPDATE fastpath_pair.versions had SET version = item.version FROM ",
                          VersionValues(postgres, rows), " WHERE ", kSameItem,
                          " AND had.version < item.version"),
             "raise the versions of rows")
      .status();
}

absl::Status LowerVersions(Postgres& postgres, const OwedRows& rows) {
  return postgres
      .Query(absl::StrCat("UPDATE fastpath_pair.versions had SET version = item.version - 1 FROM ",
                          VersionValues(postgres, rows), " WHERE ", kSameItem),
             "lower the versions of rows")
      .status();
}

}  // namespace fastpath::hybrid
