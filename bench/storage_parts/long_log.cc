// fastpath-long-log: gives a stopped lone node the log of one that kept entries for a member that
// is away. Real writes would take many minutes. The engine is told that it has applied the entries,
// so their payloads are never executed.
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "node/io/executor.h"
#include "storage/applied_rows.h"
#include "storage/raft_log.h"

namespace fastpath::bench {
namespace {

constexpr char kUsage[] =
    "usage: fastpath-long-log DATA MEGABYTES PAYLOAD_BYTES\n\n"
    "Adds applied entries to the log of a lone node that was stopped in order. For bench/start;\n"
    "never use it on data that you need.\n";
// As under load: the groups take turns, with a few entries each.
constexpr int kEntriesPerWrite = 4;
constexpr size_t kWritesPerBatch = 512;

void Must(const absl::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "fastpath-long-log: %s\n", status.ToString().c_str());
  std::_Exit(1);
}

template <typename T>
T Must(absl::StatusOr<T> result) {
  Must(result.status());
  return *std::move(result);
}

class LongLog {
 public:
  explicit LongLog(const std::string& data)
      : disk_(Must(storage::OpenPosixDisk(data + "/log", &executor_))),
        engine_(Must(storage::OpenRocksEngine(data + "/engine", {}, &executor_))) {
    storage::ReadAppliedRows(engine_.get(), [this](absl::StatusOr<storage::AppliedRows> rows) {
      for (auto& [group, row] : Must(std::move(rows))) {
        if (group != raft::kMetaGroup) groups_.emplace_back(group, Must(std::move(row)));
      }
      done_ = true;
    });
    Wait();
    if (groups_.empty()) Must(absl::NotFoundError("the folder has no data groups"));
    storage::RaftLog::Open(disk_.get(), &executor_, {}, {}, [this](auto log) {
      log_ = Must(std::move(log));
      done_ = true;
    });
    Wait();
  }

  void Grow(uint64_t bytes, size_t payload_bytes) {
    const auto payload = std::make_shared<const std::string>(payload_bytes, 'x');
    for (size_t turn = 0; log_->live_bytes() < bytes; Wait()) {
      for (size_t i = 1; i <= kWritesPerBatch; ++i) {
        auto& [group, row] = groups_[turn++ % groups_.size()];
        raft::LogWrite write{.group = group};
        for (int n = 0; n < kEntriesPerWrite; ++n) {
          write.entries.push_back({row.term, ++row.index, raft::EntryKind::kCommand, payload});
        }
        log_->Write(std::move(write), [this, i](const absl::Status& status) {
          Must(status);
          done_ = i == kWritesPerBatch;
        });
      }
    }
  }

  void MarkApplied() {
    storage::WriteBatch batch;
    for (const auto& [group, row] : groups_) {
      batch.Put(storage::AppliedKey(group), storage::EncodeAppliedRow(row));
    }
    const auto finish = [this](const absl::Status& status) {
      Must(status);
      done_ = true;
    };
    engine_->Write(std::move(batch), finish);
    Wait();
    engine_->Flush(finish);
    Wait();
  }

 private:
  void Wait() {
    while (!std::exchange(done_, false)) executor_.context().run_one();
  }

  node::AsioExecutor executor_;
  // Keeps the loop waiting for the threads of disk and engine.
  asio::any_io_executor work_ =
      asio::require(executor_.context().get_executor(), asio::execution::outstanding_work.tracked);
  bool done_ = false;
  std::unique_ptr<storage::Disk> disk_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<storage::RaftLog> log_;
  std::vector<std::pair<raft::GroupId, storage::AppliedRow>> groups_;
};

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  uint32_t megabytes = 0;
  uint32_t payload_bytes = 0;
  if (argc != 4 || !absl::SimpleAtoi(argv[2], &megabytes) ||
      !absl::SimpleAtoi(argv[3], &payload_bytes) ||
      payload_bytes > fastpath::raft::kStoredRunBytes) {
    std::fputs(fastpath::bench::kUsage, stderr);
    return argc == 2 && std::string(argv[1]) == "--help" ? 0 : 2;
  }
  fastpath::bench::LongLog log(argv[1]);
  log.Grow(uint64_t{megabytes} * 1'000'000, payload_bytes);
  log.MarkApplied();
  return 0;
}
