#include "node/io/backup_threads.h"

#include <pthread.h>
#include <spdlog/spdlog.h>

#include <list>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "node/environment/lifetime.h"
#include "node/gateway/http/error.h"
#include "node/io/resources.h"

namespace fastpath::node {
namespace {

constexpr int kCopyingThreadsLimit = client::backup::MemoryBudget::kJobs;
constexpr int kOtherBackupThreadsLimit = 16;

// Counts the node's workers, and has their client while there are any. Thread-safe.
class BackupPool {
 public:
  explicit BackupPool(client::backup::Storage storage) : storage_(std::move(storage)) {}

  // Counts one more worker, which may use the cluster until its Leave.
  std::variant<client::backup::Cluster*, gateway::Error> Enter(const client::Options& access,
                                                               bool copies) {
    const std::lock_guard lock(mutex_);
    const int limit = copies ? kCopyingThreadsLimit : kOtherBackupThreadsLimit;
    int& workers = copies ? copying_ : others_;
    if (workers >= limit) {
      return gateway::ServiceError("LimitExceededException",
                                   absl::StrCat("This node runs ", limit, " such calls already"));
    }
    if (!cluster_) {
      absl::StatusOr<client::Client> made = client::Client::Connect(access);
      if (!made.ok()) return gateway::InternalError(made.status().ToString());
      cluster_.emplace(client_.emplace(*std::move(made)), *storage_.memory);
    }
    ++workers;
    return &*cluster_;
  }

  void Leave(bool copies) {
    const std::lock_guard lock(mutex_);
    --(copies ? copying_ : others_);
    if (copying_ + others_ > 0) return;
    cluster_.reset();
    client_.reset();
  }

  void Stop() {
    const std::lock_guard lock(mutex_);
    if (cluster_) cluster_->Stop();
    storage_.stop();
  }

  const client::backup::Storage& storage() const { return storage_; }

 private:
  const client::backup::Storage storage_;
  std::mutex mutex_;  // Guards all that follows.
  int copying_ = 0;
  int others_ = 0;
  std::optional<client::Client> client_;
  std::optional<client::backup::ThreadCluster> cluster_;
};

class BackupThreads final : public gateway::BackupWorkers {
 public:
  using End = absl::AnyInvocable<void(gateway::HttpResponse)>;

  BackupThreads(std::shared_ptr<BackupPool> pool, client::internal::Executor* executor)
      : pool_(std::move(pool)), executor_(executor) {}
  ~BackupThreads() override {
    pool_->Stop();
    for (Worker& worker : workers_) worker.thread.join();
  }

  void Start(const client::Options& access, bool copies, Work work, End end) override {
    const auto entered = pool_->Enter(access, copies);
    if (const auto* error = std::get_if<gateway::Error>(&entered)) return end(Render(*error));
    const auto worker = workers_.insert(
        workers_.end(),
        Worker{copies, std::get<client::backup::Cluster*>(entered), std::move(end)});
    worker->thread = std::thread([this, worker, work = std::move(work)] { Run(worker, work); });
  }

 private:
  struct Worker {
    bool copies = false;
    client::backup::Cluster* cluster = nullptr;
    End end;
    std::thread thread;
  };

  // On the worker's thread.
  void Run(std::list<Worker>::iterator worker, const Work& work) {
    pthread_setname_np(pthread_self(), "backup");
    UseArenaOfJobs();
    const std::string failure =
        work(pool_->storage(), *worker->cluster, [&](const gateway::HttpResponse& response) {
          executor_->Post(lifetime_.Guard(
              [worker, response] { std::exchange(worker->end, nullptr)(response); }));
        });
    if (!failure.empty()) spdlog::error("backup_job_failed reason=\"{}\"", absl::CEscape(failure));
    executor_->Post(lifetime_.Guard([this, worker] {
      worker->thread.join();
      pool_->Leave(worker->copies);
      workers_.erase(worker);
    }));
  }

  const std::shared_ptr<BackupPool> pool_;
  client::internal::Executor* const executor_;
  std::list<Worker> workers_;
  Lifetime lifetime_;
};

}  // namespace

MakeBackupThreads BackupThreadsOfNode(const client::backup::Storage& storage) {
  if (storage.folder.name().empty()) return [](client::internal::Executor*) { return nullptr; };
  return [pool = std::make_shared<BackupPool>(storage)](client::internal::Executor* executor) {
    return std::make_shared<BackupThreads>(pool, executor);
  };
}

}  // namespace fastpath::node
