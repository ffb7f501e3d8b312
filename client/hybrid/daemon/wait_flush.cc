#include "client/hybrid/daemon/wait_flush.h"

#include <libpq-fe.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/workers/pace.h"

namespace fastpath::hybrid {
namespace {

// On a busy server, other commits flush the log within this time.
constexpr std::chrono::milliseconds kFlushGrace{2};
constexpr std::chrono::milliseconds kFlushEvery{11};
constexpr int kFlushBurst = 5;
// From this version on, a message can be flushed without a transaction id.
constexpr int kFlushingMessagesVersion = 170'000;
constexpr std::chrono::milliseconds kFlushAgainAfter{100};  // For the same position.
constexpr std::chrono::seconds kAfterFailure{1};

}  // namespace

WaitFlush::WaitFlush(const PostgresOptions& postgres, WaitRoom& room, Counters& counters)
    : options_(postgres), room_(room), counters_(counters) {
  options_.stop_token = worker_.token();  // A silent server must not delay the end of the stream.
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void WaitFlush::Run(const std::stop_token& stop) {
  Lsn tried = 0;
  Pace pace(kFlushEvery, kFlushBurst);
  while (pace.Await(stop)) {
    room_.AwaitFirst(tried, kFlushAgainAfter, stop);
    const std::optional<Lsn> first = room_.first();
    if (!first) continue;
    tried = *first;
    const auto needless = [&] { return room_.first() != first || Covers(room_.flushed(), *first); };
    if (needless() || !SleepFor(kFlushGrace, stop) || needless()) continue;
    pace.Step();
    ++counters_.flushes;
    const bool kept = postgres_.has_value();
    absl::Status status = WriteUpTo(*first);
    if (!status.ok() && kept && !stop.stop_requested()) {
      postgres_.reset();  // The server may have ended the idle connection.
      status = WriteUpTo(*first);
    }
    if (!status.ok() && !stop.stop_requested()) {
      spdlog::warn("log_not_written reason=\"{}\"", std::string(status.message()));
      postgres_.reset();
    }
    if (!status.ok()) SleepFor(kAfterFailure, stop);
  }
}

absl::Status WaitFlush::WriteUpTo(Lsn position) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    const absl::Status set =
        made->Query("SET synchronous_commit = local", "prepare a connection").status();
    if (!set.ok()) return set;
    postgres_ = *std::move(made);
  }
  const std::string wanted = postgres_->Quote(LsnText(position));
  const char* const arguments = PQserverVersion(postgres_->raw()) >= kFlushingMessagesVersion
                                    ? "false, 'fastpath', '', true"
                                    : "true, 'fastpath', ''";
  // Adds nothing if the position is on disk already, or beyond the log.
  return postgres_
      ->Query(absl::StrCat("SELECT pg_catalog.pg_logical_emit_message(", arguments, ") ",
                           "WHERE pg_catalog.pg_current_wal_flush_lsn() < ", wanted,
                           " AND pg_catalog.pg_current_wal_insert_lsn() >= ", wanted),
              "make the server write its log, for programs that wait for it")
      .status();
}

}  // namespace fastpath::hybrid
