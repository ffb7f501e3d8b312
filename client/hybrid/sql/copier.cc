#include "client/hybrid/sql/copier.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/common/monitoring/families.h"
#include "client/hybrid/postgres/texts.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kSqlRoundEvery{500};
constexpr std::chrono::milliseconds kBetweenSqlRounds{2};  // Others may be waiting for the lock.
constexpr Backoff<std::chrono::milliseconds> kSqlCopierPauses{std::chrono::milliseconds(100),
                                                              std::chrono::milliseconds(2000)};
// Shorter than the time for which a round may be silent without losing its lock.
constexpr std::chrono::seconds kSqlCallDeadline{4};
// Another daemon may keep the copies current, but this one could not take over.
constexpr std::chrono::seconds kFailingIsTrouble{10};
// Long enough for a round to find that no file names the tables any more.
constexpr std::chrono::minutes kLostSectionLasts{2};

// Readers of an old copy then learn why it is old. A daemon that fails while another one succeeds
// changes nothing.
void TellOfFailedRound(Postgres& postgres, const absl::Status& status) {
  postgres
      .Query(absl::StrCat("UPDATE fastpath_rows.\"$moment\" SET error = ",
                          postgres.Quote(Printable(Words(status))),
                          " WHERE current_at < now() - interval '3 seconds'"),
             "note a failure", kSqlCallDeadline)
      .IgnoreError();
}

}  // namespace

SqlCopier::SqlCopier(const PairConfig& config) : fastpath_(config.fastpath), config_(config.sql) {
  fastpath_.deadline = kSqlCallDeadline;
  fastpath_.busy_poll = {};
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void SqlCopier::Use(const PairConfig::Sql& config) {
  const std::lock_guard lock(mutex_);
  if (config_.present && !config.present) {
    lost_ = config_;
    lost_.tables.clear();
    lost_until_ = Clock::now() + kLostSectionLasts;
  }
  if (config.url != config_.url || config.present != config_.present) states_.clear();
  config_ = config;
}

void SqlCopier::Run(const std::stop_token& stop) {
  std::chrono::milliseconds pause{0};
  for (Clock::time_point next = Clock::now(); SleepUntil(next, stop);) {
    next = Clock::now() + kSqlRoundEvery;
    const PairConfig::Sql config = [this] {
      const std::lock_guard lock(mutex_);
      return !config_.present && Clock::now() < lost_until_ ? lost_ : config_;
    }();
    if (config != connected_) session_.reset();
    if (!config.present) continue;
    const absl::StatusOr<bool> more = RunRound(config, stop);
    if (more.ok() || absl::IsAborted(more.status())) {
      pause = {};
      if (more.value_or(true)) next = Clock::now() + kBetweenSqlRounds;
    } else if (!stop.stop_requested()) {
      Failed(more.status());
      pause = kSqlCopierPauses.After(pause);
      next = Clock::now() + pause;
    }
  }
}

absl::StatusOr<bool> SqlCopier::RunRound(const PairConfig::Sql& config,
                                         const std::stop_token& stop) {
  if (absl::Status made = session_ ? absl::OkStatus() : Connect(config, stop); !made.ok())
    return made;
  SqlRound round(*session_, missed_, config, /*insists=*/config != served_);
  const absl::Status status = round.Run();
  if (status.ok()) {
    if (round.committed()) served_ = config;
    Saw(round);
    return round.has_more();
  }
  if (absl::IsAborted(status)) return status;
  TellOfFailedRound(session_->postgres, status);
  session_.reset();  // A client stays with its first cluster, which a recovery may have replaced.
  return status;
}

absl::Status SqlCopier::Connect(const PairConfig::Sql& config, const std::stop_token& stop) {
  absl::StatusOr<Postgres> postgres = ConnectForSql(config, stop);
  if (!postgres.ok()) return postgres.status();
  absl::StatusOr<client::Client> client = client::Client::Connect(fastpath_);
  absl::StatusOr<std::string> cluster = client.ok() ? ClusterIdOf(*client) : client.status();
  if (!cluster.ok()) {
    TellOfFailedRound(*postgres, cluster.status());
    NameSqlCopies(*postgres, config).IgnoreError();  // Other daemons then serve the file's tables.
    return cluster.status();
  }
  session_.emplace(SqlSession{*std::move(postgres), *std::move(client), *std::move(cluster), stop});
  connected_ = config;
  return absl::OkStatus();
}

void SqlCopier::Saw(const SqlRound& round) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(failure_, "").empty()) spdlog::info("sql_copies_go_on");
  states_.clear();
  overruled_.clear();
  for (const SqlCopy& copy : round.copies().all) {
    if (!copy.Follows(connected_) && std::ranges::count(connected_.tables, copy.name()) > 0)
      overruled_ = copy.name();
    if (!copy.unnamed()) states_[copy.name()] = {copy.state, copy.error};
  }
  succeeded_at_ = Clock::now();
  current_at_ = succeeded_at_ - round.copies().age;
  rows_ += round.rows();
  proven_ = proven_ || std::ranges::none_of(States(), [](const auto& copy) {
              const std::string& state = copy.second.state;
              return state == copy_state::kNew || state == copy_state::kMissing ||
                     state == copy_state::kFailed;
            });
}

void SqlCopier::Failed(const absl::Status& status) {
  const std::lock_guard lock(mutex_);
  ++failures_;
  if (std::exchange(failure_, Words(status)) != Words(status)) {
    spdlog::error("sql_copies_wait reason={}", InQuotes(failure_));
  }
}

std::map<std::string, SqlNews::Table> SqlCopier::States() const {
  if (!config_.present) return {};
  std::map<std::string, SqlNews::Table> states = states_;
  for (const std::string& table : config_.tables)
    states.try_emplace(table, SqlNews::Table{copy_state::kNew});
  return states;
}

SqlNews SqlCopier::News() const {
  const std::lock_guard lock(mutex_);
  const int64_t lag_ms = (Clock::now() - current_at_) / std::chrono::milliseconds(1);
  return {static_cast<uint64_t>(std::max<int64_t>(lag_ms, 0)), failure_, States()};
}

std::string SqlCopier::Trouble() const {
  const std::lock_guard lock(mutex_);
  const Clock::time_point now = Clock::now();
  for (const auto& [table, copy] : States()) {
    if (copy.state != copy_state::kLive) {
      return absl::StrCat("the SQL copy of ", table, " is incomplete (", copy.state,
                          "): see `fastpath-pair status`");
    }
    if (table == overruled_)
      return absl::StrCat("the SQL copy of ", table, " follows another daemon's file");
    if (!failure_.empty() && now - succeeded_at_ > kFailingIsTrouble) {
      return "cannot renew the SQL copies: look at the log";
    }
    if (now - current_at_ > kSqlCopyFarBehind) {
      return absl::StrCat("the SQL copies are ", (now - current_at_) / std::chrono::seconds(1),
                          " s behind");
    }
  }
  return "";
}

std::string SqlCopier::WhyUnready() const {
  const std::lock_guard lock(mutex_);
  if (proven_ || !config_.present) return "";
  if (!failure_.empty()) return "cannot renew the SQL copies: look at the log";
  return "has not begun all SQL copies: see `fastpath-pair status`";
}

std::string SqlCopier::MetricsText() const {
  const std::lock_guard lock(mutex_);
  if (!config_.present) return "";
  using enum prometheus::MetricType;
  const Clock::duration lag = Clock::now() - current_at_;
  monitoring::MetricFamilies families("fastpath_pair_");
  families.Begin("sql_current", Gauge, "1: the table's copy is complete, and less than 30 s old");
  for (const auto& [table, copy] : States()) {
    families.Add(copy.state == copy_state::kLive && lag <= kSqlCopyFarBehind ? 1 : 0,
                 {{"table", table}});
  }
  families.Begin("sql_lag_seconds", Gauge, "The age of the complete copies");
  families.Add(std::chrono::duration<double>(lag).count());
  families.Begin("sql_rows_total", Counter, "Rows that this daemon has written or deleted");
  families.Add(static_cast<double>(rows_));
  families.Begin("sql_failures_total", Counter, "Rounds that have failed: look at the log");
  families.Add(static_cast<double>(failures_));
  return families.Text();
}

}  // namespace fastpath::hybrid
