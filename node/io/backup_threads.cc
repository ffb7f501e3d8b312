#include "node/io/backup_threads.h"

#include <pthread.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <list>
#include <optional>
#include <thread>
#include <utility>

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

class BackupThreads final : public gateway::BackupWorkers {
 public:
  using End = absl::AnyInvocable<void(gateway::HttpResponse)>;

  BackupThreads(client::backup::Storage storage, client::internal::Executor* executor)
      : storage_(std::move(storage)), executor_(executor) {}
  ~BackupThreads() override {
    if (cluster_) cluster_->Stop();
    storage_.stop();
    for (Worker& worker : workers_) worker.thread.join();
  }

  void Start(const client::Options& access, bool copies, Work work, End end) override {
    const int limit = copies ? kCopyingThreadsLimit : kOtherBackupThreadsLimit;
    const auto alike = [copies](const Worker& worker) { return worker.copies == copies; };
    if (std::count_if(workers_.begin(), workers_.end(), alike) >= limit) {
      return end(Render(
          gateway::ServiceError("LimitExceededException",
                                absl::StrCat("This node runs ", limit, " such calls already"))));
    }
    if (workers_.empty()) {
      absl::StatusOr<client::Client> made = client::Client::Connect(access);
      if (!made.ok()) return end(Render(gateway::InternalError(made.status().ToString())));
      cluster_.emplace(client_.emplace(*std::move(made)), *storage_.memory);
    }
    const auto worker = workers_.insert(workers_.end(), Worker{copies, std::move(end)});
    worker->thread = std::thread([this, worker, work = std::move(work)] { Run(worker, work); });
  }

 private:
  struct Worker {
    bool copies = false;
    End end;
    std::thread thread;
  };

  // On the worker's thread.
  void Run(std::list<Worker>::iterator worker, const Work& work) {
    pthread_setname_np(pthread_self(), "backup");
    UseArenaOfJobs();
    const std::string failure =
        work(storage_, *cluster_, [&](const gateway::HttpResponse& response) {
          executor_->Post(lifetime_.Guard(
              [worker, response] { std::exchange(worker->end, nullptr)(response); }));
        });
    if (!failure.empty()) spdlog::error("backup_job_failed reason=\"{}\"", absl::CEscape(failure));
    executor_->Post(lifetime_.Guard([this, worker] {
      worker->thread.join();
      workers_.erase(worker);
      if (!workers_.empty()) return;
      cluster_.reset();
      client_.reset();
    }));
  }

  const client::backup::Storage storage_;
  client::internal::Executor* const executor_;
  std::optional<client::Client> client_;  // While there are workers.
  std::optional<client::backup::ThreadCluster> cluster_;
  std::list<Worker> workers_;
  Lifetime lifetime_;
};

}  // namespace

std::shared_ptr<gateway::BackupWorkers> NewBackupThreads(const client::backup::Storage& storage,
                                                         client::internal::Executor* executor) {
  return storage.folder.name().empty() ? nullptr
                                       : std::make_shared<BackupThreads>(storage, executor);
}

}  // namespace fastpath::node
