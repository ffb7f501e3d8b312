#include "client/hybrid/postgres/postgres.h"

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/hidden_read_only.h"
#include "client/hybrid/postgres/postgres_advice.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/refusals.h"
#include "client/hybrid/postgres/settings.h"
#include "client/hybrid/postgres/silence.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/workers/long_wait.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr char kSqlState[] = "fastpath.dev/sqlstate";

constexpr char kTargetKeyword[] = "target_session_attrs";
constexpr std::chrono::seconds kGreetingLimit{5};  // For the statements that follow a connect.
constexpr std::chrono::seconds kLastWordLimit{1};  // For the error after a stream's end.
constexpr std::chrono::milliseconds kCancelLimit{500};
constexpr std::chrono::milliseconds kLongWait{500};
constexpr int kCancelThreadsLimit = 64;
// For the greeting's statements, which begin with the role's defaults.
constexpr char kAsReadCommitted[] = "SET LOCAL transaction_isolation = 'read committed'; ";

std::string Where(const pg_conn* connection) {
  const auto text = [](const char* value) { return value == nullptr ? "" : value; };
  return absl::StrCat(text(PQhost(connection)), ":", text(PQport(connection)), ", database ",
                      text(PQdb(connection)), ", role ", text(PQuser(connection)));
}

// libpq's messages end with a line break, and some have several lines. They may quote a row.
std::string OneLine(const std::string& message) {
  std::string line =
      absl::StrReplaceAll(absl::StripAsciiWhitespace(message), {{"\n", "; "}, {"\t", " "}});
  if (line.ends_with('.')) line.pop_back();  // More follows.
  return Printable(line);
}

constexpr char kTurnedReadOnly[] = "the server has turned read-only, so it may be a former primary";

// A notice with a context comes from a trigger or function, and may quote a row.
void PrintNotice(void* /*unused*/, const pg_result* notice) {
  if (PQresultErrorField(notice, PG_DIAG_CONTEXT) != nullptr) return;
  std::fprintf(stderr, "%s\n", OneLine(PQresultErrorMessage(notice)).c_str());
}

bool HasParameter(const pg_conn* connection, const char* parameter, std::string_view value) {
  const char* const reported = PQparameterStatus(connection, parameter);
  return reported != nullptr && reported == value;
}

// PostgreSQL reports a change with the answer to the next statement.
bool IsReadOnlyByDefault(const pg_conn* connection) {
  return HasParameter(connection, "default_transaction_read_only", "on");
}

// libpq sends these variables after the connection's options, so they would win.
absl::StatusOr<Postgres> OverruleEnvironment(absl::StatusOr<Postgres> made) {
  const bool any = std::getenv("PGTZ") != nullptr || std::getenv("PGDATESTYLE") != nullptr;
  if (!made.ok() || !any) return made;
  const absl::StatusOr<Rows> set =
      made->Query("SET timezone = 'UTC'; SET datestyle = ISO", "connect", kGreetingLimit);
  return set.ok() ? std::move(made) : absl::UnavailableError(set.status().message());
}

// The pair has time limits of its own. These settings are not among the connection's options,
// because a server refuses options that it does not know, and the repository resets some of them.
std::string SqlAgainstDefaults(const pg_conn* connection) {
  std::string sql = absl::StrCat(kAsReadCommitted, "SET lock_timeout = 0; ");
  if (PQserverVersion(connection) >= 140'000) sql += "SET idle_session_timeout = 0; ";
  for (const auto& [name, value] : AssumedSettings(connection))
    absl::StrAppend(&sql, "SET ", name, " = '", value, "'; ");
  return sql;
}

std::string ErrorText(const std::string& trying, const std::string& where, const std::string& state,
                      const std::string& message) {
  const std::string advice = Advice(state, message);
  return absl::StrCat("cannot ", trying, " (PostgreSQL at ", where, "): ", OneLine(message),
                      advice.empty() ? "" : ". What to do: ", advice);
}

absl::StatusOr<Rows> AskInGreeting(Postgres& postgres, const std::string& sql,
                                   const std::string& trying) {
  absl::StatusOr<Rows> rows = postgres.Query(sql, trying, kGreetingLimit);
  if (!absl::IsDeadlineExceeded(rows.status())) return rows;
  return absl::UnavailableError(rows.status().message());
}

// A proxy may begin a session for each connection, which then has that connection's options. A
// pooler lends sessions that began without them. The error is like that of a pooler which refuses
// the options itself.
absl::Status RefusePooler(Postgres& postgres, const std::string& trying) {
  const absl::StatusOr<Rows> own = AskInGreeting(
      postgres,
      absl::StrCat(kAsReadCommitted, "SELECT source = 'client' FROM pg_catalog.pg_settings ",
                   "WHERE name = 'statement_timeout'"),
      trying);
  if (!own.ok() || own->truth(0, 0)) return own.status();
  return absl::UnavailableError(ErrorText(trying, postgres.where(), "", kSharedSession));
}

const char* Field(const pg_result* result, int code) {
  const char* const value = PQresultErrorField(result, code);
  return value == nullptr ? "" : value;
}

// For the pair's own statements. Only an application gets the whole error of its statement.
absl::Status RefusedWithoutValues(const Postgres& postgres, const pg_result* result,
                                  const std::string& trying) {
  absl::Status status = postgres.Refused(result, trying);
  if (MayQuoteRow(result)) {
    status = absl::FailedPreconditionError(
        ErrorText(trying, postgres.where(), "", CodeAndNames(result)));
    status.SetPayload(kSqlState, absl::Cord(Field(result, PG_DIAG_SQLSTATE)));
  }
  AttachCodeAndNames(result, status);
  return status;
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

uint32_t Rows::type(int column) const { return PQftype(result_.get(), column); }

Column Rows::column(int column) const {
  const pg_result* const result = result_.get();
  return {PQfname(result, column), PQftype(result, column), PQfmod(result, column)};
}

// PQfinish tells the server to end the session, which a child of fork() must not do.
void Postgres::Finish::operator()(pg_conn* connection) const {
  if (!process.inherited()) PQfinish(connection);
}

void Postgres::Finish::operator()(Silence* silence) const {
  if (!process.inherited()) delete silence;
}

Postgres::Postgres(pg_conn* connection, const PostgresOptions& options)
    : connection_(connection),
      where_(Where(connection)),
      statement_limit_(options.statement_limit),
      stop_(options.stop),
      stop_token_(options.stop_token) {}

absl::StatusOr<Postgres> Postgres::Connect(const PostgresOptions& options, Link link) {
  absl::StatusOr<Settings> settings = SettingsFor(options, link);
  if (!settings.ok()) return settings.status();
  const std::string trying = link == Link::kReplication ? "connect for replication" : "connect";
  const auto open = [&](const Settings& chosen) {
    return OverruleEnvironment(Postgres(ConnectNow(chosen), options).Greet(options, trying));
  };
  if (settings->contains(kTargetKeyword)) {  // The user chooses the host.
    absl::StatusOr<Postgres> chosen = open(*settings);
    if (chosen.ok() && settings->at(kTargetKeyword) != "read-write")
      chosen->needs_writable_ = false;
    return chosen;
  }
  const auto open_a = [&](const char* target) {
    (*settings)[kTargetKeyword] = target;
    Settings ordered = *settings;
    PutLastHostFirst(ordered);
    absl::StatusOr<Postgres> made = open(ordered);
    if (made.ok()) RememberHost(*settings, made->raw());
    return made;
  };
  if (options.standby) return open_a("standby");
  for (size_t hosts = CountHosts(*settings);; --hosts) {
    absl::StatusOr<Postgres> made = open_a("primary");
    if (!made.ok() || !IsReadOnlyByDefault(made->raw())) return made;
    const absl::StatusOr<HiddenReadOnly> hidden = FindHiddenReadOnly(*made);
    if (!hidden.ok()) return hidden.status();
    if (*hidden == HiddenReadOnly::kNotHidden) return open_a("read-write");
    if (*hidden != HiddenReadOnly::kOn) return made;
    if (hosts == 1)
      return absl::UnavailableError(ErrorText(trying, made->where(), "", kTurnedReadOnly));
    PassOverLastHost(*settings);
  }
}

absl::StatusOr<Postgres> Postgres::ConnectPlainly() const {
  Settings settings = SettingsLike(raw());
  settings["options"] = "-c statement_timeout=0 -c client_min_messages=notice";
  const PostgresOptions options{
      .statement_limit = kGreetingLimit, .stop = stop_, .stop_token = stop_token_};
  absl::StatusOr<Postgres> made = Postgres(ConnectNow(settings), options).Greet(options, "connect");
  if (!made.ok()) return made;
  std::string sql;
  for (const AssumedSetting& setting : AssumedSettings(raw()))
    absl::StrAppend(&sql, "RESET ", setting.name, "; ");
  if (const absl::StatusOr<Rows> reset = made->Query(sql, "connect"); !reset.ok())
    return reset.status();
  return made;
}

absl::StatusOr<Postgres> Postgres::Greet(const PostgresOptions& options,
                                         const std::string& trying) && {
  if (PQstatus(raw()) != CONNECTION_OK || PQsetnonblocking(raw(), 1) != 0) return Broken(trying);
  PQsetNoticeReceiver(raw(), PrintNotice, nullptr);
  PQsetErrorVerbosity(raw(), PQERRORS_TERSE);  // A broken connection repeats its last error.
  // Nothing may be set for the session until it is known to be this connection's own.
  const absl::StatusOr<Rows> session = AskInGreeting(
      *this,
      absl::StrCat(kAsReadCommitted,
                   "SELECT pg_catalog.pg_backend_pid(), pg_catalog.pg_postmaster_start_time()"),
      trying);
  if (!session.ok()) return session.status();
  process_ = NumberOf<int>(session->text(0, 0));
  server_started_ = session->text(0, 1);
  const bool proxied = process_ != PQbackendPID(raw());
  if (absl::Status own = proxied ? RefusePooler(*this, trying) : absl::OkStatus(); !own.ok())
    return own;
  // Such a database holds any bytes. Asked for UTF-8, it fails the whole statement, or the stream,
  // at the first value that is not.
  const bool any_bytes = HasParameter(raw(), "server_encoding", "SQL_ASCII");
  const absl::StatusOr<Rows> set = AskInGreeting(
      *this,
      absl::StrCat(SqlAgainstDefaults(raw()),
                   any_bytes ? "SET client_encoding = 'SQL_ASCII'; " : "",
                   "SET jit = off"),  // Compiling takes far longer than the pair's statements.
      trying);
  if (!set.ok()) return set.status();
  needs_writable_ = options.leaves_read_only_server && !IsReadOnlyByDefault(raw());
  silence_.reset(new Silence({proxied ? 0 : process_, server_started_, options.standby}));
  return std::move(*this);
}

absl::Status Postgres::Broken(const std::string& trying) const {
  if (inherited()) return absl::FailedPreconditionError(client::internal::kUsedAfterFork);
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
  const auto until = Clock::now() + kLastWordLimit;
  while (PQisBusy(raw()) != 0) {
    if (Clock::now() >= until || !Listen(trying, kSlice).ok()) return Broken(trying);
  }
  pg_result* const last = PQgetResult(raw());
  const Rows rows(last);
  return PQresultStatus(last) == PGRES_FATAL_ERROR ? Refused(last, trying) : Broken(trying);
}

// PQcancel waits until the server closes the request's connection, and a silent server never does.
// So it runs on a thread that can be left behind. If it fails, closing the connection is enough.
void Postgres::Cancel() {
  static std::atomic<int> threads{0};
  PGcancel* const cancel = threads < kCancelThreadsLimit ? PQgetCancel(raw()) : nullptr;
  if (cancel == nullptr) return;
  ++threads;
  const auto request = [cancel] {
    char error[256];
    PQcancel(cancel, error, sizeof error);
    PQfreeCancel(cancel);
    --threads;
  };
  RunOrAbandon(request, kCancelLimit);
}

absl::Status Postgres::Listen(const std::string& trying, std::chrono::milliseconds limit) {
  if (inherited()) return Broken(trying);
  const int unsent = PQflush(raw());
  if (unsent < 0 || PQsocket(raw()) < 0) return Broken(trying);
  pollfd socket{PQsocket(raw()), static_cast<int16_t>(POLLIN | (unsent > 0 ? POLLOUT : 0)), 0};
  const int ready = poll(&socket, 1, static_cast<int>(std::min(limit, kSlice).count()));
  if ((ready < 0 && errno != EINTR) || PQconsumeInput(raw()) == 0) return Broken(trying);
  if (silence_ == nullptr) return absl::OkStatus();
  if (ready > 0) {
    silence_->Heard();
  } else if (const char* const why = silence_->Waited(raw())) {
    return absl::UnavailableError(ErrorText(trying, where_, "", why));
  }
  return absl::OkStatus();
}

absl::StatusOr<pg_result*> Postgres::NextResult(const std::string& trying,
                                                Clock::time_point until) {
  if (inherited()) return Broken(trying);
  const auto long_from = Clock::now() + kLongWait;
  while (PQisBusy(raw()) != 0) {
    const bool stop = stop_token_.stop_requested() || (stop_ != nullptr && *stop_);
    if (stop || Clock::now() >= until) {
      Cancel();
      if (stop) return StoppedError();
      return absl::DeadlineExceededError(
          ErrorText(trying, where_, "", "it took longer than its time limit"));
    }
    const bool is_long = Clock::now() >= long_from;
    if (is_long) ProgressLines::Offer("waiting for PostgreSQL to " + trying);
    if (is_long && !LongWaitRule::Allows()) {
      Cancel();
      return absl::DeadlineExceededError(
          ErrorText(trying, where_, "", "it is slow, and waits for its turn among slow mappings"));
    }
    if (absl::Status status = Listen(trying, kSlice); !status.ok()) return status;
  }
  return PQgetResult(raw());
}

absl::StatusOr<Rows> Postgres::Query(const std::string& sql, const std::string& trying,
                                     std::chrono::milliseconds limit) {
  return Execute(sql, trying, limit, std::nullopt);
}

absl::Status Postgres::CopyIn(const std::string& sql, std::string_view data,
                              const std::string& trying) {
  return Execute(sql, trying, {}, data).status();
}

absl::StatusOr<std::vector<Rows>> Postgres::QueryEach(const std::string& sql,
                                                      const std::string& trying) {
  std::vector<Rows> selected;
  const absl::StatusOr<Rows> last = Execute(sql, trying, {}, std::nullopt, &selected);
  if (!last.ok()) return last.status();
  return selected;
}

absl::StatusOr<Rows> Postgres::Execute(const std::string& sql, const std::string& trying,
                                       std::chrono::milliseconds limit,
                                       std::optional<std::string_view> input,
                                       std::vector<Rows>* selected) {
  if (inherited() || PQsendQuery(raw(), sql.c_str()) == 0) return Broken(trying);
  const auto until = Clock::now() + (limit.count() == 0 ? statement_limit_ : limit);
  std::optional<absl::StatusOr<Rows>> answer;
  while (true) {
    const absl::StatusOr<pg_result*> result = NextResult(trying, until);
    if (!result.ok()) return result.status();
    if (*result == nullptr && needs_writable_ && IsReadOnlyByDefault(raw())) {
      return absl::UnavailableError(ErrorText(trying, where_, "", kTurnedReadOnly));
    }
    if (*result == nullptr) return answer ? *std::move(answer) : Broken(trying);
    const Rows rows(*result);
    const ExecStatusType status = PQresultStatus(*result);
    if (status == PGRES_COPY_BOTH) {
      silence_->ExpectStream();
      return rows;
    }
    if (status == PGRES_COPY_IN) {  // libpq queues the data, and NextResult sends it.
      const bool queued =
          input && PQputCopyData(raw(), input->data(), static_cast<int>(input->size())) == 1;
      if (!queued || PQputCopyEnd(raw(), nullptr) != 1) return Broken(trying);
    } else if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      answer = rows;
      if (selected != nullptr && status == PGRES_TUPLES_OK) selected->push_back(rows);
    } else {
      answer = RefusedWithoutValues(*this, *result, trying);
    }
  }
}

absl::Status Postgres::BeginRows(const std::string& sql, const std::string& trying) {
  trying_ = trying;
  if (inherited() || PQsendQuery(raw(), sql.c_str()) == 0 || PQsetSingleRowMode(raw()) == 0) {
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
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK)
      return RefusedWithoutValues(*this, *result, trying_);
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
