// The replication connection: starts a slot's stream, returns its messages one by one, and
// acknowledges positions.
//
//   XLogData  := 'w' start:u64be end:u64be sent:i64be message
//   Keepalive := 'k' end:u64be sent:i64be reply_wanted:u8
//   Status    := 'r' written:u64be flushed:u64be applied:u64be sent:i64be reply_wanted:u8
//
// Times are microseconds since 2000-01-01.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct Quiet {};  // Nothing came in time.
struct Keepalive {
  Lsn end = 0;  // The server has sent everything that ends before it.
  bool reply_wanted = false;
};
// A message of pgoutput, for DecodeMessage.
struct Data {
  std::string_view message;  // It is valid until the stream's next arrival.
  int64_t sent_us = 0;       // Since the Unix epoch, by the server's clock.
};
using Arrival = std::variant<Quiet, Keepalive, Data>;

// Converts the server's times to this machine's clock. The fastest recent message tells how the
// clocks differ. So the time that other messages wait in the socket does not count as a difference.
class ServerClock {
 public:
  void Note(int64_t sent_us, int64_t received_us);
  int64_t ToLocalUs(int64_t server_us) const { return server_us + offset_us_; }

 private:
  int64_t offset_us_ = 0;
  int64_t measured_at_us_ = 0;  // 0: no message has come yet.
};

// DataLoss: an unknown message.
absl::StatusOr<Arrival> ParseArrival(std::string_view bytes);
// Without `flushed` the position counts only as written.
std::string StatusMessage(Lsn confirmed, int64_t now_us, bool flushed = true,
                          bool reply_wanted = false);

// The server's process that sends a stream. A failover or a restart gives another start time.
struct Sender {
  std::string pid;
  std::string started;  // The start time of its server.
  bool operator==(const Sender&) const = default;
};
inline constexpr char kServerStartSql[] =
    "pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time())";

class Stream {
 public:
  // Begins at the slot's last acknowledged position. FailedPrecondition with SqlState "55006":
  // another process reads the slot; with "42704": the slot or the publication is missing.
  static absl::StatusOr<Stream> Start(const PostgresOptions& options, const std::string& slot,
                                      const std::string& publication, Sender* sender = nullptr);

  // Waits for at most `limit`, and may return Quiet earlier. While nothing comes it asks the server
  // for keepalives. Unavailable: the connection broke, or went silent (silence.h).
  absl::StatusOr<Arrival> Next(std::chrono::milliseconds limit);
  // The server will not send again what ends at or before `confirmed`. Requires a position that
  // came on this connection, or 0. Without `flushed` the server only learns the position as
  // written: the slot stays where it is, and no commit that waits for a standby is released.
  absl::Status Acknowledge(Lsn confirmed, bool flushed = true);
  // Ends the stream in order, so that the slot is free at once.
  void End();

 private:
  using Clock = std::chrono::steady_clock;
  struct Free {
    void operator()(char* buffer) const;
  };

  explicit Stream(Postgres postgres) : postgres_(std::move(postgres)) {}
  absl::Status SendStatus(bool reply_wanted);

  Postgres postgres_;
  std::unique_ptr<char, Free> arrived_;
  Lsn confirmed_ = 0;  // With `flushed_`: of the last Acknowledge.
  bool flushed_ = true;
  Clock::time_point quiet_since_ = Clock::now();  // The last arrival, or request for one.
};

}  // namespace fastpath::hybrid
