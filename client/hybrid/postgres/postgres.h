// Connections to PostgreSQL, for queries and for replication. Both fix the settings that decide
// how values are printed, so that a row read by a query has the same text as the same row in the
// stream.
//
// Error messages are for people: the attempt, the server and database, PostgreSQL's message, and a
// remedy if one is known. They never contain a password.
//   Unavailable         the connection could not be made, broke, or went silent: trying again
//                       may help
//   DeadlineExceeded    the statement took longer than its limit
//   Cancelled           `stop` was set, or `stop_token` was stopped
//   FailedPrecondition  everything else that PostgreSQL refused; see SqlState
// After one of the first three the connection cannot be used any more.
//
// A call notices within about 10 seconds that the server, or the way to it, has gone silent. A
// statement on which the server works may take until its limit.
//
// Texts are UTF-8, except in a SQL_ASCII database: there they are the bytes that it holds.
//
// Threads: a connection is used by one thread at a time.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/fork.h"
#include "client/hybrid/postgres/change.h"

struct pg_conn;
struct pg_result;

namespace fastpath::hybrid {

struct PostgresOptions {
  std::string url;            // libpq's: keywords and values, or postgresql://...
  std::string password_file;  // Empty: PGPASSWORD, PGPASSFILE or none, as libpq looks for them.
  std::chrono::milliseconds statement_limit = std::chrono::seconds(60);
  const std::atomic<bool>* stop = nullptr;  // Ends statements early; outlives connections.
  bool standby = false;                     // Connects to a standby, not to the primary.
  std::stop_token stop_token = {};          // A stop request ends statements early, as `stop` does.
  // Query fails with Unavailable once the server has turned read-only, as a former primary does.
  bool leaves_read_only_server = false;
};

// The five characters of PostgreSQL's error code ("42P01"); empty: the error has none.
std::string SqlState(const absl::Status& status);

// The result of a statement. Values are text, and live as long as this or a copy.
class Rows {
 public:
  explicit Rows(pg_result* result);

  int size() const;
  int columns() const;
  bool null(int row, int column) const;
  std::string_view text(int row, int column) const;  // Empty: also NULL.
  bool truth(int row, int column) const { return text(row, column) == "t"; }
  uint32_t type(int column) const;
  Column column(int column) const;  // Its name and type.

 private:
  std::shared_ptr<pg_result> result_;
};

enum class Link {
  kQueries,
  kReplication,  // Also takes queries.
};

class Silence;

class Postgres {
 public:
  static absl::StatusOr<Postgres> Connect(const PostgresOptions& options,
                                          Link link = Link::kQueries);
  // Another connection to the same server, with the default settings that an application gets.
  absl::StatusOr<Postgres> ConnectPlainly() const;

  // One statement. `trying` says what it is for, after "cannot": "read the replication slots".
  // `limit` 0: the options'.
  absl::StatusOr<Rows> Query(const std::string& sql, const std::string& trying,
                             std::chrono::milliseconds limit = {});

  // As Query, for several statements in one round trip. Returns the result of each that selects.
  absl::StatusOr<std::vector<Rows>> QueryEach(const std::string& sql, const std::string& trying);

  // As Query. The last statement is a COPY FROM STDIN, which reads `data`.
  absl::Status CopyIn(const std::string& sql, std::string_view data, const std::string& trying);

  // As Query, but a row at a time, so that memory does not grow with the answer: BeginRows, then
  // NextRow until it gives nothing or an error. No other statement before that.
  absl::Status BeginRows(const std::string& sql, const std::string& trying);
  absl::StatusOr<std::optional<Rows>> NextRow();

  // Quote texts and names for SQL.
  std::string Quote(std::string_view text) const;
  static std::string QuoteName(std::string_view name);

  // "127.0.0.1:5432, database shop, role fastpath"
  const std::string& where() const { return where_; }
  // The session's process in the server. A proxy may tell libpq another number.
  int process() const { return process_; }
  const std::string& server_started() const { return server_started_; }  // Differs between servers.
  pg_conn* raw() const { return connection_.get(); }
  // For callers that use raw(), which is in libpq's nonblocking mode. Sends what is left to send,
  // waits for input for `limit` or 100 ms, whichever is less, and gives it to libpq.
  absl::Status Listen(const std::string& trying, std::chrono::milliseconds limit);
  // In a child of fork() the session stays the parent's. Calls fail, and raw() must not be used.
  bool inherited() const { return connection_.get_deleter().process.inherited(); }
  // The connection's last error.
  absl::Status Broken(const std::string& trying) const;
  // The error in a result.
  absl::Status Refused(const pg_result* result, const std::string& trying) const;
  // Why the server ended a copy.
  absl::Status Ended(const std::string& trying);

 private:
  struct Finish {
    void operator()(pg_conn* connection) const;
    void operator()(Silence* silence) const;
    client::internal::ProcessMark process;
  };
  using Clock = std::chrono::steady_clock;

  Postgres(pg_conn* connection, const PostgresOptions& options);
  // Prepares a connection that libpq has just tried to make.
  absl::StatusOr<Postgres> Greet(const PostgresOptions& options, const std::string& trying) &&;
  // Waits for the next result of the statement under way; null: it has ended.
  absl::StatusOr<pg_result*> NextResult(const std::string& trying, Clock::time_point until);
  absl::StatusOr<Rows> Execute(const std::string& sql, const std::string& trying,
                               std::chrono::milliseconds limit,
                               std::optional<std::string_view> input,
                               std::vector<Rows>* selected = nullptr);
  void Cancel();

  std::unique_ptr<pg_conn, Finish> connection_;
  std::unique_ptr<Silence, Finish> silence_;  // Null until Greet has ended.
  std::string where_;
  int process_ = 0;
  std::string server_started_;
  bool needs_writable_ = false;
  std::string trying_;  // Of the rows that are being read.
  std::chrono::milliseconds statement_limit_;
  const std::atomic<bool>* stop_;
  std::stop_token stop_token_;
};

}  // namespace fastpath::hybrid
