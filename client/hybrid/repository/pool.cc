#include "client/hybrid/repository/pool.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kReconnectPause{100};
// So that a changed name in DNS or a new password takes effect.
constexpr std::chrono::minutes kConnectionAgeLimit{30};

}  // namespace

struct Pool::Waiter {
  std::condition_variable served;
  std::unique_ptr<Connection> connection;
  absl::Status failure;
};

struct Pool::Opener : Worker {
  using Worker::Worker;
};

void Pool::GiveBack::operator()(Connection* connection) const {
  pool->Return(std::unique_ptr<Connection>(connection), until);
}

Pool::Pool(PostgresOptions options, size_t limit)
    : options_(std::move(options)),
      limit_(limit),
      opener_(
          std::make_unique<Opener>([this](const std::stop_token& stop) { OpenOnDemand(stop); })) {}

Pool::~Pool() {
  if (process_.inherited()) client::internal::Abandon(opener_, demand_, idle_, waiters_);
}

absl::StatusOr<Pool::Loan> Pool::Take(Instant until) { return TakeFor(User::kApplication, until); }

absl::StatusOr<std::vector<Rows>> Pool::Read(const std::vector<Statement>& statements,
                                             const std::string& trying, Instant until) {
  return ReadFor(User::kApplication, statements, trying, until);
}

absl::StatusOr<Pool::Loan> Pool::Own::Take(Instant until) const {
  return pool_.TakeFor(User::kRepository, until);
}

absl::StatusOr<std::vector<Rows>> Pool::Own::Read(const std::vector<Statement>& statements,
                                                  const std::string& trying, Instant until) const {
  return pool_.ReadFor(User::kRepository, statements, trying, until);
}

absl::StatusOr<Pool::Loan> Pool::TakeFor(User user, Instant until) {
  absl::StatusOr<Loan> loan = TakeAny(until);
  if (loan.ok()) (*loan)->user_ = user;
  return loan;
}

absl::StatusOr<Pool::Loan> Pool::TakeAny(Instant until) {
  if (process_.inherited()) return absl::FailedPreconditionError(client::internal::kUsedAfterFork);
  if (SteadyNow() >= until) return absl::DeadlineExceededError("the deadline has passed");
  std::unique_lock lock(mutex_);
  for (; !idle_.empty(); idle_.pop_back()) {
    if (idle_.back()->closed_by_server()) {
      ++failures_;
      continue;
    }
    Loan loan(idle_.back().release(), {this, until});
    idle_.pop_back();
    ++busy_;
    return loan;
  }
  if (waiters_.size() >= kWaitingLimit) {
    return absl::ResourceExhaustedError(
        absl::StrCat(kWaitingLimit, " calls already wait for a connection to PostgreSQL"));
  }
  Waiter waiter;
  waiters_.push_back(&waiter);
  if (busy_ < limit_) demand_.notify_one();
  waiter.served.wait_until(lock, until, [&] { return waiter.connection || !waiter.failure.ok(); });
  if (waiter.connection) return Loan(waiter.connection.release(), {this, until});
  if (!waiter.failure.ok()) return waiter.failure;
  std::erase(waiters_, &waiter);
  return absl::DeadlineExceededError(absl::StrCat(
      "no connection to PostgreSQL before the deadline: ", busy_, " of ", limit_, " are in use"));
}

absl::StatusOr<std::vector<Rows>> Pool::ReadFor(User user, const std::vector<Statement>& statements,
                                                const std::string& trying, Instant until) {
  for (bool last = false;; last = true) {
    const absl::StatusOr<Loan> loan = TakeFor(user, until);
    if (!loan.ok()) return loan.status();
    absl::StatusOr<std::vector<Rows>> rows = (*loan)->Run(statements, trying, until);
    if (last || !(*loan)->broken() || SteadyNow() >= until) return rows;
  }
}

void Pool::OfferLocked(std::unique_ptr<Connection> connection) {
  if (waiters_.empty()) return idle_.push_back(std::move(connection));
  ++busy_;
  waiters_.front()->connection = std::move(connection);
  waiters_.front()->served.notify_one();
  waiters_.pop_front();
}

void Pool::Return(std::unique_ptr<Connection> connection, Instant until) {
  if (process_.inherited()) return;
  const bool sound =
      !connection->broken() &&
      (!connection->in_transaction() || connection->Run({{"ROLLBACK"}}, "roll back", until).ok());
  if (!sound || SteadyNow() - connection->opened() > kConnectionAgeLimit) connection.reset();
  std::lock_guard lock(mutex_);
  --busy_;
  if (connection) return OfferLocked(std::move(connection));
  if (!sound) {
    ++failures_;
    idle_.clear();  // They lead to the same server, which may be gone without a word.
  }
  demand_.notify_one();
}

void Pool::OpenOnDemand(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (WaitForWork(demand_, lock, stop, [&] { return !waiters_.empty() && busy_ < limit_; })) {
    lock.unlock();
    absl::StatusOr<Connection> made = Connection::Open(options_);
    lock.lock();
    if (made.ok()) {
      ++opened_;
      OfferLocked(std::make_unique<Connection>(*std::move(made)));
      continue;
    }
    ++failures_;
    // While connections are in use, the server may only be at its limit: the callers keep waiting.
    for (; busy_ == 0 && !waiters_.empty(); waiters_.pop_front()) {
      waiters_.front()->failure = made.status();
      waiters_.front()->served.notify_one();
    }
    demand_.wait_for(lock, stop, kReconnectPause, [] { return false; });
  }
}

Pool::Usage Pool::usage() const {
  if (process_.inherited()) return {.limit = limit_};
  std::lock_guard lock(mutex_);
  return {limit_, idle_.size(), busy_, waiters_.size(), opened_, failures_};
}

}  // namespace fastpath::hybrid
