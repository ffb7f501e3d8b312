#include "client/hybrid/verify/rows.h"

#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kPageRows = 5000;        // Of one statement, and so of one snapshot.
constexpr size_t kPieceBytes = 4u << 20;  // The last row may exceed it.
constexpr uint64_t kHashes = 1u << 30;    // A sample has the keys whose hash is below a limit.
constexpr int kVersionColumns = 3;

// ("id", "line"), without brackets around a single one.
template <class Each>
std::string List(size_t size, Each each) {
  std::string list;
  for (size_t i = 0; i < size; ++i) absl::StrAppend(&list, i == 0 ? "" : ", ", each(i));
  return size == 1 ? list : absl::StrCat("(", list, ")");
}

std::string Names(const Relation& relation, const std::vector<size_t>& columns) {
  return List(columns.size(),
              [&](size_t i) { return Postgres::QuoteName(relation.columns[columns[i]].name); });
}

std::string Values(const Postgres& postgres, const std::vector<std::string>& texts) {
  return List(texts.size(), [&](size_t i) { return postgres.Quote(texts[i]); });
}

// PostgreSQL cannot read the text as a value of the column's type. So no row has it.
bool IsNoValue(const absl::Status& status) { return SqlState(status).starts_with("22"); }

}  // namespace

// Also selects a version of the row: a change moves it, or gives it another xmin.
std::string RowReader::Select() const {
  const char* const version = relation().query.empty()
                                  ? "tableoid, ctid, xmin, "
                                  : "'', '', pg_catalog.md5(result::text), ";  // It has no ctid.
  return absl::StrCat("SELECT ", version, QuotedColumns(relation()), " FROM ",
                      QuotedTable(relation()));
}

absl::StatusOr<std::optional<FoundRow>> RowReader::Read(const Rows& rows, int row) const {
  const BoundMapping& mapping = binding_->mapping;
  RowChange change;
  change.relation = relation().id;
  change.now = RowOf(rows, row, kVersionColumns);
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

absl::StatusOr<FoundRows> RowReader::Find(Postgres& postgres, std::vector<RowKey>& keys) const {
  FoundRows found;
  const absl::Status status = Find(postgres, std::span(keys), found);
  if (!status.ok()) return status;
  return found;
}

absl::Status RowReader::Find(Postgres& postgres, std::span<RowKey> keys, FoundRows& found) const {
  std::string wanted;
  for (const RowKey& key : keys) {
    if (key.columns.empty()) continue;
    absl::StrAppend(&wanted, wanted.empty() ? "" : ", ", Values(postgres, key.columns));
  }
  if (wanted.empty()) return absl::OkStatus();
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(Select(), " WHERE ", Names(relation(), keys_.columns()), " IN (", wanted, ")"),
      absl::StrCat("read rows of ", QuotedTable(relation())));
  if (IsNoValue(rows.status())) {
    if (keys.size() == 1) {
      keys[0].columns.clear();
      return absl::OkStatus();
    }
    const size_t half = keys.size() / 2;
    const absl::Status status = Find(postgres, keys.first(half), found);
    return status.ok() ? Find(postgres, keys.subspan(half), found) : status;
  }
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    absl::StatusOr<std::optional<FoundRow>> row = Read(*rows, i);
    if (!row.ok()) return row.status();
    if (!*row) continue;
    std::string key = KeyBytes((*row)->item.key);
    const auto [place, first] = found.emplace(std::move(key), **std::move(row));
    if (!first) place->second.fits = false;
  }
  return absl::OkStatus();
}

// ------------------------------------------------------------------------ pages

std::string RowPages::Where() const {
  std::string where;
  if (sample_.part < 1) {
    absl::StrAppend(&where, " WHERE pg_catalog.hashtextextended(ROW(",
                    Names(reader_.relation(), reader_.keys().columns()), ")::text, ",
                    static_cast<int64_t>(sample_.seed >> 1), ") & ", kHashes - 1, " < ",
                    std::llround(sample_.part * kHashes));
  }
  if (last_.empty()) return where;
  return absl::StrCat(where, where.empty() ? " WHERE " : " AND ",
                      Names(table_.relation, table_.key), " > ", Values(postgres_, last_));
}

std::string RowPages::Order() const {
  if (table_.key.empty()) return "";  // All in one statement.
  std::string names;
  for (const size_t column : table_.key) {
    absl::StrAppend(&names, names.empty() ? "" : ", ",
                    Postgres::QuoteName(table_.relation.columns[column].name));
  }
  return absl::StrCat(" ORDER BY ", names, " LIMIT ", kPageRows);
}

absl::Status RowPages::BeginPage() {
  in_page_ = true;
  page_rows_ = 0;
  return postgres_.BeginRows(absl::StrCat(reader_.Select(), Where(), Order()),
                             absl::StrCat("read the rows of ", QuotedTable(table_.relation)));
}

absl::StatusOr<std::vector<FoundRow>> RowPages::Next() {
  std::vector<FoundRow> piece;
  size_t bytes = 0;
  while (!done_ && piece.size() < kPieceRows && bytes < kPieceBytes) {
    if (!in_page_) {
      if (absl::Status status = BeginPage(); !status.ok()) return status;
    }
    const absl::StatusOr<std::optional<Rows>> rows = postgres_.NextRow();
    if (!rows.ok()) return rows.status();
    if (!*rows) {
      in_page_ = false;
      done_ = table_.key.empty() || page_rows_ < kPageRows;
      continue;
    }
    ++page_rows_;
    last_.clear();
    for (const size_t column : table_.key) {
      last_.emplace_back((*rows)->text(0, kVersionColumns + static_cast<int>(column)));
    }
    absl::StatusOr<std::optional<FoundRow>> row = reader_.Read(**rows, 0);
    if (!row.ok()) return row.status();
    if (!*row) continue;
    bytes += model::ItemSizeBytes((*row)->item.values);
    piece.push_back(**std::move(row));
  }
  return piece;
}

}  // namespace fastpath::hybrid
