#include "client/hybrid/repository/connection.h"

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/settings.h"
#include "client/trace.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kPreparedLimit = 256;
constexpr size_t kTraceLimitBytes = 128;
constexpr std::chrono::seconds kSetupLimit{5};

// A call that passes its deadline closes the connection, because libpq's cancel request can block.
// The check interval makes the server notice that. A crash resets the server's statistics.
constexpr char kSetUpSession[] =
    "SELECT concat(pg_postmaster_start_time(), ' ', stats_reset),"
    " set_config('application_name', 'fastpath-repository', false),"
    " set_config('jit', NULL, false),"           // The default again, for reports.
    " set_config('lock_timeout', NULL, false),"  // The application's choice.
    " set_config('client_connection_check_interval', '250ms', false),"
    " set_config('idle_in_transaction_session_timeout', '10s', false)"
    " FROM pg_catalog.pg_stat_archiver";

Statement TraceStatement() {
  std::string trace = client::TraceScope::Current().substr(0, kTraceLimitBytes);
  for (char& c : trace) {
    if (!absl::ascii_isgraph(static_cast<unsigned char>(c))) c = '?';
  }
  return {
      "SELECT set_config('application_name', 'trace=' || $1, true),"
      " set_config('fastpath.trace', $1, true)",
      {std::move(trace)}};
}

// libpq would silently cut a text at a zero byte.
bool HasZeroByte(const Statement& statement) {
  for (const std::optional<std::string>& text : statement.parameters) {
    if (text && text->find('\0') != std::string::npos) return true;
  }
  return statement.sql.find('\0') != std::string::npos;
}

}  // namespace

absl::StatusOr<Connection> Connection::Open(const PostgresOptions& options) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  if (PQenterPipelineMode(postgres->raw()) != 1) return postgres->Broken("connect");
  // A library does not print on the application's stderr.
  PQsetNoticeReceiver(
      postgres->raw(), [](void*, const pg_result*) {}, nullptr);
  Connection made(*std::move(postgres));
  const auto rows = made.Run({{kSetUpSession, {}, false}}, "connect", SteadyNow() + kSetupLimit);
  if (!rows.ok()) return rows.status();
  made.server_run_ = rows->front().text(0, 0);
  made.chosen_.resize(AssumedSettings(made.postgres_.raw()).size());
  made.user_ = User::kApplication;
  return made;
}

bool Connection::in_transaction() const {
  return PQtransactionStatus(postgres_.raw()) != PQTRANS_IDLE;
}

bool Connection::closed_by_server() const {
  pollfd socket{PQsocket(postgres_.raw()), POLLIN, 0};
  return poll(&socket, 1, 0) != 0;  // An idle connection gets data only before it is closed.
}

// They give the session the settings of `user_`. A transaction takes its isolation level when it
// begins, so they are one of their own. If they fail, the server skips the statements after them.
std::vector<Statement> Connection::HandoverStatements() const {
  Statement set{"SELECT"};
  for (const auto& [name, value] : AssumedSettings(postgres_.raw())) {
    const std::string call = absl::StrCat("pg_catalog.set_config('", name, "', ");
    if (user_ == User::kApplication) {
      set.parameters.push_back(chosen_[set.parameters.size()]);
      absl::StrAppend(&set.sql, " ", call, "$", set.parameters.size(), ", false),");
    } else {  // Setting NULL returns the default.
      absl::StrAppend(&set.sql, " nullif(pg_catalog.current_setting('", name, "'), ", call,
                      "NULL, false)), ", call, "'", value, "', false),");
    }
  }
  set.sql.pop_back();
  return {{"BEGIN ISOLATION LEVEL READ COMMITTED"}, std::move(set), {"COMMIT"}};
}

void Connection::NoteHandover(const Rows& former) {
  set_up_for_ = user_;
  if (user_ == User::kApplication) return;
  int column = 0;
  for (std::optional<std::string>& value : chosen_) {
    value.reset();
    if (!former.null(0, column)) value = former.text(0, column);
    column += 2;
  }
}

bool Connection::Send(const Statement& statement, bool wanted, std::vector<Awaited>& awaited) {
  pg_conn* const raw = postgres_.raw();
  std::string name;  // Empty: the unnamed statement, which the next one replaces.
  if (const auto found = prepared_.find(statement.sql); found != prepared_.end()) {
    name = found->second;
  } else {
    const bool keep = statement.prepare && prepared_.size() < kPreparedLimit;
    if (keep) name = absl::StrCat("fastpath_", ++names_);
    if (PQsendPrepare(raw, name.c_str(), statement.sql.c_str(), 0, nullptr) != 1) return false;
    awaited.push_back({keep ? &statement.sql : nullptr, name});
  }
  std::vector<const char*> texts;
  for (const auto& text : statement.parameters) texts.push_back(text ? text->c_str() : nullptr);
  awaited.push_back({.wanted = wanted});
  return PQsendQueryPrepared(raw, name.c_str(), static_cast<int>(texts.size()), texts.data(),
                             nullptr, nullptr, 0) == 1;
}

bool Connection::SendInZone(const Statement& statement, std::vector<Awaited>& awaited) {
  const auto set = [&](const std::string& zone) {
    return statement.time_zone.empty() ||
           Send({"SELECT set_config('timezone', $1, true)", {zone}, false}, false, awaited);
  };
  return set(statement.time_zone) && Send(statement, true, awaited) && set("UTC");
}

absl::StatusOr<pg_result*> Connection::Next(const std::string& trying, Instant until) {
  pg_conn* const raw = postgres_.raw();
  while (true) {
    if (PQisBusy(raw) == 0) return PQgetResult(raw);
    if (SteadyNow() >= until) {
      return absl::DeadlineExceededError(absl::StrCat(
          "cannot ", trying, " (PostgreSQL at ", postgres_.where(), "): the deadline has passed"));
    }
    if (absl::Status status = postgres_.Listen(trying, TimeLeft(until)); !status.ok())
      return status;
  }
}

absl::Status Connection::Receive(const std::vector<Awaited>& awaited, const std::string& trying,
                                 Instant until, std::vector<Rows>& results) {
  absl::Status refusal;
  // A null result ends each answer. The end of an implicit transaction can add one more error.
  for (size_t at = 0; at <= awaited.size() + 1;) {
    const absl::StatusOr<pg_result*> result = Next(trying, until);
    if (!result.ok()) return result.status();
    if (*result == nullptr) {
      ++at;
      continue;
    }
    const Rows rows(*result);
    const ExecStatusType status = PQresultStatus(*result);
    if (status == PGRES_PIPELINE_SYNC) {
      broken_ = false;
      return refusal;
    }
    if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT) {
      return absl::InvalidArgumentError(absl::StrCat("cannot ", trying, ": COPY is not supported"));
    }
    if (status == PGRES_FATAL_ERROR) refusal.Update(postgres_.Refused(*result, trying));
    if (absl::IsUnavailable(refusal)) return refusal;
    if (!refusal.ok() || at >= awaited.size()) continue;
    if (awaited[at].prepares != nullptr) prepared_[*awaited[at].prepares] = awaited[at].name;
    if (awaited[at].wanted) results.push_back(rows);
  }
  return postgres_.Broken(trying);
}

absl::StatusOr<std::vector<Rows>> Connection::Run(const std::vector<Statement>& statements,
                                                  const std::string& trying, Instant until) {
  if (broken()) return postgres_.Broken(trying);
  if (std::any_of(statements.begin(), statements.end(), HasZeroByte)) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot ", trying, ": PostgreSQL takes no text with a zero byte"));
  }
  // The trace id lasts for one transaction. It follows a BEGIN, which must come before any query.
  const bool traced = !client::TraceScope::Current().empty() && !in_transaction();
  const Statement trace = traced ? TraceStatement() : Statement();
  const size_t trace_at = !statements.empty() && statements[0].sql.starts_with("BEGIN") ? 1 : 0;
  broken_ = true;  // Until the last answer has come.
  std::vector<Awaited> awaited;
  bool sent = true;
  const auto handover = user_ == set_up_for_ ? std::vector<Statement>() : HandoverStatements();
  for (const Statement& statement : handover) sent = sent && Send(statement, true, awaited);
  for (size_t i = 0; i <= statements.size(); ++i) {
    if (traced && i == trace_at) sent = sent && Send(trace, false, awaited);
    if (i < statements.size()) sent = sent && SendInZone(statements[i], awaited);
  }
  if (!sent || PQpipelineSync(postgres_.raw()) != 1) return postgres_.Broken(trying);
  std::vector<Rows> results;
  const absl::Status status = Receive(awaited, trying, until, results);
  if (results.size() < handover.size()) {
    broken_ = true;
  } else if (!handover.empty()) {
    NoteHandover(results[1]);
    results.erase(results.begin(), results.begin() + std::ssize(handover));
  }
  // A new connection helps after two refusals: ALTER TABLE has changed a prepared statement's
  // result, or the server has stopped taking writes.
  const std::string state = SqlState(status);
  const char* const read_only = PQparameterStatus(postgres_.raw(), "default_transaction_read_only");
  broken_ |= state == "0A000" ||
             (state == "25006" && read_only != nullptr && std::string_view(read_only) == "on");
  if (!status.ok()) return status;
  return results;
}

}  // namespace fastpath::hybrid
