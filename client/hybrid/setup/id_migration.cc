#include "client/hybrid/setup/id_migration.h"

#include "absl/strings/substitute.h"

namespace fastpath::hybrid {
namespace {

// Bit 16 of `tgtype` stands for UPDATE.
constexpr char kIdMigrationQuery[] = R"(
SELECT (SELECT count(*) = 2 FROM pg_attribute WHERE attrelid = c.oid AND attname IN ($2, $3)),
  (SELECT string_agg(DISTINCT tgname, ', ') FROM pg_trigger
    WHERE (tgrelid = c.oid OR tgrelid IN (SELECT relid FROM pg_partition_tree(c.oid)))
      AND tgtype & 16 <> 0 AND tgattr = '' AND tgenabled <> 'D' AND NOT tgisinternal
      AND tgname !~ '^(zz_)?fastpath_'),
  (SELECT string_agg(pubname, ', ') FROM pg_publication_tables
    WHERE (schemaname, tablename) = ($0, $1) AND pubname <> $4)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE (nspname, relname) = ($0, $1))";

}  // namespace

std::vector<std::string> IdMigration::Notes(bool batches) const {
  std::vector<std::string> notes;
  if (done) return notes;
  if (batches && !triggers.empty())
    notes.push_back("filling the ids in batches fires these triggers for every row: " + triggers);
  if (!publications.empty())
    notes.push_back("the subscribers of these publications need the columns first: " +
                    publications);
  return notes;
}

absl::StatusOr<IdMigration> ReadIdMigration(Postgres& postgres, const Mapping& mapping,
                                            const std::string& own_publication) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::Substitute(kIdMigrationQuery, postgres.Quote(mapping.schema),
                       postgres.Quote(mapping.table), postgres.Quote(mapping.row_id),
                       postgres.Quote(mapping.draft_version), postgres.Quote(own_publication)),
      "look at the table of mapping " + mapping.name);
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return IdMigration();
  return IdMigration{rows->truth(0, 0), std::string(rows->text(0, 1)),
                     std::string(rows->text(0, 2))};
}

}  // namespace fastpath::hybrid
