#include "node/io/archivers.h"

#include <pthread.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/archive/archiver.h"
#include "client/backup/archive/scrubber.h"
#include "client/client.h"
#include "node/cluster/archive_duty.h"
#include "node/gateway/backups/callers_cluster.h"
#include "node/io/resources.h"
#include "node/node.h"
#include "partition/auth/credentials.h"
#include "partition/model/encoded.h"

namespace fastpath::node {
namespace {

using client::backup::kSecond_us;

constexpr uint64_t kArchiveBehind_s = 120;  // The alert has the same limit.
constexpr size_t kArchiveWarningsLimit = 5;
constexpr Micros kArchiveLogEvery_us = 60 * kSecond_us;
constexpr Micros kArchiveSweepEvery_us = 3600 * kSecond_us;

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
    api::Caller caller;
    caller.set_key(auth::kNodeKey);
    gateway::backups::CallersCluster cluster(nodes, std::move(caller));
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

  const Options options;
  const std::shared_ptr<std::mutex> backup_turn = std::make_shared<std::mutex>();
  std::atomic<uint64_t> failures = 0;
  std::atomic<uint64_t> gaps = 0;
  std::mutex mutex;
  std::weak_ptr<client::Client> shared_client;  // It lives while a job runs. Guarded by `mutex`.
};

// One archiver or sweep, with its thread.
class Archivers::Job {
 public:
  struct News {
    uint64_t until_s = 0;  // The newest time that can be restored. 0: there is none yet.
    std::string problem;   // Of the last step.
    bool has_bad_files = false;
  };

  // `problem` is why this node's last archiver of the table has just ended, if it has.
  Job(Shared& shared, api::Table table, uint64_t fence, Micros now, std::string problem)
      : shared_(shared), table_(std::move(table)), began_(now), news_{0, std::move(problem)} {
    Launch([this, fence](const std::stop_token& stop) {
      const absl::Status end =
          shared_.WithCluster(stop, [&](auto& cluster) { return Archive(cluster, fence); });
      spdlog::info("archiver_ended table={} reason=\"{}\"", table_.name(),
                   absl::CEscape(end.message()));
      SetProblem(end);
    });
  }
  explicit Job(Shared& shared) : shared_(shared) {
    Launch([this](const std::stop_token& stop) { Sweep(stop); });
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
  void Launch(std::function<void(const std::stop_token&)> work) {
    thread_ = std::jthread([this, work = std::move(work)](const std::stop_token& stop) {
      pthread_setname_np(pthread_self(), "archive");
      UseArenaOfJobs();
      work(stop);
      ended_ = true;
    });
  }

  absl::Status Archive(client::backup::Cluster& cluster, uint64_t fence) {
    spdlog::info("archiver_started table={} fence={}", table_.name(), fence);
    client::backup::ArchiverOptions options;
    options.save_every = shared_.options.save_every_us;
    options.backup_turn = shared_.backup_turn;
    options.saved = [this](const client::backup::ArchiveState& state) { Saved(state); };
    options.deletion_begun = [this] { return deleting(); };
    options.remark = [this](const std::string& text) {
      spdlog::warn("archive table={} news=\"{}\"", table_.name(), absl::CEscape(text));
    };
    client::backup::Archiver archiver(cluster, shared_.options.storage.folder, table_, fence,
                                      options);
    for (Micros log_at = 0;;) {
      absl::Status status = archiver.Step();
      if (archiver.ended()) return status;
      SetProblem(status);
      if (status.ok()) continue;
      ++shared_.failures;
      if (cluster.Monotonic() < log_at) continue;
      log_at = cluster.Monotonic() + kArchiveLogEvery_us;
      spdlog::error("archive_failed table={} reason=\"{}\"", table_.name(),
                    absl::CEscape(status.message()));
    }
  }

  void SetProblem(const absl::Status& status) {
    const std::string message(status.message());
    const std::lock_guard lock(mutex_);
    news_.problem = model::IsUtf8(message) ? message : absl::CHexEscape(message);
  }

  // The first state is the predecessor's, whose gaps were counted already.
  void Saved(const client::backup::ArchiveState& state) {
    if (gaps_ && state.gaps() > *gaps_) shared_.gaps += state.gaps() - *gaps_;
    gaps_ = state.gaps();
    const auto window = client::backup::WindowOf(state);
    const std::lock_guard lock(mutex_);
    news_.until_s = window && !client::backup::NewestBaseLacksChanges(state) ? window->until_s : 0;
    news_.has_bad_files = !state.bad_files().empty();
  }

  void Sweep(const std::stop_token& stop) {
    const client::backup::Location& folder = shared_.options.storage.folder;
    // Most clusters have no archives, and then need no client.
    const absl::StatusOr<bool> any = Exists(folder / client::backup::kArchivesFolder);
    absl::Status status = any.status();
    if (any.value_or(false)) {
      status = shared_.WithCluster(
          stop, [&](auto& cluster) { return client::backup::SweepArchives(cluster, folder); });
    }
    if (status.ok() || stop.stop_requested()) return;
    ++shared_.failures;
    spdlog::error("archive_sweep_failed reason=\"{}\"", absl::CEscape(status.message()));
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

Archivers::Archivers(Options options) : shared_(std::make_unique<Shared>(std::move(options))) {}

Archivers::~Archivers() {
  for (const auto& [journal, job] : archivers_) job->Interrupt();
  if (sweep_ != nullptr) sweep_->Interrupt();
  shared_->options.storage.stop();
}

// An archiver is never stopped here. It ends by itself once it sees a successor's files, or has
// saved the last changes of a deleted table.
void Archivers::Follow(const Node& node, Clock& clock) {
  std::map<uint32_t, std::string> ends;
  std::erase_if(archivers_, [&](const auto& entry) {
    if (!entry.second->ended()) return false;
    ends[entry.first] = entry.second->news().problem;
    return true;
  });
  if (sweep_ != nullptr && sweep_->ended()) sweep_.reset();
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
  if (has_folder) {
    SweepIfDue(node, std::move(journals), clock.Monotonic());
  } else if (!journals.empty()) {
    report_.warnings.emplace_back(
        "cannot archive the tables with point-in-time recovery: give all nodes the same "
        "backup.folder");
  }
  Report(clock);
}

void Archivers::StartArchiver(const Node& node, const api::Table& table, Micros now,
                              const std::string& last_end) {
  if (archivers_.contains(table.journal().space())) return;
  const uint32_t group = GroupOfArchiver(node.directory().Base(), table);
  const Replica* replica = group == 0 ? nullptr : node.shard().Find(group);
  if (replica == nullptr || !replica->leader()) return;
  if (archivers_.size() >= kArchiversLimit) {
    report_.warnings.push_back(absl::StrCat("does not archive table ", table.name(),
                                            ", since it has its limit of ", kArchiversLimit,
                                            " archivers: switch recovery off for some tables"));
    return;
  }
  const uint64_t fence = FenceOfArchiver(replica->raft().term(), ++starts_);
  archivers_[table.journal().space()] =
      std::make_unique<Job>(*shared_, table, fence, now, last_end);
}

void Archivers::SweepIfDue(const Node& node, std::set<uint32_t> journals, Micros now) {
  if (!std::ranges::includes(journals, journals_)) sweep_at_ = now;  // A journal is gone.
  journals_ = std::move(journals);
  const Replica* meta = node.shard().Find(0);
  if (meta == nullptr || !meta->leader() || sweep_ != nullptr || now < sweep_at_) return;
  sweep_at_ = now + kArchiveSweepEvery_us;
  sweep_ = std::make_unique<Job>(*shared_);
}

void Archivers::Report(Clock& clock) {
  const auto now_s = static_cast<uint64_t>(clock.Wall() / kSecond_us);
  for (const auto& [journal, job] : archivers_) {
    // The archive of an earlier table with this name says nothing about the present one.
    if (!journals_.contains(journal)) continue;
    const Job::News news = job->news();
    auto age_s = static_cast<uint64_t>((clock.Monotonic() - job->began()) / kSecond_us);
    if (news.until_s != 0) {
      age_s = now_s - std::min(now_s, news.until_s);
      report_.ages_s[job->table()] = age_s;
    }
    if (news.has_bad_files) {
      report_.warnings.push_back(
          absl::StrCat("has found missing or damaged files in the archive of table ", job->table(),
                       ": `fastpath backup windows` names them"));
    }
    if (job->deleting() && !news.problem.empty()) {
      report_.warnings.push_back(absl::StrCat("cannot archive the last writes of table ",
                                              job->table(),
                                              ", which is being deleted: ", news.problem));
      continue;
    }
    if (age_s <= kArchiveBehind_s && (news.until_s != 0 || news.problem.empty())) continue;
    const bool begun = news.until_s != 0;
    const char* usual =
        begun ? "see \"An archive is behind\" in RUNBOOK.md" : "it has no complete backup";
    report_.warnings.push_back(absl::StrCat(
        begun ? absl::StrCat("is ", age_s, " s behind with") : "has no restorable time in",
        " the archive of table ", job->table(), ": ", news.problem.empty() ? usual : news.problem));
  }
  if (report_.warnings.size() <= kArchiveWarningsLimit) return;
  const size_t more = report_.warnings.size() - kArchiveWarningsLimit;
  report_.warnings.resize(kArchiveWarningsLimit);
  report_.warnings.push_back(absl::StrCat("has such warnings for ", more, " more tables"));
}

}  // namespace fastpath::node
