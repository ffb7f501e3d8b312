#include "client/hybrid/projector/reread.h"

#include <spdlog/spdlog.h>

#include <charconv>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kRereadPause{50};
constexpr std::chrono::seconds kStatementLimit{5};  // For one row by its key.

uint64_t TakeNumber(std::string_view& text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  if (!text.empty()) text.remove_prefix(1);  // ':' or ','.
  return number;
}

bool SameKey(const client::Key& a, const client::Key& b) {
  return a.table == b.table && a.partition == b.partition && a.sort == b.sort;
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

std::string WhereRow(const Postgres& postgres, const Relation& relation, const Row& row) {
  std::string where;
  for (size_t i = 0; i < relation.columns.size(); ++i) {
    if (!relation.columns[i].key || row[i].kind != Datum::Kind::kText) continue;
    absl::StrAppend(&where, where.empty() ? "" : " AND ", "t.",
                    Postgres::QuoteName(relation.columns[i].name), " = ",
                    postgres.Quote(row[i].text));
  }
  return where.empty() ? "false" : where;
}

Rereader::Rereader(const PostgresOptions& postgres)
    : options_([&] {
        PostgresOptions options = postgres;
        options.statement_limit = kStatementLimit;
        return options;
      }()),
      thread_([this] { Run(); }) {}

void Rereader::Stop() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Rereader::Read(PartialRowPtr row, const client::Projection& told, Done done) {
  {
    std::lock_guard lock(mutex_);
    requests_.push_back({std::move(row), told.key, told.position, std::move(done), round_});
  }
  changed_.notify_one();
}

void Rereader::GiveUp() {
  std::lock_guard lock(mutex_);
  ++round_;
}

void Rereader::Run() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [&] { return stop_ || !requests_.empty(); });
    if (stop_) return;
    Request request = std::move(requests_.front());
    requests_.pop_front();
    const bool given_up = request.round != round_;
    lock.unlock();
    if (given_up) request.done(std::nullopt);
    const bool answered = given_up || Answer(request);
    lock.lock();
    if (answered) continue;
    requests_.push_back(std::move(request));
    changed_.wait_for(lock, kRereadPause, [&] { return stop_; });
  }
}

bool Rereader::Answer(Request& request) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return false;  // The stream's own connection logs the error.
    postgres_ = *std::move(made);
  }
  const Relation& relation = request.row->binding->relation;
  // One statement, so that row and snapshot belong together. It returns a row in any case.
  const absl::StatusOr<Rows> rows = postgres_->Query(
      absl::StrCat("SELECT pg_catalog.pg_current_snapshot(), t.* FROM (SELECT) one LEFT JOIN ",
                   "(SELECT true AS fastpath_found, ", QuotedColumns(relation), " FROM ",
                   QuotedTable(relation), ") t ON ",
                   WhereRow(*postgres_, relation, request.row->row), " LIMIT 1"),
      "read a row again");
  if (!rows.ok()) {
    postgres_.reset();
    // A column or the table is gone. The stream will bring that change.
    if (absl::IsFailedPrecondition(rows.status())) {
      spdlog::warn("row_not_read_again mapping={} reason=\"{}\"", request.row->binding->name(),
                   std::string(rows.status().message()));
      request.done(std::nullopt);
      return true;
    }
    return false;
  }
  if (!Sees(rows->text(0, 0), request.row->transaction)) return false;
  if (rows->null(0, 1)) return request.done(std::nullopt), true;
  Position position = *Position::Decode(request.position);
  --position.ordinal;
  RowChange change;
  change.relation = relation.id;
  change.now = RowOf(*rows, 0, 2);
  absl::StatusOr<std::vector<client::Projection>> made =
      request.row->binding->mapping.Projections(change, position);
  if (!made.ok()) return request.done(made.status()), true;
  const bool same = made->size() == 1 && SameKey(made->front().key, request.key);
  request.done(same ? std::optional(std::move(made->front())) : std::nullopt);
  return true;
}

}  // namespace fastpath::hybrid
