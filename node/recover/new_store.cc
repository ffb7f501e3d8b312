#include "node/recover/new_store.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "node/io/executor.h"
#include "storage/raft_log.h"

namespace fastpath::node::recover {
namespace {

constexpr std::chrono::milliseconds kLookForFullDisk(200);
constexpr uint64_t kFirstSegmentBytes = 1u << 20;

// An engine and an empty log. Calls block, and fail on a full disk.
class BlockingStore {
 public:
  absl::Status Open(const std::string& folder) {
    auto disk = storage::OpenPosixDisk(folder + "/log", &executor_);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    auto engine = storage::OpenRocksEngine(folder + "/engine", {}, &executor_);
    if (!engine.ok()) return engine.status();
    engine_ = *std::move(engine);
    storage::RaftLog::Open(disk_.get(), &executor_, {.segment_bytes = kFirstSegmentBytes}, {},
                           [this](auto log) {
                             result_ = log.status();
                             if (log.ok()) log_ = *std::move(log);
                           });
    return Wait();
  }

  absl::Status Write(const storage::WriteBatch& batch) {
    while (true) {
      engine_->Write(batch, [this](absl::Status status) { result_ = std::move(status); });
      if (absl::Status written = Wait(); !absl::IsUnavailable(written)) return written;
      engine_->WhenWritable([this] { result_ = absl::OkStatus(); });
      if (absl::Status writable = Wait(); !writable.ok()) return writable;
    }
  }

  absl::Status Flush() {
    engine_->Flush([this](absl::Status status) { result_ = std::move(status); });
    return Wait();
  }

 private:
  absl::Status Wait() {
    executor_.context().poll();
    while (!result_ && !engine_->full()) executor_.context().run_one_for(kLookForFullDisk);
    return std::exchange(result_, std::nullopt)
        .value_or(absl::ResourceExhaustedError("the disk is full"));
  }

  AsioExecutor executor_;
  // Keeps the loop waiting for the engine's threads.
  asio::any_io_executor work_ =
      asio::require(executor_.context().get_executor(), asio::execution::outstanding_work.tracked);
  std::optional<absl::Status> result_;
  std::unique_ptr<storage::Disk> disk_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<storage::RaftLog> log_;
};

absl::Status FillStore(const std::string& folder, const Remnants& remnants,
                       const NewCluster& cluster) {
  BlockingStore store;
  if (absl::Status opened = store.Open(folder); !opened.ok()) return opened;
  const auto write = [&store](const storage::WriteBatch& batch) { return store.Write(batch); };
  size_t done = 0;
  for (const auto& [group, remnant] : remnants) {
    if (absl::Status copied = CopyRemnant(remnant, cluster.streams, write); !copied.ok())
      return copied;
    std::fprintf(stderr, "copied %zu of %zu groups\n", ++done, remnants.size());
  }
  const absl::Status changed = store.Write(cluster.changes);
  return changed.ok() ? store.Flush() : changed;
}

absl::Status CannotWrite(const std::string& path) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", std::strerror(errno)));
}

}  // namespace

absl::Status CheckUnused(const std::string& data) {
  for (const char* name : {"/engine", "/log", "/REMOVED"}) {
    if (access((data + name).c_str(), F_OK) != 0) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(data, name, " exists; --data must be a folder without a node's files"));
  }
  return absl::OkStatus();
}

absl::Status WriteStore(const std::string& data, const Remnants& remnants,
                        const NewCluster& cluster) {
  std::error_code error;
  std::filesystem::create_directories(data, error);
  if (error) return absl::UnavailableError("cannot create " + data + ": " + error.message());
  const int lock = open((data + "/LOCK").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (lock < 0) return CannotWrite(data);
  const absl::Cleanup unlock = [lock] { close(lock); };
  if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
    return absl::FailedPreconditionError(data + " is in use by another fastpathd");
  }
  if (absl::Status unused = CheckUnused(data); !unused.ok()) return unused;
  // An operator must not choose this name for the folder with the old node's files.
  const std::string partial = data + "/.fastpathd-recover.tmp";
  std::filesystem::remove_all(partial, error);  // Left by an interrupted run.
  if (!error) std::filesystem::create_directory(partial, error);
  if (error) return absl::UnavailableError("cannot create " + partial + ": " + error.message());
  if (const absl::Status written = FillStore(partial, remnants, cluster); !written.ok()) {
    std::filesystem::remove_all(partial, error);
    return absl::UnavailableError(written.message());
  }
  // The engine first: a node refuses it without its log, but would take the log alone as a new
  // store.
  for (const char* part : {"/engine", "/log"}) {
    if (rename((partial + part).c_str(), (data + part).c_str()) != 0 || syncfs(lock) != 0)
      return CannotWrite(data);
  }
  std::filesystem::remove(partial, error);
  return absl::OkStatus();
}

}  // namespace fastpath::node::recover
