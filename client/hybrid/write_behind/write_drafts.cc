#include "client/hybrid/write_behind/write_drafts.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/write_behind/row_statements.h"

namespace fastpath::hybrid {
namespace {

constexpr char kAsWriteBehind[] = "SET LOCAL fastpath.write_behind = 'drafts'; ";
// If versions are ahead of the log time, each save adds only 1. A save that got the row's version
// would count as written.
constexpr uint64_t kOvertakeBy = 1000;

absl::StatusOr<Row> DraftColumnsOf(const EntityTable& table, const client::OwedRow& owed) {
  absl::StatusOr<Row> row = OwedColumns(table, Led::kDrafts, owed);
  if (!row.ok()) return row;
  (*row)[table.binding().mapping.id_column()] = Datum::Of(owed.row);
  (*row)[table.binding().mapping.version_column()] = Datum::Of(absl::StrCat(owed.saved));
  return row;
}

// The drafts that a row with this version lacks. Either store may have been set back.
client::OwedRow SavedAfter(client::OwedRow owed, uint64_t version) {
  for (const auto& [name, saved] : owed.older) {
    std::erase(owed.removed, name);
    if (saved <= version) {
      owed.values.Apply({{name, std::nullopt}});
    } else if (owed.values.Find(name) == nullptr) {
      owed.removed.push_back(name);
    }
  }
  return owed;
}

// One call of WriteDrafts.
class DraftsWrite {
 public:
  DraftsWrite(Postgres& postgres, const EntityTable& table, const OwedRows& owed,
              IfLocked if_locked)
      : postgres_(postgres),
        table_(table),
        owed_(owed),
        if_locked_(if_locked),
        statements_(postgres, table, Led::kDrafts),
        versions_(owed.size()),
        outcomes_(owed.size()) {}

  absl::StatusOr<std::vector<RowOutcome>> Run() && {
    Places pending;
    for (size_t place = 0; place < owed_.size(); ++place) {
      outcomes_[place].kind = Kind::kStale;
      if (!owed_[place]->values.empty() || !owed_[place]->removed.empty()) pending.push_back(place);
    }
    absl::StatusOr<Places> left = LockOlderRows(pending);
    if (left.ok()) left = Update(*left);
    // Such a row has changed between the statement's snapshot and its lock, or else was skipped.
    if (left.ok()) left = LockOlderRows(*left);
    if (!left.ok()) return left.status();
    for (const size_t place : *left)
      outcomes_[place] = {Kind::kRefused, absl::InvalidArgumentError("a trigger skips its UPDATE")};
    return std::move(outcomes_);
  }

 private:
  using Kind = RowOutcome::Kind;
  using Places = std::vector<size_t>;  // Indexes in `owed_`.

  static RowStatements::List ListOf(const std::vector<Row>& rows) {
    RowStatements::List list;
    for (const Row& row : rows) list.push_back(&row);
    return list;
  }

  // No projection may ever come for a draft without an id, if its key has no row.
  RowOutcome WithoutRow(const client::OwedRow& owed) const {
    if (!owed.row.empty()) return {Kind::kUnknownRow};
    if (owed.values.empty()) return {Kind::kStale};
    return {Kind::kRefused,
            absl::NotFoundError(absl::StrCat(table_.relation().schema, ".", table_.relation().name,
                                             " has no row with this key"))};
  }

  // Returns the drafts whose locked rows have their ids and lower versions, and decides all others.
  absl::StatusOr<Places> LockOlderRows(const Places& places) {
    Places asked;
    std::vector<Row> keys;
    for (const size_t place : places) {
      outcomes_[place] = WithoutRow(*owed_[place]);
      std::optional<Row> key = KeyRowOf(table_, owed_[place]->key);
      if (key) asked.push_back(place), keys.push_back(*std::move(key));
    }
    Places older;
    if (asked.empty()) return older;
    const absl::StatusOr<Rows> rows =
        postgres_.Query(statements_.Lock(ListOf(keys), if_locked_), WritingTo(table_));
    if (!rows.ok()) return rows.status();
    for (int i = 0; i < rows->size(); ++i) {
      const size_t place = asked[NumberOf<size_t>(rows->text(i, 0))];
      const client::OwedRow& owed = *owed_[place];
      const auto version = NumberOf<uint64_t>(rows->text(i, rows->columns() - 1));
      if (rows->text(i, rows->columns() - 2) != owed.row || version > owed.saved) {
        outcomes_[place] = {Kind::kUnknownRow};
      } else if (!rows->truth(i, 1)) {
        outcomes_[place] = {Kind::kLocked};
      } else if (version == owed.saved) {
        outcomes_[place] = {Kind::kStale};  // The lock's commit also flushes that of the save.
      } else {
        versions_[place] = version;
        older.push_back(place);
      }
    }
    return older;
  }

  // Returns the drafts that the statement has not changed.
  absl::StatusOr<Places> Update(const Places& places) {
    Places sent;
    std::vector<Row> rows;
    for (const size_t place : places) {
      const client::OwedRow& owed = *owed_[place];
      absl::StatusOr<Row> row = owed.older.empty()
                                    ? DraftColumnsOf(table_, owed)
                                    : DraftColumnsOf(table_, SavedAfter(owed, versions_[place]));
      outcomes_[place] = {Kind::kRefused, row.status()};
      if (row.ok()) sent.push_back(place), rows.push_back(*std::move(row));
    }
    if (sent.empty()) return sent;
    const absl::StatusOr<Rows> changed =
        postgres_.Query(kAsWriteBehind + statements_.Update(ListOf(rows)), WritingTo(table_));
    if (!changed.ok()) return changed.status();
    for (int i = 0; i < changed->size(); ++i)
      outcomes_[sent[NumberOf<size_t>(changed->text(i, 0))]].kind = Kind::kWritten;
    std::erase_if(sent, [&](size_t place) { return outcomes_[place].kind == Kind::kWritten; });
    return sent;
  }

  Postgres& postgres_;
  const EntityTable& table_;
  const OwedRows& owed_;
  const IfLocked if_locked_;
  const RowStatements statements_;
  std::vector<uint64_t> versions_;  // Those of the locked rows.
  std::vector<RowOutcome> outcomes_;
};

}  // namespace

absl::StatusOr<std::vector<RowOutcome>> WriteDrafts(Postgres& postgres, const EntityTable& table,
                                                    const OwedRows& rows, IfLocked if_locked) {
  return DraftsWrite(postgres, table, rows, if_locked).Run();
}

absl::StatusOr<std::optional<client::Update>> UpdateToColumns(Postgres& postgres,
                                                              const EntityTable& table,
                                                              const client::OwedRow& draft) {
  const absl::StatusOr<std::string> where = WhereKeyIs(postgres, table, draft.key);
  if (!where.ok()) return where.status();
  const auto name = [&](size_t column) {
    return Postgres::QuoteName(table.relation().columns[column].name);
  };
  std::string sql = "SELECT " + name(table.binding().mapping.id_column());
  for (const EntityTable::Field& field : table.fields()) {
    if (field.draft) absl::StrAppend(&sql, ", ", name(field.column));
  }
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(sql, " FROM ", QuotedTable(table.relation()), *where), "read a draft's row");
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0 || rows->text(0, 0) != draft.row) return std::nullopt;
  client::Update update;
  int place = 0;
  for (const EntityTable::Field& field : table.fields()) {
    if (!field.draft) continue;
    const client::Path path{client::Path::Step(field.attribute)};
    if (rows->null(0, ++place)) {
      update.Remove(path);
      continue;
    }
    const absl::StatusOr<client::Value> value = field.reader.Read(rows->text(0, place));
    if (!value.ok()) return value.status();
    update.Set(path, *value);
  }
  return update;
}

absl::Status OvertakeDraft(Postgres& postgres, const EntityTable& table,
                           const client::OwedRow& draft, bool equals_columns) {
  const uint64_t version = draft.saved + (equals_columns ? 0 : kOvertakeBy);
  const absl::StatusOr<Row> row =
      DraftColumnsOf(table, {.key = draft.key, .row = draft.row, .saved = version});
  if (!row.ok()) return row.status();
  const RowStatements statements(postgres, table, Led::kDrafts);
  return postgres.Query(kAsWriteBehind + statements.Update({&*row}), WritingTo(table)).status();
}

}  // namespace fastpath::hybrid
