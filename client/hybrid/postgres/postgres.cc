#include "client/hybrid/postgres/postgres.h"

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/postgres_advice.h"
#include "client/hybrid/postgres/times.h"

namespace fastpath::hybrid {
namespace {

constexpr char kSqlState[] = "fastpath.dev/sqlstate";

// The text of values depends on these settings. They override `options` of the url.
constexpr char kSettings[] =
    " -c datestyle=ISO -c intervalstyle=iso_8601 -c extra_float_digits=3 -c bytea_output=hex"
    " -c timezone=UTC -c row_security=off -c standard_conforming_strings=on"
    " -c idle_in_transaction_session_timeout=0 -c statement_timeout=0";
// If the connection is dead, PostgreSQL frees the slot after this time.
constexpr char kReplicationSettings[] = " -c wal_sender_timeout=10s";

using Settings = std::map<std::string, std::string>;

absl::StatusOr<Settings> ParseUrl(const std::string& url) {
  char* error = nullptr;
  PQconninfoOption* const options = PQconninfoParse(url.c_str(), &error);
  if (options == nullptr) {
    // libpq's message repeats a part of the url, which may be a password. So it is not shown.
    PQfreemem(error);
    return absl::InvalidArgumentError(
        "[postgres] url is not a libpq connection string: write \"host=... dbname=... user=...\" "
        "or "
        "\"postgresql://user@host/dbname\"");
  }
  Settings settings;
  for (const PQconninfoOption* each = options; each->keyword != nullptr; ++each) {
    if (each->val != nullptr) settings[each->keyword] = each->val;
  }
  PQconninfoFree(options);
  return settings;
}

absl::StatusOr<std::string> ReadPassword(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  if (!std::getline(file, line) && !file.eof()) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot read the password file ", path,
                     ": it must exist, and be readable by the user of this process"));
  }
  return std::string(absl::StripTrailingAsciiWhitespace(line));
}

absl::StatusOr<Settings> SettingsFor(const PostgresOptions& options, Link link) {
  absl::StatusOr<Settings> settings = ParseUrl(options.url);
  if (!settings.ok()) return settings;
  if (!options.password_file.empty()) {
    absl::StatusOr<std::string> password = ReadPassword(options.password_file);
    if (!password.ok()) return password.status();
    (*settings)["password"] = *std::move(password);
  }
  (*settings)["application_name"] = "fastpath-pair";
  (*settings)["client_encoding"] = "UTF8";
  (*settings)["options"] += kSettings;
  if (link == Link::kReplication) {
    (*settings)["replication"] = "database";
    (*settings)["options"] += kReplicationSettings;
  }
  settings->try_emplace("connect_timeout", "5");
  // Chooses the primary if there are several hosts.
  settings->try_emplace("target_session_attrs", options.standby ? "standby" : "read-write");
  settings->try_emplace("keepalives_idle", "10");
  settings->try_emplace("keepalives_interval", "5");
  settings->try_emplace("keepalives_count", "3");
  return settings;
}

std::string Where(const pg_conn* connection) {
  const auto text = [](const char* value) { return value == nullptr ? "" : value; };
  return absl::StrCat(text(PQhost(connection)), ":", text(PQport(connection)), ", database ",
                      text(PQdb(connection)), ", role ", text(PQuser(connection)));
}

// libpq's messages end with a line break, and some have several lines.
std::string OneLine(const std::string& message) {
  std::string line =
      absl::StrReplaceAll(absl::StripAsciiWhitespace(message), {{"\n", "; "}, {"\t", " "}});
  if (line.ends_with('.')) line.pop_back();  // More follows.
  return line;
}

std::string ErrorText(const std::string& trying, const std::string& where, const std::string& state,
                      const std::string& message) {
  const std::string advice = Advice(state, message);
  return absl::StrCat("cannot ", trying, " (PostgreSQL at ", where, "): ", OneLine(message),
                      advice.empty() ? "" : ". What to do: ", advice);
}

const char* Field(const pg_result* result, int code) {
  const char* const value = PQresultErrorField(result, code);
  return value == nullptr ? "" : value;
}

}  // namespace

std::string SqlState(const absl::Status& status) {
  return std::string(status.GetPayload(kSqlState).value_or(absl::Cord()));
}

Rows::Rows(pg_result* result) : result_(result, PQclear) {}
int Rows::size() const { return PQntuples(result_.get()); }
int Rows::columns() const { return PQnfields(result_.get()); }
bool Rows::null(int row, int column) const { return PQgetisnull(result_.get(), row, column) != 0; }
std::string_view Rows::text(int row, int column) const {
  return {PQgetvalue(result_.get(), row, column),
          static_cast<size_t>(PQgetlength(result_.get(), row, column))};
}

Column Rows::column(int column) const {
  const pg_result* const result = result_.get();
  return {PQfname(result, column), PQftype(result, column), PQfmod(result, column)};
}

void Postgres::Finish::operator()(pg_conn* connection) const { PQfinish(connection); }

Postgres::Postgres(pg_conn* connection, const PostgresOptions& options)
    : connection_(connection),
      where_(Where(connection)),
      statement_limit_(options.statement_limit),
      stop_(options.stop) {}

absl::StatusOr<Postgres> Postgres::Connect(const PostgresOptions& options, Link link) {
  const absl::StatusOr<Settings> settings = SettingsFor(options, link);
  if (!settings.ok()) return settings.status();
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : *settings) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  Postgres made(PQconnectdbParams(names.data(), values.data(), 0), options);
  if (PQstatus(made.raw()) != CONNECTION_OK) {
    return made.Broken(link == Link::kReplication ? "connect for replication" : "connect");
  }
  return made;
}

absl::Status Postgres::Broken(const std::string& trying) const {
  const char* const message = PQerrorMessage(raw());
  return absl::UnavailableError(
      ErrorText(trying, where_, "", *message == '\0' ? "the connection was closed" : message));
}

absl::Status Postgres::Refused(const pg_result* result, const std::string& trying) const {
  const std::string state = Field(result, PG_DIAG_SQLSTATE);
  // Without a code the connection broke before the answer came. Class 57P: the server shuts down.
  if (state.empty() || state.starts_with("57P")) return Broken(trying);
  std::string message = Field(result, PG_DIAG_MESSAGE_PRIMARY);
  for (const int more : {PG_DIAG_MESSAGE_DETAIL, PG_DIAG_MESSAGE_HINT}) {
    if (*Field(result, more) != '\0') absl::StrAppend(&message, ". ", Field(result, more));
  }
  absl::Status status = absl::FailedPreconditionError(ErrorText(trying, where_, state, message));
  status.SetPayload(kSqlState, absl::Cord(state));
  return status;
}

absl::Status Postgres::Ended(const std::string& trying) {
  pg_result* const last = PQgetResult(raw());
  const Rows rows(last);
  return PQresultStatus(last) == PGRES_FATAL_ERROR ? Refused(last, trying) : Broken(trying);
}

void Postgres::Cancel() {
  PGcancel* const cancel = PQgetCancel(raw());
  if (cancel == nullptr) return;
  char error[256];
  PQcancel(cancel, error, sizeof error);  // If it fails, closing the connection is enough.
  PQfreeCancel(cancel);
}

absl::StatusOr<pg_result*> Postgres::NextResult(const std::string& trying,
                                                Clock::time_point until) {
  while (PQisBusy(raw()) != 0) {
    const bool stop = stop_ != nullptr && *stop_;
    if (stop || Clock::now() >= until) {
      Cancel();
      if (stop) return absl::CancelledError("the program is shutting down");
      return absl::DeadlineExceededError(
          ErrorText(trying, where_, "", "it took longer than its time limit"));
    }
    pollfd readable{PQsocket(raw()), POLLIN, 0};
    if (poll(&readable, 1, static_cast<int>(kSlice.count())) < 0 && errno != EINTR) {
      return Broken(trying);
    }
    if (PQconsumeInput(raw()) == 0) return Broken(trying);
  }
  return PQgetResult(raw());
}

absl::StatusOr<Rows> Postgres::Query(const std::string& sql, const std::string& trying,
                                     std::chrono::milliseconds limit) {
  if (PQsendQuery(raw(), sql.c_str()) == 0) return Broken(trying);
  const auto until = Clock::now() + (limit.count() == 0 ? statement_limit_ : limit);
  std::optional<absl::StatusOr<Rows>> answer;
  while (true) {
    const absl::StatusOr<pg_result*> result = NextResult(trying, until);
    if (!result.ok()) return result.status();
    if (*result == nullptr) return answer ? *std::move(answer) : Broken(trying);
    const Rows rows(*result);
    const ExecStatusType status = PQresultStatus(*result);
    if (status == PGRES_COPY_BOTH) return rows;
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      answer = rows;
    } else {
      answer = Refused(*result, trying);
    }
  }
}

absl::Status Postgres::BeginRows(const std::string& sql, const std::string& trying) {
  trying_ = trying;
  if (PQsendQuery(raw(), sql.c_str()) == 0 || PQsetSingleRowMode(raw()) == 0) {
    return Broken(trying);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<Rows>> Postgres::NextRow() {
  while (true) {
    const absl::StatusOr<pg_result*> result = NextResult(trying_, Clock::now() + statement_limit_);
    if (!result.ok()) return result.status();
    if (*result == nullptr) return std::nullopt;
    Rows row(*result);
    const ExecStatusType status = PQresultStatus(*result);
    if (status == PGRES_SINGLE_TUPLE) return row;
    if (status != PGRES_TUPLES_OK) return Refused(*result, trying_);
  }
}

std::string Postgres::Quote(std::string_view text) const {
  char* const quoted = PQescapeLiteral(raw(), text.data(), text.size());
  if (quoted == nullptr) return "NULL";  // Not in the connection's encoding, or no memory.
  std::string result = quoted;
  PQfreemem(quoted);
  return result;
}

std::string Postgres::QuoteName(std::string_view name) {
  return absl::StrCat("\"", absl::StrReplaceAll(std::string(name), {{"\"", "\"\""}}), "\"");
}

}  // namespace fastpath::hybrid
