#include "client/hybrid/postgres/stream.h"

#include <libpq-fe.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/times.h"

namespace fastpath::hybrid {
namespace {

constexpr char kReading[] = "read the replication stream";
constexpr int64_t kPostgresEpochUs = 946'684'800'000'000;  // 2000-01-01, since 1970.
constexpr size_t kDataHeaderBytes = 25;
constexpr size_t kKeepaliveBytes = 18;
// A server that gets acknowledgements and has no changes sends nothing unless it is asked.
constexpr std::chrono::seconds kAskForReplyAfter{1};
constexpr int64_t kDriftDivisor = 1000;  // Two clocks drift apart by at most 1 ms a second.

uint64_t BigEndianAt(std::string_view bytes, size_t offset) {
  uint64_t number = 0;
  for (size_t i = 0; i < 8; ++i) number = number << 8 | static_cast<uint8_t>(bytes[offset + i]);
  return number;
}

void AppendNumber(std::string& out, uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) out.push_back(static_cast<char>(number >> shift));
}

}  // namespace

absl::StatusOr<Arrival> ParseArrival(std::string_view bytes) {
  if (bytes.size() >= kDataHeaderBytes && bytes[0] == 'w') {
    return Data{bytes.substr(kDataHeaderBytes),
                static_cast<int64_t>(BigEndianAt(bytes, 17) + uint64_t{kPostgresEpochUs})};
  }
  if (bytes.size() == kKeepaliveBytes && bytes[0] == 'k') {
    return Keepalive{BigEndianAt(bytes, 1), bytes[17] != 0};
  }
  return absl::DataLossError(
      absl::StrCat("the replication stream brought a message of ", bytes.size(),
                   " bytes that is neither data nor a keepalive: is this PostgreSQL 14 or later?"));
}

void ServerClock::Note(int64_t sent_us, int64_t received_us) {
  const int64_t drift_us = (received_us - measured_at_us_) / kDriftDivisor;
  if (measured_at_us_ != 0 && received_us - sent_us > offset_us_ + drift_us) return;
  offset_us_ = received_us - sent_us;
  measured_at_us_ = received_us;
}

std::string StatusMessage(Lsn confirmed, int64_t now_us, bool flushed, bool reply_wanted) {
  std::string message = "r";
  AppendNumber(message, confirmed);
  for (int i = 0; i < 2; ++i) AppendNumber(message, flushed ? confirmed : 0);
  AppendNumber(message, static_cast<uint64_t>(now_us - kPostgresEpochUs));
  message.push_back(reply_wanted ? 1 : 0);
  return message;
}

absl::StatusOr<Stream> Stream::Start(const PostgresOptions& options, const std::string& slot,
                                     const std::string& publication, Sender* sender) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options, Link::kReplication);
  if (!postgres.ok()) return postgres.status();
  if (sender != nullptr) {
    const absl::StatusOr<Rows> rows =
        postgres->Query(absl::StrCat("SELECT pg_catalog.pg_backend_pid(), ", kServerStartSql),
                        "identify the stream, for fresh reads");
    if (!rows.ok()) return rows.status();
    *sender = {std::string(rows->text(0, 0)), std::string(rows->text(0, 1))};
  }
  // 0/0 begins at the slot's position. If we named a position beyond the server's log, the server
  // would silently skip everything up to there.
  const std::string names = absl::StrReplaceAll(Postgres::QuoteName(publication), {{"'", "''"}});
  const absl::StatusOr<Rows> started = postgres->Query(
      absl::StrCat("START_REPLICATION SLOT ", Postgres::QuoteName(slot),
                   " LOGICAL 0/0 (proto_version '1', publication_names '", names, "')"),
      absl::StrCat("start the stream of the replication slot ", slot));
  if (!started.ok()) return started.status();
  return Stream(*std::move(postgres));
}

void Stream::Free::operator()(char* buffer) const { PQfreemem(buffer); }

absl::StatusOr<Arrival> Stream::Next(std::chrono::milliseconds limit) {
  arrived_.reset();
  pg_conn* const connection = postgres_.raw();
  for (bool waited = false;; waited = true) {
    char* buffer = nullptr;
    const int size = PQgetCopyData(connection, &buffer, /*async=*/1);
    if (size > 0) {
      arrived_.reset(buffer);
      quiet_since_ = Clock::now();
      return ParseArrival({buffer, static_cast<size_t>(size)});
    }
    if (size < 0) return postgres_.Ended(kReading);
    if (waited) return Quiet{};
    if (Clock::now() - quiet_since_ >= kAskForReplyAfter) {
      quiet_since_ = Clock::now();
      if (absl::Status status = SendStatus(/*reply_wanted=*/true); !status.ok()) return status;
    }
    if (absl::Status status = postgres_.Listen(kReading, limit); !status.ok()) return status;
  }
}

absl::Status Stream::Acknowledge(Lsn confirmed, bool flushed) {
  confirmed_ = confirmed;
  flushed_ = flushed;
  return SendStatus(/*reply_wanted=*/false);
}

absl::Status Stream::SendStatus(bool reply_wanted) {
  const std::string message = StatusMessage(confirmed_, NowUs(), flushed_, reply_wanted);
  // 0: the server does not read now. The next acknowledgement replaces this one.
  if (PQputCopyData(postgres_.raw(), message.data(), static_cast<int>(message.size())) < 0 ||
      PQflush(postgres_.raw()) < 0) {
    return postgres_.Broken("acknowledge the replication stream");
  }
  return absl::OkStatus();
}

void Stream::End() {
  PQputCopyEnd(postgres_.raw(), nullptr);
  PQflush(postgres_.raw());
}

}  // namespace fastpath::hybrid
