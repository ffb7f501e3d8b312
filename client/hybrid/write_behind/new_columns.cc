#include "client/hybrid/write_behind/new_columns.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "client/hybrid/write_behind/row_statements.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

constexpr uint32_t kNewColumnsPageItems = 100;

absl::StatusOr<Row> RowWith(const EntityTable& table, const RowKey& key, const client::Item& item,
                            const std::vector<std::string>& attributes) {
  Row row(table.relation().columns.size(), Datum::Unchanged());
  for (const std::string& name : attributes) {
    const client::Value* const value = item.Find(name);
    if (value == nullptr) continue;
    const EntityTable::Field& field = *table.Find(name);
    absl::StatusOr<Datum> datum = table.ToDatum(field, *value);
    if (!datum.ok()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "correct the item \"", absl::Utf8SafeCEscape(KeyValueText(key.item.partition)),
          "\": ", datum.status().message()));
    }
    row[field.column] = *std::move(datum);
  }
  for (size_t i = 0; i < key.columns.size(); ++i)
    row[table.key_columns()[i]] = Datum::Of(key.columns[i]);
  return row;
}

// Reads the items after it has locked their versions. So write-behind cannot commit a newer value
// in between.
absl::Status WriteInTransaction(client::Client& client, Postgres& postgres,
                                const EntityTable& table, const std::vector<RowKey>& keys,
                                const std::vector<std::string>& attributes) {
  std::vector<client::OwedRow> named;
  for (const RowKey& key : keys) named.push_back({.key = key.item});
  OwedRows versions;
  for (const client::OwedRow& each : named) versions.push_back(&each);
  if (const auto locked = LockVersions(postgres, versions, IfLocked::kWait); !locked.ok())
    return locked.status();
  const absl::StatusOr<std::vector<client::BatchItem>> items = ReadItems(client, keys);
  if (!items.ok()) return items.status();
  std::vector<Row> rows;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!(*items)[i].item) continue;
    absl::StatusOr<Row> row = RowWith(table, keys[i], *(*items)[i].item, attributes);
    if (!row.ok()) return row.status();
    rows.push_back(*std::move(row));
  }
  RowStatements::List list;
  for (const Row& row : rows) list.push_back(&row);
  const std::string update = RowStatements(postgres, table, Led::kRows).Update(list);
  return postgres
      .Query(absl::StrCat("SET LOCAL fastpath.write_behind = 'rows'; ", update, "; COMMIT"),
             absl::StrCat("fill the new columns of ", table.mapping().name))
      .status();
}

}  // namespace

std::vector<std::string> NewAttributes(const EntityTable& table, const api::Table& target) {
  const api::WriteBehind& settings = target.write_behind();
  std::vector<std::string> names;
  if (!settings.items() || settings.unfed()) return names;
  for (const EntityTable::Field& field : table.fields()) {
    if (!absl::c_linear_search(settings.attributes(), field.attribute))
      names.push_back(field.attribute);
  }
  return names;
}

absl::Status CheckNoNewSecret(client::Client& client, const EntityTable& table) {
  Names left = table.binding().mapping.left_secrets();
  if (left.empty()) return absl::OkStatus();
  const auto record = Records(client, table.mapping().pair).ReadMapping(table.mapping().name);
  if (!record.ok()) return record.status();
  std::erase_if(left, [&](const std::string& column) {
    return *record && StayedOutAsSecret(table.relation(), column, (*record)->fingerprint);
  });
  if (left.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("new columns are not written behind, since they are named like secrets (",
                   Printable(absl::StrJoin(left, ", ")),
                   "): set leave_secrets = false and run `fastpath-pair mode ",
                   table.mapping().name, " fastpath`, or name them in `leave`"));
}

absl::Status WriteAttributes(client::Client& client, Postgres& postgres, const EntityTable& table,
                             const std::vector<std::string>& attributes) {
  const KeyReader reader(std::make_shared<Binding>(table.binding()));
  client::Pages pages(client, table.mapping().into,
                      client::ScanOptions().Limit(kNewColumnsPageItems));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", table.mapping().into));
    std::vector<RowKey> keys;
    for (const client::Item& item : page->items) {
      const auto has = [&](const std::string& name) { return item.Find(name) != nullptr; };
      std::optional<RowKey> key = reader.Read(item);
      if (key && absl::c_any_of(attributes, has)) keys.push_back(*std::move(key));
    }
    if (keys.empty()) continue;
    absl::Status status = postgres.Query("BEGIN", "begin a transaction").status();
    if (status.ok()) status = WriteInTransaction(client, postgres, table, keys, attributes);
    if (status.ok()) continue;
    postgres.Query("ROLLBACK", "end a transaction").IgnoreError();
    return status;
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
