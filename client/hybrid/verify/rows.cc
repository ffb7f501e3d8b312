#include "client/hybrid/verify/rows.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/join/sql.h"

namespace fastpath::hybrid {
namespace {

// PostgreSQL cannot read the text as a value of the column's type. So no row has it.
bool IsNoValue(const absl::Status& status) { return SqlState(status).starts_with("22"); }

}  // namespace

std::string SqlColumns(const Relation& relation, const std::vector<size_t>& columns) {
  return absl::StrJoin(columns, ", ", [&](std::string* out, size_t column) {
    out->append(Postgres::QuoteName(relation.columns[column].name));
  });
}

std::string SqlValues(const Postgres& postgres, const std::vector<std::string>& texts) {
  return absl::StrJoin(texts, ", ", [&](std::string* out, const std::string& text) {
    out->append(postgres.Quote(text));
  });
}

// Also selects a version of the row: a change moves it, or gives it another xmin.
std::string RowReader::Select() const {
  const char* const version = relation().query.empty()
                                  ? "tableoid, ctid, xmin, "
                                  : "'', '', pg_catalog.md5(result::text), ";  // It has no ctid.
  return absl::StrCat(InZone(relation().time_zone), "SELECT ", version, ColumnsForItem(relation()),
                      " FROM ", QuotedTable(relation()));
}

absl::StatusOr<std::optional<FoundRow>> RowReader::Read(const Rows& rows, int row) const {
  const BoundMapping& mapping = binding_->mapping;
  RowChange change;
  change.relation = relation().id;
  change.now = RowForItem(rows, row, kVersionColumns);
  std::vector<std::string> columns;
  for (const size_t column : keys_.columns()) columns.push_back(change.now[column].text);
  absl::StatusOr<std::vector<client::Projection>> items = mapping.Projections(change, {});
  const bool fits = items.ok();
  if (absl::IsInvalidArgument(items.status())) {
    change.kind = RowChange::Kind::kDelete;
    change.old = std::exchange(change.now, {});
    items = mapping.Departures(change, {});
  }
  if (!items.ok()) return items.status();
  if (items->empty()) return std::nullopt;
  std::string version =
      absl::StrJoin({std::string(rows.text(row, 0)), std::string(rows.text(row, 1)),
                     std::string(rows.text(row, 2))},
                    " ");
  return FoundRow{std::move(items->front()), std::move(columns), std::move(version), fits};
}

UnfitRow RowReader::Unfit(const Postgres& postgres, const Rows& rows, int row) const {
  const BoundMapping& mapping = binding_->mapping;
  RowChange change;
  change.relation = relation().id;
  change.now = RowForItem(rows, row, kVersionColumns);
  UnfitRow unfit;
  unfit.name = mapping.RowNames(change).front();
  unfit.reason = std::string(mapping.Projections(change, {}).status().message());
  if (absl::StatusOr<client::Key> key = mapping.KeyOf(change.now); key.ok()) {
    unfit.item = *std::move(key);
  }
  const auto version = [&](int column) { return postgres.Quote(rows.text(row, column)); };
  if (relation().query.empty()) {
    unfit.unchanged = absl::StrCat("tableoid = ", version(0), " AND ctid = ", version(1),
                                   " AND xmin = ", version(2));
    return unfit;
  }
  unfit.unchanged = absl::StrCat("pg_catalog.md5(result::text) = ", version(2));
  for (const size_t column : keys_.columns()) {
    const Datum& datum = change.now[column];
    if (datum.kind != Datum::Kind::kText) continue;
    absl::StrAppend(&unfit.unchanged, " AND ", SqlColumns(relation(), {column}), " = ",
                    postgres.Quote(datum.text));
  }
  return unfit;
}

absl::StatusOr<bool> RowReader::IsUnchanged(Postgres& postgres, const UnfitRow& row) const {
  const std::string table = QuotedTable(relation());
  const absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat(InZone(relation().time_zone), "SELECT FROM ", table, " WHERE ",
                                  row.unchanged, " LIMIT 1"),
                     absl::StrCat("read a row of ", table));
  if (!rows.ok()) return rows.status();
  return rows->size() > 0;
}

absl::StatusOr<FoundRows> RowReader::Find(Postgres& postgres, std::vector<RowKey>& keys,
                                          bool values) const {
  FoundRows found;
  const absl::Status status = Find(postgres, std::span(keys), values, found);
  if (!status.ok()) return status;
  return found;
}

absl::Status RowReader::Find(Postgres& postgres, std::span<RowKey> keys, bool values,
                             FoundRows& found) const {
  std::string wanted;
  for (const RowKey& key : keys) {
    if (key.columns.empty()) continue;
    absl::StrAppend(&wanted, wanted.empty() ? "(" : ", (", SqlValues(postgres, key.columns), ")");
  }
  if (wanted.empty()) return absl::OkStatus();
  const std::string sql = absl::StrCat(
      Select(), " WHERE (", SqlColumns(relation(), keys_.columns()), ") IN (", wanted, ")");
  const std::string trying = absl::StrCat("read rows of ", QuotedTable(relation()));
  const absl::StatusOr<Rows> rows = postgres.Query(sql, trying);
  if (IsNoValue(rows.status())) {
    if (keys.size() == 1) {
      // The error may also come from a row that exists, such as a division by zero in a query.
      if (!IsNoValue(postgres.Query(sql + " LIMIT 0", trying).status())) return rows.status();
      keys[0].columns.clear();
      return absl::OkStatus();
    }
    const size_t half = keys.size() / 2;
    const absl::Status status = Find(postgres, keys.first(half), values, found);
    return status.ok() ? Find(postgres, keys.subspan(half), values, found) : status;
  }
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    absl::StatusOr<std::optional<FoundRow>> row = Read(*rows, i);
    if (!row.ok()) return row.status();
    if (!*row) continue;
    if (!values) (*row)->item.values = {};
    if (!values) (*row)->item.drafts.reset();
    std::string key = KeyBytes((*row)->item.key);
    const auto [place, first] = found.emplace(std::move(key), **std::move(row));
    if (first) continue;
    place->second.fits = false;
    place->second.shared = true;
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
