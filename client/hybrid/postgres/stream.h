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
  std::string message;
};
using Arrival = std::variant<Quiet, Keepalive, Data>;

// DataLoss: an unknown message.
absl::StatusOr<Arrival> ParseArrival(std::string_view bytes);
std::string StatusMessage(Lsn confirmed, int64_t now_us);

class Stream {
 public:
  // Begins at the slot's last acknowledged position. FailedPrecondition with SqlState "55006":
  // another process reads the slot; with "42704": the slot or the publication is missing.
  static absl::StatusOr<Stream> Start(const PostgresOptions& options, const std::string& slot,
                                      const std::string& publication);

  // Waits for at most `limit`.
  absl::StatusOr<Arrival> Next(std::chrono::milliseconds limit);
  // The server will not send again what ends at or before `confirmed`. Requires a position that
  // came on this connection, or 0.
  absl::Status Acknowledge(Lsn confirmed);
  // Ends the stream in order, so that the slot is free at once.
  void End();

 private:
  explicit Stream(Postgres postgres) : postgres_(std::move(postgres)) {}

  Postgres postgres_;
};

}  // namespace fastpath::hybrid
