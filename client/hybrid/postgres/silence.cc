#include "client/hybrid/postgres/silence.h"

#include <libpq-fe.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/postgres/settings.h"
#include "client/hybrid/postgres/times.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kProbeAfter{4};
constexpr std::chrono::seconds kProbeLimit{6};
// A longer time between two looks was spent on something else, or the process was suspended.
constexpr std::chrono::milliseconds kLookGapLimit = 5 * kSlice;

enum class Finding : uint8_t { kNoneYet, kAlive, kIdle, kGone, kUnreachable };

}  // namespace

class Silence::Probe {
 public:
  Probe(pg_conn* watched, const ServerSession& session)
      : session_(session), connection_(BeginToConnect(SettingsLike(watched)), PQfinish) {
    PQsetNoticeProcessor(
        raw(), [](void*, const char*) {}, nullptr);
  }

  // Goes on as far as it can without waiting.
  Finding Step() {
    while (polling_ != PGRES_POLLING_OK) {
      if (PQstatus(raw()) == CONNECTION_BAD) return Failed();
      const bool reads = polling_ == PGRES_POLLING_READING;
      pollfd socket{PQsocket(raw()), static_cast<int16_t>(reads ? POLLIN : POLLOUT), 0};
      if (poll(&socket, 1, 0) <= 0) return Finding::kNoneYet;
      char byte = 0;
      spoke_ |= reads && recv(socket.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
      polling_ = PQconnectPoll(raw());
      if (polling_ == PGRES_POLLING_FAILED || (polling_ == PGRES_POLLING_OK && !Ask())) {
        return Failed();
      }
    }
    if (PQflush(raw()) < 0 || PQconsumeInput(raw()) == 0) return Failed();
    while (PQisBusy(raw()) == 0) {
      pg_result* const result = PQgetResult(raw());
      const Rows answer(result);
      if (PQresultStatus(result) != PGRES_COMMAND_OK) return Judge(answer);
    }
    return Finding::kNoneYet;
  }

 private:
  pg_conn* raw() const { return connection_.get(); }
  Finding Failed() const { return spoke_ ? Finding::kAlive : Finding::kUnreachable; }

  // A sender of the stream answers requests for a reply in all waits of these two classes.
  bool Ask() {
    const char* const idle = session_.streams ? "wait_event_type IN ('Client', 'Activity')"
                                              : "wait_event IN ('ClientRead', 'ClientWrite')";
    const std::string sql =
        absl::StrCat(kAsLoginRole, "SELECT pg_catalog.pg_postmaster_start_time(), (SELECT (", idle,
                     ") IS TRUE FROM pg_catalog.pg_stat_get_activity(", session_.process, "))");
    return PQsetnonblocking(raw(), 1) == 0 && PQsendQuery(raw(), sql.c_str()) == 1;
  }

  Finding Judge(const Rows& answer) const {
    if (answer.size() != 1 || session_.process == 0) return Finding::kAlive;
    if (answer.text(0, 0) != session_.started) {
      return session_.standby ? Finding::kAlive : Finding::kGone;
    }
    if (answer.null(0, 1)) return Finding::kGone;
    return answer.truth(0, 1) ? Finding::kIdle : Finding::kAlive;
  }

  const ServerSession& session_;
  const std::unique_ptr<pg_conn, void (*)(pg_conn*)> connection_;
  PostgresPollingStatusType polling_ = PGRES_POLLING_WRITING;
  bool spoke_ = false;  // The server has sent something.
};

Silence::Silence(ServerSession session) : session_(std::move(session)) {}
Silence::~Silence() = default;

void Silence::Heard() {
  probe_.reset();
  looked_ = Clock::now();
  quiet_ = {};
  was_idle_ = false;
}

const char* Silence::Waited(pg_conn* connection) {
  const Clock::time_point now = Clock::now();
  quiet_ += std::min<Clock::duration>(now - std::exchange(looked_, now), kLookGapLimit);
  if (quiet_ < kProbeAfter) return nullptr;
  if (probe_ == nullptr) probe_ = std::make_unique<Probe>(connection, session_);
  const Finding finding = probe_->Step();
  if (finding == Finding::kNoneYet && quiet_ < kProbeAfter + kProbeLimit) return nullptr;
  probe_.reset();
  quiet_ = {};
  const bool idle_before = std::exchange(was_idle_, finding == Finding::kIdle);
  switch (finding) {
    case Finding::kAlive:
      return nullptr;
    case Finding::kIdle:
      return idle_before ? "the connection is silent, although the server waits for it" : nullptr;
    case Finding::kGone:
      return "the connection is silent, and the server at this address does not have it";
    case Finding::kNoneYet:
    case Finding::kUnreachable:
      break;
  }
  return "the connection is silent, and a new one gets no answer either";
}

}  // namespace fastpath::hybrid
