#include "client/hybrid/daemon/wait_flush.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// On a busy server, other commits flush the log within this time.
constexpr std::chrono::milliseconds kFlushGrace{2};
constexpr std::chrono::milliseconds kAfterFlush{3};
constexpr std::chrono::milliseconds kFlushAgainAfter{100};  // For the same position.
constexpr std::chrono::seconds kAfterFailure{1};

}  // namespace

WaitFlush::WaitFlush(const PostgresOptions& postgres, WaitRoom& room)
    : options_(postgres), room_(room) {
  options_.stop_token = worker_.token();  // A silent server must not delay the end of the stream.
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void WaitFlush::Run(const std::stop_token& stop) {
  Lsn tried = 0;
  while (!stop.stop_requested()) {
    room_.AwaitFirst(tried, kFlushAgainAfter, stop);
    const std::optional<Lsn> first = room_.first();
    if (!first || !SleepFor(kFlushGrace, stop) || room_.first() != first) continue;
    const absl::Status status = WriteUpTo(tried = *first);
    if (!status.ok() && !stop.stop_requested()) {
      spdlog::warn("log_not_written reason=\"{}\"", std::string(status.message()));
      postgres_.reset();
    }
    SleepFor(status.ok() ? kAfterFlush : kAfterFailure, stop);
  }
}

absl::Status WaitFlush::WriteUpTo(Lsn position) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    postgres_ = *std::move(made);
  }
  const std::string wanted = postgres_->Quote(LsnText(position));
  // Commits nothing if the position is on disk already, or beyond the log.
  return postgres_
      ->Query(absl::StrCat("SET synchronous_commit = local; ",
                           "SELECT pg_catalog.pg_logical_emit_message(true, 'fastpath', '') ",
                           "WHERE pg_catalog.pg_current_wal_flush_lsn() < ", wanted,
                           " AND pg_catalog.pg_current_wal_insert_lsn() >= ", wanted),
              "make the server write its log, for programs that wait for it")
      .status();
}

}  // namespace fastpath::hybrid
