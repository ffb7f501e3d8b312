#include "client/hybrid/projector/reread.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/sql.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kRereadThreads = 3;
constexpr std::chrono::seconds kStatementLimit{5};  // For one row by its key.
// The next row's reread may come too late as well. A wait follows at most so many rows.
constexpr size_t kReplacedRowsLimit = 4;

uint64_t TakeNumber(std::string_view& text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  if (!text.empty()) text.remove_prefix(1);  // ':' or ','.
  return number;
}

bool IsOfKey(const Binding& binding, size_t column) {
  const std::string& name = binding.relation.columns[column].name;
  const std::vector<KeyRule>& key = binding.mapping.mapping().key;
  return std::any_of(key.begin(), key.end(), [&](const KeyRule& rule) {
    const std::vector<std::string>& names = rule.columns.columns();
    return std::find(names.begin(), names.end(), name) != names.end();
  });
}

// Empty: the mapping has no drafts, or only the row's key is known.
std::string IdOfPartial(const PartialRow& partial) {
  const BoundMapping& mapping = partial.binding->mapping;
  return mapping.mapping().has_drafts() ? partial.row[mapping.id_column()].text : "";
}

// The role may have no right to read the others, and they may have been dropped since.
std::vector<size_t> MappedColumns(const Binding& binding) {
  std::vector<size_t> columns;
  for (size_t i = 0; i < binding.relation.columns.size(); ++i) {
    if (binding.mapping.Needs(i)) columns.push_back(i);
  }
  return columns;
}

// A draft's column may have been renamed since the change, which causes no copy.
absl::StatusOr<Relation> WithPresentNames(Postgres& postgres, const Binding& binding) {
  Relation relation = binding.relation;
  for (const AttributeRule& rule : binding.mapping.mapping().write_behind) {
    if (rule.was.empty()) continue;
    const absl::StatusOr<Rows> name = postgres.Query(
        absl::StrCat("SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = ", relation.id,
                     " AND attname IN (", postgres.Quote(rule.column), ", ",
                     postgres.Quote(rule.was), ")"),
        "read the name of a draft's column");
    if (!name.ok()) return name.status();
    for (Column& column : relation.columns) {
      if (name->size() == 1 && rule.HasColumn(column.name)) column.name = name->text(0, 0);
    }
  }
  return relation;
}

// By the mapping's key. The replica identity may be the whole row: then its other values may have
// changed since, or have no operator =.
std::string WhereRow(const Postgres& postgres, const PartialRow& partial) {
  std::string where = "true";
  for (size_t i = 0; i < partial.row.size(); ++i) {
    if (!IsOfKey(*partial.binding, i)) continue;
    const Datum& datum = partial.row[i];
    absl::StrAppend(
        &where, " AND ", Postgres::QuoteName(partial.binding->relation.columns[i].name),
        datum.kind == Datum::Kind::kText ? " = " + postgres.Quote(datum.text) : " IS NULL");
  }
  return where;
}

// The refusal is about the moment: a broken connection, a deadlock, a lack of resources, a lock, or
// a cancelled statement.
bool RefusalMayPass(const absl::Status& status) {
  static constexpr std::array<std::string_view, 5> kStates = {"08", "40", "53", "55P03", "57"};
  const std::string state = SqlState(status);
  return state.empty() || std::any_of(kStates.begin(), kStates.end(), [&](std::string_view code) {
           return state.starts_with(code);
         });
}

}  // namespace

bool Sees(std::string_view snapshot, uint32_t transaction) {
  TakeNumber(snapshot);  // xmin is not needed: the list has all that were open.
  const auto next = static_cast<uint32_t>(TakeNumber(snapshot));
  // PostgreSQL compares transaction numbers in a circle, too.
  if (static_cast<int32_t>(transaction - next) >= 0) return false;
  while (!snapshot.empty()) {
    if (static_cast<uint32_t>(TakeNumber(snapshot)) == transaction) return false;
  }
  return true;
}

PartialRowPtr PartialRowOf(BindingPtr binding, const RowChange& change, uint32_t transaction) {
  Row row = change.now;
  // A large value of the key is in the old row.
  for (size_t i = 0; change.old && i < row.size(); ++i) {
    const Datum& old = (*change.old)[i];
    if (row[i].kind == Datum::Kind::kUnchanged && old.kind == Datum::Kind::kText) row[i] = old;
  }
  return std::make_shared<PartialRow>(PartialRow{std::move(binding), std::move(row), transaction});
}

PartialRowPtr KeyOfRow(BindingPtr binding, const Row& row) {
  Row key(row.size(), Datum::Unchanged());
  for (size_t i = 0; i < row.size(); ++i) {
    if (IsOfKey(*binding, i)) key[i] = row[i];
  }
  return std::make_shared<PartialRow>(PartialRow{std::move(binding), std::move(key)});
}

PartialRowPtr KeyOfChange(BindingPtr binding, const RowChange& change, uint32_t transaction) {
  Row key(change.now.size(), Datum::Unchanged());
  for (size_t i = 0; i < key.size(); ++i) {
    if (!IsOfKey(*binding, i)) continue;
    const bool is_old = change.old && change.now[i].kind == Datum::Kind::kUnchanged;
    key[i] = is_old ? (*change.old)[i] : change.now[i];
  }
  return std::make_shared<PartialRow>(PartialRow{std::move(binding), std::move(key), transaction});
}

Rereader::Rereader(const PostgresOptions& postgres, LookedAhead looked_ahead)
    : options_([&] {
        PostgresOptions options = postgres;
        options.statement_limit = kStatementLimit;
        return options;
      }()),
      looked_ahead_(std::move(looked_ahead)),
      turns_({kRereadThreads, 1}, std::stop_source(), std::bind_front(&Rereader::Serve, this)) {}

void Rereader::Read(PartialRowPtr row, const Position& position, std::stop_token drop, Done done) {
  const std::string mapping = row->binding->name();
  const bool patient = row->transaction != 0;
  std::string id = IdOfPartial(*row);
  turns_.Add(mapping,
             {std::move(row), position, std::move(drop), std::move(done), patient, std::move(id)});
}

void Rereader::ReadDrafts(PartialRowPtr row, std::string id, const Position& position,
                          std::stop_token drop, Done done) {
  const std::string mapping = row->binding->name();
  turns_.Add(mapping,
             {std::move(row), position, std::move(drop), std::move(done), true, std::move(id)});
}

void Rereader::Serve(Connection& postgres, Requests::Turn& turn) const {
  Request& request = turn.jobs.front();
  const absl::Status cancelled = absl::CancelledError("the row was not read again");
  auto answer = request.drop.stop_requested() ? cancelled : Answer(postgres, request);
  if (absl::IsUnavailable(answer.status()) && !request.patient) answer = cancelled;
  turn.failed = absl::IsUnavailable(answer.status());
  turn.failed ? turn.later.push_back(std::move(request)) : request.done(std::move(answer));
  turn.jobs.clear();
}

// One statement, so that row and snapshot belong together. It returns a row in any case: the
// snapshot, whether the row was found, and the columns.
absl::StatusOr<Rows> Rereader::Select(Connection& postgres, const PartialRow& row,
                                      const std::vector<size_t>& columns) const {
  if (!postgres) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    // The stream's own connection logs the error.
    if (!made.ok()) return absl::UnavailableError(made.status().message());
    const auto set = made->Query("SET lock_timeout = 200", "prepare a connection");
    if (!set.ok()) return absl::UnavailableError(set.status().message());
    postgres = *std::move(made);
  }
  const absl::StatusOr<Relation> present = WithPresentNames(*postgres, *row.binding);
  if (!present.ok()) return postgres.reset(), absl::UnavailableError(present.status().message());
  const Relation& relation = *present;
  std::string sql =
      "SELECT pg_catalog.pg_current_snapshot(), t.* FROM (SELECT) one LEFT JOIN (SELECT true";
  for (const size_t i : columns) {
    absl::StrAppend(&sql, ", ", ColumnForItem(relation, i));
  }
  absl::StrAppend(&sql, " FROM ", QuotedTable(relation), " WHERE ", WhereRow(*postgres, row),
                  " LIMIT 1) t ON true");
  absl::StatusOr<Rows> rows =
      postgres->Query(InZone(relation.time_zone) + sql, "read the row again");
  if (rows.ok()) return rows;
  const bool renamed = WithPresentNames(*postgres, *row.binding).value_or(relation) != relation;
  if (!renamed && !RefusalMayPass(rows.status())) return rows;
  postgres.reset();
  return absl::UnavailableError(rows.status().message());
}

absl::StatusOr<std::optional<client::Projection>> Rereader::Answer(Connection& postgres,
                                                                   const Request& request) const {
  const PartialRow& partial = *request.row;
  const std::vector<size_t> columns = MappedColumns(*partial.binding);
  const absl::StatusOr<Rows> rows = Select(postgres, partial, columns);
  if (!rows.ok()) return rows.status();
  if (partial.transaction != 0 && !Sees(rows->text(0, 0), partial.transaction)) {
    return absl::UnavailableError("queries do not see the change yet");
  }
  if (rows->null(0, 1)) return Gone(postgres, request);
  Row values = RowForItem(*rows, 0, 2);
  RowChange change;
  change.relation = partial.binding->relation.id;
  change.now.resize(partial.row.size());
  for (size_t i = 0; i < columns.size(); ++i) change.now[columns[i]] = std::move(values[i]);
  const BoundMapping& mapping = partial.binding->mapping;
  if (!request.id.empty() && change.now[mapping.id_column()].text != request.id)
    return Gone(postgres, request);
  absl::StatusOr<std::vector<client::Projection>> made =
      mapping.Projections(change, request.position);
  if (!made.ok()) return made.status();
  // PostgreSQL may find a row whose key is equal for it, and has another text.
  const absl::StatusOr<client::Key> key = mapping.KeyOf(partial.row);
  const client::Key& found = made->front().key;
  if (!key.ok() || key->partition != found.partition || key->sort != found.sort)
    return Gone(postgres, request);
  return std::move(made->front());
}

absl::StatusOr<std::optional<client::Projection>> Rereader::Gone(Connection& postgres,
                                                                 const Request& request) const {
  if (!looked_ahead_ || request.id.empty()) return std::nullopt;
  const absl::StatusOr<Rows> rows =
      postgres->Query("SELECT pg_catalog.pg_current_wal_insert_lsn()", "read the end of the log");
  const absl::StatusOr<Lsn> end = rows.ok() ? ParseLsn(rows->text(0, 0)) : rows.status();
  if (!end.ok()) return postgres.reset(), absl::UnavailableError(end.status().message());
  // The next stream may follow a server whose log is shorter.
  if (!request.drop.stop_requested()) {
    looked_ahead_(request.row->binding->name(), {.first = request.position.commit,
                                                 .end = *end,
                                                 .inner = true,
                                                 .depth = kReplacedRowsLimit});
  }
  return std::nullopt;
}

}  // namespace fastpath::hybrid
