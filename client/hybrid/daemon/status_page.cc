#include "client/hybrid/daemon/status_page.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/common/monitoring/families.h"
#include "client/hybrid/daemon/fitness.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/sql/copier.h"
#include "client/hybrid/write_behind/owed_metrics.h"
#include "partition/auth/host_check.h"

namespace fastpath::hybrid {
namespace {

using monitoring::PlainTextAnswer;

constexpr uint64_t kChangesLagLimitMs = 1000;

struct DaemonMetric {
  const char* name;
  monitoring::MetricFamilies::Type type;
  const char* help;
  uint64_t value;
};

bool HasForeignHost(const StatusPage& page, const monitoring::HttpRequest& request,
                    std::string_view path) {
  // Our library asks by the name that its program was given. Unlike it, browsers send both headers.
  const bool of_library =
      !request.has_unread_headers && request.accept_encoding.empty() && request.user_agent.empty();
  if (of_library && (path == "/wait" || path == "/changes")) return false;
  return !monitoring::HasOwnHost(request, path, page.address);
}

HttpAnswer AnswerOfReadiness(const std::string& why_not) {
  return why_not.empty() ? PlainTextAnswer(200, "ok\n") : PlainTextAnswer(503, why_not + "\n");
}

std::string WhyDaemonIsUnready(const StatusPage& page) {
  if (page.counters.outdated) return HealthOf(page.counters, NowUs()).words;
  const std::string unfit = page.counters.finished ? "" : page.fitness.WhyUnready();
  return unfit.empty() ? page.copier.WhyUnready() : unfit;
}

std::string TroubleBesideHealth(const StatusPage& page) {
  const std::string untried = page.counters.finished ? "" : page.fitness.WhyUntried();
  return untried.empty() ? page.copier.Trouble() : untried;
}

HttpAnswer AnswerOfStatusPage(const StatusPage& page, std::string_view path) {
  const Counters& counters = page.counters;
  if (path == "/metrics") {
    return PlainTextAnswer(
        200, MetricsText(counters, NowUs()) + page.owed.Text(NowUs()) + page.copier.MetricsText());
  }
  if (path == "/healthz" || path == "/livez") {
    const Health health = HealthOf(counters, NowUs());
    const bool good = path == "/livez" ? health.alive : health.well;
    const std::string trouble = path == "/healthz" && good ? TroubleBesideHealth(page) : "";
    if (!trouble.empty()) return PlainTextAnswer(503, trouble + "\n");
    return PlainTextAnswer(good ? 200 : 503, health.words + "\n");
  }
  if (path == "/readyz") return AnswerOfReadiness(WhyDaemonIsUnready(page));
  if (path == "/changes") {
    const bool in_time = counters.streaming && StreamLagMs(counters, NowUs()) <= kChangesLagLimitMs;
    if (in_time) return PlainTextAnswer(200, counters.changes.Json());
    return PlainTextAnswer(503, "this daemon does not know the latest changes\n");
  }
  return PlainTextAnswer(404, "there are /changes, /metrics, /healthz, /livez, /readyz, /wait\n");
}

monitoring::HttpServer::Outcome RouteStatusRequest(const StatusPage& page,
                                                   const monitoring::HttpRequest& request) {
  if (request.method != "GET") return PlainTextAnswer(405, "only GET is answered\n");
  const std::string path = request.target.substr(0, request.target.find('?'));
  if (request.to_loopback && HasForeignHost(page, request, path)) {
    return PlainTextAnswer(403, absl::StrCat(auth::kForeignHost, "\n"));
  }
  if (path != "/wait") return AnswerOfStatusPage(page, path);
  return [&waiting = page.waiting,
          target = request.target](std::unique_ptr<monitoring::HttpReply> reply) {
    waiting.Take(std::move(reply), target);
  };
}

HttpAnswer AnswerOfCopierPage(const std::string& address, const SqlCopier& copier,
                              const monitoring::HttpRequest& request) {
  if (request.method != "GET") return PlainTextAnswer(405, "only GET is answered\n");
  const std::string path = request.target.substr(0, request.target.find('?'));
  if (request.to_loopback && !monitoring::HasOwnHost(request, path, address)) {
    return PlainTextAnswer(403, absl::StrCat(auth::kForeignHost, "\n"));
  }
  if (path == "/metrics") return PlainTextAnswer(200, copier.MetricsText());
  if (path == "/readyz") return AnswerOfReadiness(copier.WhyUnready());
  if (path != "/healthz" && path != "/livez") {
    return PlainTextAnswer(404, "without mappings there are /metrics, /healthz, /livez, /readyz\n");
  }
  const std::string trouble = path == "/healthz" ? copier.Trouble() : "";
  return trouble.empty() ? PlainTextAnswer(200, "copies\n") : PlainTextAnswer(503, trouble + "\n");
}

absl::StatusOr<std::unique_ptr<monitoring::HttpServer>> OpenDaemonPage(
    const std::string& address, monitoring::HttpServer::Handler handler) {
  if (address.empty()) return std::unique_ptr<monitoring::HttpServer>();
  std::unique_ptr<monitoring::HttpServer> server =
      monitoring::HttpServer::Open(address, std::move(handler));
  if (server != nullptr) return server;
  return absl::FailedPreconditionError(
      absl::StrCat("cannot listen on ", address,
                   " for [http]: write host:port, of a port that no other program has"));
}

}  // namespace

std::string MetricsText(const Counters& c, int64_t now_us) {
  const uint64_t received = c.received;
  const uint64_t confirmed = c.confirmed;
  using enum prometheus::MetricType;
  const DaemonMetric metrics[] = {
      {"active", Gauge, "1: this daemon has the pair's lease", c.active},
      {"outdated", Gauge, "1: it may not take over: see fastpath-pair status", c.outdated},
      {"finished", Gauge, "1: all entities have left PostgreSQL", c.finished},
      {"streaming", Gauge, "1: it follows PostgreSQL's stream", c.streaming},
      {"generation", Gauge, "Grows each time that all rows have to be copied again", c.generation},
      {"rows_total", Counter, "Row changes that have ended", c.rows},
      {"rows_stale_total", Counter, "Row changes that Fastpath already had", c.stale},
      {"rows_copied_total", Counter, "Rows read by backfills", c.copied},
      {"keys_fetched_total", Counter, "Keys and partitions copied first for fresh reads",
       c.fetched},
      {"rows_reread_total", Counter, "Rows read again for large values", c.reread},
      {"rows_set_aside_total", Counter, "Rows that Fastpath did not take", c.set_aside},
      {"drafts_held", Gauge, "Ended drafts that need a decision: see fastpath-pair owed --ended",
       c.drafts_held},
      {"rows_set_aside", Gauge, "Rows that are set aside now: look at the log", c.held},
      {"items_swept_total", Counter, "Items looked at for rows that are gone", c.removed},
      {"rows_in_flight", Gauge, "Row changes on their way", c.in_flight},
      {"retries_total", Counter, "Writes made again, as Fastpath gave no answer", c.retries},
      {"transactions_total", Counter, "Transactions that the stream brought", c.transactions},
      {"streams_total", Counter, "Times that the stream was begun", c.connections},
      {"received_bytes", Gauge, "PostgreSQL's log position that has come", received},
      {"confirmed_bytes", Gauge, "PostgreSQL's log position that was acknowledged", confirmed},
      {"lag_bytes", Gauge, "Log between the two", received > confirmed ? received - confirmed : 0},
      {"wal_behind_bytes", Gauge, "Log written by anybody since what was acknowledged",
       c.wal_behind},
      {"wal_retained_bytes", Gauge, "Log that PostgreSQL keeps for the slot", c.wal_retained},
      {"wal_left_bytes", Gauge, "Log that may still be kept before the slot is lost; 0: no limit",
       c.wal_left},
      {"wal_status", Gauge, "Of the slot: 0 reserved, 1 extended, 2 unreserved, 3 lost",
       c.wal_status},
      {"mappings_filling", Gauge, "Mappings whose rows are being copied", c.mappings_filling},
      {"mappings_repairing", Gauge, "Those of them whose items may be wrong meanwhile",
       c.mappings_repairing},
      {"mappings_not_atomic", Gauge, "Mappings whose `atomic` does not hold until a copy has ended",
       c.mappings_not_atomic},
      {"warnings", Gauge, "Unsafe settings and tables: see fastpath-pair status",
       c.notices.warnings().size()},
      {"mappings_stopped", Gauge, "Mappings that are not followed: look at the log",
       c.mappings_stopped},
      {"mappings_differing", Gauge, "Mappings whose latest verification left differences",
       c.mappings_differing},
      {"mappings_drifted", Gauge, "Those with missing, extra or mistyped attributes",
       c.mappings_drifted},
      {"items_repaired_total", Counter, "Items that differed from their rows, and were repaired",
       c.repaired},
      {"compared_reads_total", Counter, "Reads that were compared in both stores",
       c.compared_reads},
      {"compared_mismatches_total", Counter, "Keys of compared reads that differed",
       c.compared_mismatches},
      {"fresh_rounds_total", Counter, "Statements for fresh reads, which share them", c.rounds},
      {"flushes_total", Counter,
       "Statements that make PostgreSQL flush its log for a waiting reader", c.flushes},
      {"entities_paused", Gauge, "Entities whose leader changes", c.entities_paused},
      {"read_only", Gauge, "1: read-only mode is on, starts or ends", c.read_only},
      {"verified_timestamp_seconds", Gauge,
       "When the live mapping verified longest ago was verified; 0: never", c.verified_s},
      {"lag_milliseconds", Gauge,
       "Time since the oldest commit that is not wholly in Fastpath; 0: all is", LagMs(c, now_us)},
  };
  monitoring::MetricFamilies families("fastpath_pair_");
  for (const DaemonMetric& metric : metrics) {
    families.Begin(metric.name, metric.type, metric.help);
    families.Add(static_cast<double>(metric.value));
  }
  return families.Text();
}

absl::StatusOr<std::unique_ptr<monitoring::HttpServer>> ServeStatusPage(const StatusPage& page) {
  return OpenDaemonPage(page.address, [page](const monitoring::HttpRequest& request) {
    return RouteStatusRequest(page, request);
  });
}

absl::StatusOr<std::unique_ptr<monitoring::HttpServer>> ServeCopierPage(const std::string& address,
                                                                        const SqlCopier& copier) {
  return OpenDaemonPage(address, [address, &copier](const monitoring::HttpRequest& request) {
    return AnswerOfCopierPage(address, copier, request);
  });
}

}  // namespace fastpath::hybrid
