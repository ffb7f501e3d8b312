#include "node/io/archivers.h"

#include <pthread.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <random>
#include <stop_token>
#include <thread>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/tools/backup/archive/archiver.h"
#include "client/tools/backup/archive/damage.h"
#include "client/tools/backup/archive/files.h"
#include "client/tools/backup/archive/keeper.h"
#include "node/cluster/archive_duty.h"
#include "node/gateway/backups/callers_cluster.h"
#include "node/io/resources.h"
#include "node/node.h"

namespace fastpath::node {
namespace {

using client::backup::kSecond_us;

constexpr uint64_t kArchiveBehind_s = 120;  // The alert has the same limit.
constexpr size_t kArchiveWarningsLimit = 10;
constexpr Micros kArchiveLogEvery_us = 60 * kSecond_us;
constexpr Micros kArchiveSearchEvery_us = 3600 * kSecond_us;
constexpr Micros kArchiveSettling_us = 15 * kSecond_us;

void LimitArchiveWarnings(std::vector<std::string>& warnings) {
  for (std::string& warning : warnings) warning = client::backup::AsUtf8(warning);
  if (warnings.size() <= kArchiveWarningsLimit) return;
  const size_t more = warnings.size() - kArchiveWarningsLimit;
  warnings.resize(kArchiveWarningsLimit);
  warnings.push_back(absl::StrCat("has ", more, " more such warnings about archives"));
}

// Returns how far the upper median of the nodes' clocks is ahead of ours. Log time follows the
// lower one, so it may agree with our clock while both are wrong.
uint64_t ClockDoubt_s(const Node& node) {
  std::vector<int64_t> offsets_us = {0};
  for (const api::Node& peer : node.directory().Base().nodes()) {
    if (const auto offset_us = node.transport().ClockOffset_us(peer.id()))
      offsets_us.push_back(*offset_us);
  }
  std::ranges::sort(offsets_us);
  return std::max<int64_t>(offsets_us[offsets_us.size() / 2], 0) / kSecond_us;
}

}  // namespace

// Any thread may use it.
struct Archivers::Shared {
  explicit Shared(Options given) : options(std::move(given)) {}

  // Runs `work` as the node itself, until it ends or `stop` interrupts its waits.
  absl::Status WithCluster(const std::stop_token& stop,
                           absl::FunctionRef<absl::Status(client::backup::Cluster&)> work) {
    const absl::StatusOr<std::shared_ptr<client::Client>> connected = Connect();
    if (!connected.ok()) return connected.status();
    client::backup::ThreadCluster nodes(**connected, *options.storage.memory);
    const std::stop_callback interrupt(stop, [&nodes] { nodes.Stop(); });
    gateway::backups::CallersCluster cluster(nodes);
    return work(cluster);
  }

  absl::StatusOr<std::shared_ptr<client::Client>> Connect() {
    const std::lock_guard lock(mutex);
    if (auto living = shared_client.lock()) return living;
    absl::StatusOr<client::Client> made = client::Client::Connect(options.access);
    if (!made.ok()) return made.status();
    auto living = std::make_shared<client::Client>(*std::move(made));
    shared_client = living;
    return living;
  }

  client::backup::ArchiverOptions CommonOptions() const {
    return {.save_every = options.save_every_us,
            .turns = turns,
            .start = {options.start_wait_us, started + options.start_wait_us, had_journals}};
  }

  // True: it is time to log one.
  bool CountFailure(Micros now, Micros& log_at) {
    ++failures;
    if (now < log_at) return false;
    log_at = now + kArchiveLogEvery_us;
    return true;
  }

  const Options options;
  // By the clock of a ThreadCluster, which is not the node's.
  const Micros started =
      std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds(1);
  const std::shared_ptr<client::backup::BaseTurns> turns =
      std::make_shared<client::backup::BaseTurns>();
  bool had_journals = false;  // At the start. It is set before any thread begins.
  std::atomic<uint64_t> failures = 0;
  std::atomic<uint64_t> gaps = 0;
  std::atomic<uint64_t> clock_doubt_s = 0;
  std::mutex mutex;
  std::weak_ptr<client::Client> shared_client;  // It lives while a job runs. Guarded by `mutex`.
};

// One archiver, with its thread.
class Archivers::Job {
 public:
  struct News {
    uint64_t until_s = 0;  // The newest time that can be restored. 0: there is none yet.
    bool has_saved = false;
    absl::Status problem;  // The outcome of the last step.
    std::vector<std::string> warnings;
  };

  // `problem` is why this node's last archiver of the table has just ended, if it has.
  Job(Shared& shared, api::Table table, uint64_t fence, Micros now, absl::Status problem)
      : shared_(shared),
        table_(std::move(table)),
        began_(now),
        news_{.problem = std::move(problem)} {
    thread_ = std::jthread([this, fence](const std::stop_token& stop) {
      pthread_setname_np(pthread_self(), "archive");
      UseArenaOfJobs();
      const absl::Status end =
          shared_.WithCluster(stop, [&](auto& cluster) { return Archive(cluster, fence); });
      spdlog::info("archiver_ended table={} reason=\"{}\"", table_.name(),
                   absl::CEscape(end.message()));
      SetProblem(end);
      ended_ = true;
    });
  }

  const std::string& table() const { return table_.name(); }
  Micros began() const { return began_; }
  bool ended() const { return ended_; }
  bool deleting() const { return deleting_; }
  void NoteDeletion() { deleting_ = true; }
  void Interrupt() { thread_.request_stop(); }
  News news() const {
    const std::lock_guard lock(mutex_);
    return news_;
  }

 private:
  absl::Status Archive(client::backup::Cluster& cluster, uint64_t fence) {
    spdlog::info("archiver_started table={} fence={}", table_.name(), fence);
    client::backup::ArchiverOptions options = shared_.CommonOptions();
    options.warn = [this](const std::vector<std::string>& warnings) {
      const std::lock_guard lock(mutex_);
      news_.warnings = warnings;
    };
    options.inform = [this](const std::string& text) {
      spdlog::info("archive table={} news=\"{}\"", table_.name(), absl::CEscape(text));
    };
    options.saved = [this](const client::backup::ArchiveState& state) { Saved(state); };
    options.deletion_begun = [this] { return deleting(); };
    options.clock_doubt_s = [this] { return shared_.clock_doubt_s.load(); };
    options.remark = [this](const std::string& text) {
      spdlog::warn("archive table={} news=\"{}\"", table_.name(), absl::CEscape(text));
    };
    client::backup::Archiver archiver(cluster, shared_.options.storage.folder, table_, fence,
                                      options);
    for (Micros log_at = 0;;) {
      absl::Status status = archiver.Step();
      if (archiver.ended()) return status;
      SetProblem(status);
      if (status.ok() || !shared_.CountFailure(cluster.Monotonic(), log_at)) continue;
      spdlog::error("archive_failed table={} reason=\"{}\"", table_.name(),
                    absl::CEscape(status.message()));
    }
  }

  void SetProblem(const absl::Status& status) {
    const std::lock_guard lock(mutex_);
    news_.problem = status;
  }

  // The first state is the predecessor's, whose gaps were counted already.
  void Saved(const client::backup::ArchiveState& state) {
    if (gaps_ && state.gaps() > *gaps_) shared_.gaps += state.gaps() - *gaps_;
    const auto window = client::backup::WindowOf(state);
    const std::lock_guard lock(mutex_);
    news_.has_saved = std::exchange(gaps_, state.gaps()).has_value();
    news_.until_s = window && !client::backup::NewestBaseIsUseless(state) ? window->until_s : 0;
    news_.problem = absl::OkStatus();
  }

  Shared& shared_;
  const api::Table table_;
  const Micros began_ = 0;
  std::optional<uint64_t> gaps_;
  mutable std::mutex mutex_;
  News news_;  // Guarded by `mutex_`.
  std::atomic<bool> deleting_ = false;
  std::atomic<bool> ended_ = false;
  std::jthread thread_;  // It is the last member, so it ends before the others.
};

// The node's keeper, with its thread.
class Archivers::Keeping {
 public:
  struct Duty {
    bool leads = false;
    bool has_journals = false;
    uint64_t journals = 0;  // Counts their changes.
  };

  Keeping(Shared& shared, Duty duty) : shared_(shared), duty_(duty) {
    thread_ = std::jthread([this](const std::stop_token& stop) {
      pthread_setname_np(pthread_self(), "archive");
      UseArenaOfJobs();
      // Most clusters have no archives, and then need no client.
      if (CurrentDuty().has_journals ||
          Exists(folder() / client::backup::kArchivesFolder).value_or(false)) {
        shared_.WithCluster(stop, [&](auto& cluster) { return Keep(cluster); }).IgnoreError();
      }
      ended_ = true;
    });
  }

  bool ended() const { return ended_; }
  void Interrupt() { thread_.request_stop(); }
  std::vector<std::string> Exchange(Duty duty) {
    const std::lock_guard lock(mutex_);
    duty_ = duty;
    return warnings_;
  }

 private:
  const client::backup::Location& folder() const { return shared_.options.storage.folder; }
  Duty CurrentDuty() {
    const std::lock_guard lock(mutex_);
    return duty_;
  }

  absl::Status Keep(client::backup::Cluster& cluster) {
    client::backup::Keeper keeper(cluster, folder(), shared_.CommonOptions());
    Micros log_at = 0;
    for (Duty duty = CurrentDuty(); duty.leads || duty.has_journals; duty = CurrentDuty()) {
      const absl::Status status = keeper.Step(duty.leads, duty.journals);
      {
        const std::lock_guard lock(mutex_);
        warnings_ = keeper.Warnings();
      }
      if (!cluster.Sleep(kSecond_us).ok()) break;
      if (status.ok() || !shared_.CountFailure(cluster.Monotonic(), log_at)) continue;
      spdlog::error("archive_sweep_failed reason=\"{}\"", absl::CEscape(status.message()));
    }
    return absl::OkStatus();
  }

  Shared& shared_;
  std::mutex mutex_;  // Guards the next two.
  Duty duty_;
  std::vector<std::string> warnings_;
  std::atomic<bool> ended_ = false;
  std::jthread thread_;  // It is the last member, so it ends before the others.
};

// A clone of this node may reach the same terms, so its fences must differ in their lower half.
Archivers::Archivers(Options options)
    : shared_(std::make_unique<Shared>(std::move(options))), starts_(std::random_device()() / 2) {}

Archivers::~Archivers() {
  for (const auto& [journal, job] : archivers_) job->Interrupt();
  if (keeping_ != nullptr) keeping_->Interrupt();
  shared_->options.storage.stop();
}

// An archiver is never stopped here. It ends by itself once it sees a successor's files, or has
// saved the last changes of a deleted table.
void Archivers::Follow(const Node& node, Clock& clock) {
  if (waits_until_ == 0) {
    shared_->had_journals =
        std::ranges::any_of(node.directory().Base().tables(), &api::Table::recovery_days);
    waits_until_ = clock.Monotonic() + (shared_->had_journals ? shared_->options.start_wait_us : 0);
  }
  shared_->clock_doubt_s = ClockDoubt_s(node);
  std::map<uint32_t, End> ends;
  std::erase_if(archivers_, [&](const auto& entry) {
    if (!entry.second->ended()) return false;
    const Job::News news = entry.second->news();
    ends[entry.first] = {news.problem, news.has_saved ? INT64_MAX : entry.second->began()};
    return true;
  });
  report_ = {.failures = shared_->failures, .gaps = shared_->gaps};
  const bool has_folder = !shared_->options.storage.folder.name().empty();
  std::set<uint32_t> journals;
  for (const api::Table& table : node.directory().Base().tables()) {
    if (table.recovery_days() == 0) continue;
    journals.insert(table.journal().space());
    if (has_folder) StartArchiver(node, table, clock.Monotonic(), ends[table.journal().space()]);
    const auto job = archivers_.find(table.journal().space());
    if (table.state() == api::DELETING && job != archivers_.end()) job->second->NoteDeletion();
  }
  for (const auto& [journal, job] : archivers_) {
    // The archive of an earlier table with this name says nothing about the present one.
    if (journals.contains(journal)) Report(journal, *job, clock);
  }
  LimitArchiveWarnings(report_.warnings);
  if (has_folder) {
    FollowKeeper(node, std::move(journals), clock.Monotonic());
  } else if (!journals.empty()) {
    report_.warnings.emplace_back(
        "cannot archive the tables with point-in-time recovery: give all nodes the same "
        "backup.folder");
    for (const uint32_t journal : journals) report_.troubles[journal] = report_.warnings.back();
  }
  for (auto& [journal, warning] : report_.troubles) warning = client::backup::AsUtf8(warning);
}

void Archivers::StartArchiver(const Node& node, const api::Table& table, Micros now,
                              const End& last_end) {
  if (archivers_.contains(table.journal().space())) return;
  const uint32_t group = GroupOfArchiver(node.directory().Base(), table);
  const Replica* replica = group == 0 ? nullptr : node.shard().Find(group);
  if (replica == nullptr || !replica->leader()) return;
  if (archivers_.size() >= kArchiversLimit) {
    report_.warnings.push_back(absl::StrCat("does not archive table ", table.name(),
                                            ", since it has its limit of ", kArchiversLimit,
                                            " archivers: switch recovery off for some tables"));
    report_.troubles[table.journal().space()] = report_.warnings.back();
    return;
  }
  const uint64_t fence = FenceOfArchiver(replica->raft().term(), ++starts_);
  archivers_[table.journal().space()] = std::make_unique<Job>(
      *shared_, table, fence, std::min(now, last_end.failing_since), last_end.why);
}

void Archivers::FollowKeeper(const Node& node, std::set<uint32_t> journals, Micros now) {
  if (journals != journals_) ++journal_changes_;
  journals_ = std::move(journals);
  const Replica* meta = node.shard().Find(0);
  const Keeping::Duty duty{meta != nullptr && meta->leader(), !journals_.empty(), journal_changes_};
  if (!duty.leads) keep_at_ = 0;
  if (keeping_ != nullptr && keeping_->ended()) keeping_.reset();
  if (keeping_ == nullptr && (duty.has_journals || (duty.leads && now >= keep_at_))) {
    keep_at_ = now + kArchiveSearchEvery_us;
    keeping_ = std::make_unique<Keeping>(*shared_, duty);
  }
  if (keeping_ == nullptr) return;
  std::vector<std::string> warnings = keeping_->Exchange(duty);
  LimitArchiveWarnings(warnings);
  report_.warnings.insert(report_.warnings.begin(), warnings.begin(), warnings.end());
}

void Archivers::Report(uint32_t journal, const Job& job, Clock& clock) {
  const Job::News news = job.news();
  const auto now_s = static_cast<uint64_t>(clock.Wall() / kSecond_us);
  const Micros working = clock.Monotonic() - std::max(job.began(), waits_until_);
  const bool begun = news.until_s != 0;
  const uint64_t age_s = begun ? now_s - std::min(now_s, news.until_s)
                               : static_cast<uint64_t>(std::max<Micros>(0, working) / kSecond_us);
  if (begun) report_.ages_s[job.table()] = age_s;
  report_.warnings.insert(report_.warnings.end(), news.warnings.begin(), news.warnings.end());
  const auto warn = [&](const std::string& trouble, const char* usual) {
    report_.warnings.push_back(absl::StrCat(trouble, " the archive of table ", job.table(), ": ",
                                            news.problem.ok() ? usual : news.problem.message()));
    report_.troubles[journal] = report_.warnings.back();
  };
  // After a restart, the predecessor's state is old, and groups may still elect their leaders.
  const bool passing =
      news.problem.ok() || absl::IsUnavailable(news.problem) || absl::IsAborted(news.problem);
  const bool settling = passing && !(begun && news.has_saved) && working < kArchiveSettling_us;
  if (job.deleting() && !news.problem.ok() && !job.ended() && !settling) {
    report_.warnings.push_back(absl::StrCat("cannot archive the last writes of table ", job.table(),
                                            ", which is being deleted: ", news.problem.message()));
  } else if (client::backup::IsMisplaced(news.problem)) {
    warn("cannot continue", "");
  } else if (begun && age_s > kArchiveBehind_s && !settling) {
    warn(absl::StrCat("is ", age_s, " s behind with"),
         "see \"An archive is behind\" in RUNBOOK.md");
  } else if (!begun && (age_s > kArchiveBehind_s || (!news.problem.ok() && !settling))) {
    warn("has no restorable time in", "it has no complete backup");
  } else if (!passing) {  // One failed step deserves no warning yet.
    report_.troubles[journal] = absl::StrCat("cannot write the archive: ", news.problem.message());
  }
}

}  // namespace fastpath::node
