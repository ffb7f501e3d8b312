#include "client/hybrid/commands/newer_saves.h"

#include <optional>
#include <utility>

#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/row_statements.h"

namespace fastpath::hybrid {
namespace {

absl::Status HasNewerSave() {
  return absl::FailedPreconditionError(
      "its item has a newer save. Compare the two, and save the value yourself");
}

// A draft that differs from its column is a save that PostgreSQL has lost.
absl::StatusOr<client::Condition> RequireDraftsOfRow(Postgres& postgres, const EntityTable& table,
                                                     const Row& key, const client::Item& item) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      RowStatements(postgres, table, Led::kDrafts).Select({&key}), "read the row of a draft");
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return absl::FailedPreconditionError("its key has no row: insert one");
  const absl::StatusOr<client::Item> columns = table.DraftsOf(RowOf(*rows, 0, 1));
  if (!columns.ok()) return columns.status();
  client::Condition unchanged;
  for (const EntityTable::Field& field : table.fields()) {
    if (!field.draft) continue;
    const client::Value* const draft = item.Find(field.attribute);
    if (draft != nullptr && !field.Gives(*draft, columns->Find(field.attribute)))
      return HasNewerSave();
    const client::Path path{client::Path::Step(field.attribute)};
    unchanged = std::move(unchanged) &&
                (draft != nullptr ? client::Attr(path) == *draft : client::AttrNotExists(path));
  }
  return unchanged;
}

// An owed row goes only after PostgreSQL has its version, so this order misses no save.
absl::Status CheckNoSaveAfter(client::Client& client, Postgres& postgres,
                              const client::OwedRow& ended) {
  const auto owed = client.GetOwed(ended.key).Wait();
  if (!owed.ok()) return ToStatus(owed.failure(), "read an owed row");
  if (*owed && (*owed)->version > ended.version) return HasNewerSave();
  const absl::StatusOr<std::vector<uint64_t>> written = ReadVersions(postgres, {&ended});
  if (!written.ok()) return written.status();
  return written->front() > ended.version ? HasNewerSave() : absl::OkStatus();
}

}  // namespace

absl::StatusOr<client::Condition> RequireNoNewerSave(client::Client& client, Postgres& postgres,
                                                     const std::vector<Mapping>& mappings,
                                                     const client::Key& key, uint64_t version) {
  const auto got = client.Get(key).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read its item");
  if (absl::Status status = CheckNoSaveAfter(client, postgres, {.key = key, .version = version});
      !status.ok())
    return status;
  for (const Mapping& mapping : mappings) {
    if (mapping.into != key.table || mapping.write_behind.empty()) continue;
    const absl::StatusOr<EntityTable> table = EntityTable::Read(postgres, client, mapping);
    if (!table.ok()) return table.status();
    if (const std::optional<Row> row = KeyRowOf(*table, key))
      return RequireDraftsOfRow(postgres, *table, *row, got->item.value_or(client::Item()));
  }
  return absl::FailedPreconditionError("no mapping has drafts under its key now");
}

}  // namespace fastpath::hybrid
