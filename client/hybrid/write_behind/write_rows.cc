#include "client/hybrid/write_behind/write_rows.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/write_behind/row_statements.h"

namespace fastpath::hybrid {

std::string WritingTo(const EntityTable& table) {
  return absl::StrCat("write to ", table.relation().schema, ".", table.relation().name);
}

absl::StatusOr<Row> OwedColumns(const EntityTable& table, Led led, const client::OwedRow& owed) {
  const auto written = [&](const std::string& attribute) {
    const EntityTable::Field* const field = table.Find(attribute);
    return field != nullptr && (field->draft || led == Led::kRows) ? field : nullptr;
  };
  Row row(table.relation().columns.size(), Datum::Unchanged());
  for (const std::string& attribute : owed.removed) {
    if (const EntityTable::Field* const field = written(attribute)) row[field->column] = Datum();
  }
  for (const auto& [attribute, value] : owed.values) {
    const EntityTable::Field* const field = written(attribute);
    if (field == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat("mapping \"", table.mapping().name,
                                                     "\" does not write the attribute \"",
                                                     attribute, "\" behind"));
    }
    absl::StatusOr<Datum> datum = table.ToDatum(*field, value);
    if (!datum.ok()) return datum.status();
    // The TTL attribute has whole seconds. Another attribute of its column is more exact.
    const bool yields = attribute == table.mapping().ttl_attribute() &&
                        row[field->column].kind == Datum::Kind::kText;
    if (!yields) row[field->column] = *std::move(datum);
  }
  absl::StatusOr<std::vector<std::string>> key = table.KeyTexts(owed.key);
  if (!key.ok()) return key.status();
  for (size_t i = 0; i < key->size(); ++i)
    row[table.key_columns()[i]] = Datum::Of(std::move((*key)[i]));
  return row;
}

namespace {

// One call of WriteRows. Each step decides some rows, and leaves the others in `open_`.
class RowsWrite {
 public:
  RowsWrite(Postgres& postgres, const EntityTable& table, const OwedRows& owed, IfLocked if_locked)
      : postgres_(postgres),
        table_(table),
        if_locked_(if_locked),
        owed_(owed),
        statements_(postgres, table, Led::kRows),
        rows_(owed.size()),
        outcomes_(owed.size()) {}

  absl::StatusOr<std::vector<RowOutcome>> Run() && {
    Convert();
    for (const auto step : {&RowsWrite::KeepNewer, &RowsWrite::Plan, &RowsWrite::Write}) {
      if (open_.empty()) break;
      if (absl::Status status = (this->*step)(); !status.ok()) return status;
    }
    return std::move(outcomes_);
  }

 private:
  using Kind = RowOutcome::Kind;
  using Places = std::vector<size_t>;  // Indexes in `owed_`.
  enum class Found : uint8_t {
    kNothing,
    kRow,
    kLockedRow,
    kOtherItemsRow,  // The keys are equal only in PostgreSQL, like a UUID in capitals.
  };

  void Refuse(size_t place, absl::Status why) {
    outcomes_[place] = {Kind::kRefused, std::move(why)};
  }

  // Without a row there is nothing to remove, so a deletion is never refused.
  void WithoutRow(size_t place, absl::Status why) {
    if (owed_[place]->deleted) {
      outcomes_[place].kind = Kind::kWritten;
    } else {
      Refuse(place, std::move(why));
    }
  }

  OwedRows Open() const {
    OwedRows rows;
    for (const size_t place : open_) rows.push_back(owed_[place]);
    return rows;
  }

  RowStatements::List ListOf(const Places& places) const {
    RowStatements::List list;
    for (const size_t place : places) list.push_back(&*rows_[place]);
    return list;
  }

  // A wrong value is refused later: its version may be stale.
  void Convert() {
    for (size_t place = 0; place < owed_.size(); ++place) {
      rows_[place] = OwedColumns(table_, Led::kRows, *owed_[place]);
      if (rows_[place].ok() || table_.KeyTexts(owed_[place]->key).ok()) {
        open_.push_back(place);
      } else {
        WithoutRow(place, rows_[place].status());
      }
    }
  }

  absl::Status KeepNewer() {
    const auto versions = LockVersions(postgres_, Open(), if_locked_);
    if (!versions.ok()) return versions.status();
    const Places asked = std::exchange(open_, {});
    for (size_t i = 0; i < asked.size(); ++i) {
      const size_t place = asked[i];
      if (!(*versions)[i]) continue;
      if (*(*versions)[i] >= owed_[place]->version) {
        outcomes_[place].kind = Kind::kStale;
      } else if (!rows_[place].ok()) {
        Refuse(place, rows_[place].status());
      } else {
        open_.push_back(place);
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<Found>> Lock(const Places& places) {
    const absl::StatusOr<Rows> rows =
        postgres_.Query(statements_.Lock(ListOf(places), if_locked_), WritingTo(table_));
    if (!rows.ok()) return rows.status();
    std::vector<Found> found(places.size(), Found::kNothing);
    Row row(table_.relation().columns.size());
    for (int i = 0; i < rows->size(); ++i) {
      const auto index = NumberOf<size_t>(rows->text(i, 0));
      if (found[index] != Found::kNothing)
        return absl::InvalidArgumentError("several rows have this key");
      Row texts = RowOf(*rows, i, 2);
      for (size_t part = 0; part < texts.size(); ++part)
        row[table_.key_columns()[part]] = std::move(texts[part]);
      const absl::StatusOr<client::Key> key = table_.binding().mapping.KeyOf(row);
      if (!key.ok() || KeyBytes(*key) != KeyBytes(owed_[places[index]]->key)) {
        found[index] = Found::kOtherItemsRow;
      } else {
        found[index] = rows->truth(i, 1) ? Found::kRow : Found::kLockedRow;
      }
    }
    return found;
  }

  static absl::Status OtherSpelling() {
    return absl::InvalidArgumentError(
        "PostgreSQL spells this key differently, so its row belongs to another item");
  }

  absl::Status Plan() {
    const absl::StatusOr<std::vector<Found>> found = Lock(open_);
    if (!found.ok()) return found.status();
    const Places asked = std::exchange(open_, {});
    for (size_t i = 0; i < asked.size(); ++i) {
      const size_t place = asked[i];
      const bool deleted = owed_[place]->deleted;
      switch ((*found)[i]) {
        case Found::kLockedRow:
          continue;
        case Found::kRow:
          (deleted ? deletes_ : updates_).push_back(place);
          break;
        case Found::kOtherItemsRow:
          WithoutRow(place, OtherSpelling());
          break;
        case Found::kNothing:
          if (!deleted) inserts_.push_back(place);
      }
      if (outcomes_[place].kind != Kind::kRefused) open_.push_back(place);
    }
    return absl::OkStatus();
  }

  absl::Status CheckInserted() {
    const absl::StatusOr<std::vector<Found>> found = Lock(inserts_);
    if (!found.ok()) return found.status();
    for (const Found each : *found) {
      if (each == Found::kOtherItemsRow) return OtherSpelling();
      if (each != Found::kRow)
        return absl::InvalidArgumentError("the new row got another key, or a trigger dropped it");
    }
    return absl::OkStatus();
  }

  // In this order, a unique value is free before a new row takes it.
  absl::Status Write() {
    std::string sql = "SET LOCAL fastpath.write_behind = 'rows';";
    if (!deletes_.empty()) absl::StrAppend(&sql, statements_.Delete(ListOf(deletes_)), ";");
    if (!updates_.empty() && statements_.has_values())
      absl::StrAppend(&sql, statements_.Update(ListOf(updates_)), ";");
    if (!inserts_.empty()) sql += statements_.Insert(ListOf(inserts_));
    absl::Status status = postgres_.Query(sql, WritingTo(table_)).status();
    if (status.ok() && !inserts_.empty()) status = CheckInserted();
    if (!status.ok()) return status;
    for (const size_t place : open_) outcomes_[place].kind = Kind::kWritten;
    return RaiseVersions(postgres_, Open());
  }

  Postgres& postgres_;
  const EntityTable& table_;
  const IfLocked if_locked_;
  const OwedRows& owed_;
  const RowStatements statements_;
  std::vector<absl::StatusOr<Row>> rows_;
  std::vector<RowOutcome> outcomes_;
  Places open_;
  Places deletes_;
  Places updates_;
  Places inserts_;
};

}  // namespace

absl::StatusOr<std::vector<RowOutcome>> WriteRows(Postgres& postgres, const EntityTable& table,
                                                  const OwedRows& rows, IfLocked if_locked) {
  return RowsWrite(postgres, table, rows, if_locked).Run();
}

absl::Status CheckWritable(Postgres& postgres, const EntityTable& table, Led led) {
  if (table.mapping().query) {
    return absl::FailedPreconditionError(absl::StrCat(
        "mapping \"", table.mapping().name, "\" has a query, whose rows cannot be written"));
  }
  const RowStatements statements(postgres, table, led);
  // With a row, the planner does not fold the first row's NULLs into the statement.
  const Row nulls(table.relation().columns.size());
  const RowStatements::List rows = {&nulls};
  std::string sql = "EXPLAIN " + statements.Lock(rows, IfLocked::kSkip);
  if (statements.has_values()) absl::StrAppend(&sql, "; EXPLAIN ", statements.Update(rows));
  if (led == Led::kRows)
    absl::StrAppend(&sql, "; EXPLAIN ", statements.Insert(rows), "; EXPLAIN ",
                    statements.Delete(rows));
  return postgres.Query(sql, WritingTo(table)).status();
}

}  // namespace fastpath::hybrid
