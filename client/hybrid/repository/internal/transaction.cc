#include "client/hybrid/repository/internal/transaction.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kSettlePause{20};
constexpr char kSelectPosition[] = "SELECT pg_catalog.pg_current_wal_insert_lsn()";

Lsn CommitPositionIn(const std::vector<Rows>& results) {
  return ParseLsn(results.back().text(0, 0)).value_or(0);
}

}  // namespace

Expected<std::vector<Rows>> Transaction::Run(std::vector<Statement> statements) {
  auto results = Await(stores_.row_writes, [&]() -> absl::StatusOr<std::vector<Rows>> {
    if (connection_ != nullptr) return connection_->Run(statements, trying_, until_);
    absl::StatusOr<Pool::Loan> loan = stores_.pool.Take(until_);
    if (!loan.ok()) return loan.status();
    connection_ = *std::move(loan);
    statements.insert(statements.begin(), {Statement{"BEGIN ISOLATION LEVEL READ COMMITTED"},
                                           Statement{"SELECT pg_catalog.pg_current_xact_id()"}});
    absl::StatusOr<std::vector<Rows>> rows = connection_->Run(statements, trying_, until_);
    if (!rows.ok()) return rows;
    id_ = (*rows)[1].text(0, 0);
    rows->erase(rows->begin(), rows->begin() + 2);
    return rows;
  });
  if (connection_ == nullptr || id_.empty() || connection_->in_transaction()) return results;
  return Error{ErrorClass::kUnknown,
               absl::StrCat("cannot ", trying_, ": a statement has ended the transaction")};
}

Expected<Lsn> Transaction::Commit() {
  const Instant now = SteadyNow();
  if (now >= until_) {
    return Error{ErrorClass::kDeadline, absl::StrCat("cannot ", trying_, " before the deadline")};
  }
  // Half of the time is kept for asking. Closing the connection does not stop a slow commit.
  const auto committed = Await(stores_.commits, [&] {
    return connection_->Run({Statement{"COMMIT"}, Statement{kSelectPosition}}, trying_,
                            now + (until_ - now) / 2);
  });
  const std::string server_run = connection_->server_run();
  connection_.reset();
  if (committed.ok()) return CommitPositionIn(*committed);
  return Settle(server_run, committed.error());
}

Expected<Lsn> Transaction::Settle(const std::string& server_run, const Error& cause) {
  // After a crash or a failover, another transaction can have the same id.
  bool same_run = true;
  for (; same_run && SteadyNow() < until_; SleepFor(kSettlePause)) {
    const auto told = Await(stores_.settlements, [&]() -> absl::StatusOr<std::vector<Rows>> {
      const absl::StatusOr<Pool::Loan> loan = stores_.pool.Take(until_);
      if (!loan.ok()) return loan.status();
      same_run = (*loan)->server_run() == server_run;
      if (!same_run) return absl::UnavailableError("the server is another one");
      return (*loan)->Run({{"SELECT pg_catalog.pg_xact_status($1)", {id_}}, {kSelectPosition}},
                          "ask for the outcome of a commit", until_);
    });
    if (!told.ok()) continue;
    if (told->front().text(0, 0) == "committed") return CommitPositionIn(*told);
    if (told->front().text(0, 0) == "aborted") return cause;
  }
  return Error{ErrorClass::kUnknown,
               absl::StrCat("transaction ", id_, " may have committed: PostgreSQL ",
                            same_run ? "did not tell in time" : "has restarted or failed over",
                            ". Read the entity with `latest`. The cause: ", cause.message)};
}

}  // namespace fastpath::hybrid::repository
