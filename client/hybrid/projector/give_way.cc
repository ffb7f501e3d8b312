#include "client/hybrid/projector/give_way.h"

#include <libpq-fe.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/settings.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kLookForWaitersEvery{200};
constexpr std::chrono::seconds kLookForWaitersLimit{5};

constexpr char kOwnProcesses[] =
    " FROM pg_catalog.pg_stat_activity WHERE application_name = 'fastpath-pair' "
    "AND usename = session_user AND datname = pg_catalog.current_database() AND pid = ";

// A reader holds no other kinds of locks. Waits for rows are left out, because there may be many,
// and each call of pg_blocking_pids stops the server's lock manager for a moment.
constexpr char kBlockingProcesses[] =
    "SELECT DISTINCT pg_catalog.unnest(pg_catalog.pg_blocking_pids(pid)) FROM pg_catalog.pg_locks "
    "WHERE NOT granted AND locktype IN ('relation', 'virtualxid', 'object')";

}  // namespace

struct GiveWay::Reader {
  explicit Reader(int process) : pid(process) {}

  const int pid;
  const std::chrono::steady_clock::time_point known_since = std::chrono::steady_clock::now();
  // When its process began, since a pid may be used again. Nothing: not asked yet. Empty: the
  // process had ended by then. Only the watcher's thread uses it.
  std::optional<std::string> start;
  std::atomic<bool> gave_way{false};
};

class GiveWay::Watcher {
 public:
  explicit Watcher(PostgresOptions options) : options_(std::move(options)) {
    options_.stop_token = worker_.token();
    options_.statement_limit = kLookForWaitersLimit;
    worker_.Start([this](const std::stop_token& stop) { Run(stop); });
  }

  // After a failover, readers of the old server and of the new one may exist at the same time.
  static std::shared_ptr<Watcher> Of(const PostgresOptions& options, const Postgres& reader) {
    static std::mutex mutex;
    static std::map<std::string, std::weak_ptr<Watcher>> watchers;
    const char* const address = PQhostaddr(reader.raw());
    std::lock_guard lock(mutex);
    std::erase_if(watchers, [](const auto& each) { return each.second.expired(); });
    std::weak_ptr<Watcher>& known =
        watchers[absl::StrCat(reader.where(), " ", address == nullptr ? "" : address)];
    std::shared_ptr<Watcher> watcher = known.lock();
    if (watcher == nullptr) known = watcher = std::make_shared<Watcher>(options);
    return watcher;
  }

  void Add(const std::shared_ptr<Reader>& reader) {
    std::lock_guard lock(mutex_);
    readers_.insert(reader);
  }

  void Remove(const std::shared_ptr<Reader>& reader) {
    std::lock_guard lock(mutex_);
    readers_.erase(reader);
  }

 private:
  using Readers = std::set<std::shared_ptr<Reader>>;

  // It waits first, so a short read costs no second connection.
  void Run(const std::stop_token& stop) {
    bool failing = false;
    while (SleepFor(kLookForWaitersEvery, stop)) {
      std::unique_lock lock(mutex_);
      const Readers readers = readers_;
      lock.unlock();
      const absl::Status status = Look(readers);
      if (!status.ok()) postgres_.reset();
      if (!status.ok() && !failing && !stop.stop_requested()) {
        spdlog::warn("cannot_give_way reason=\"{}\"", Words(status));
      }
      failing = !status.ok();
    }
  }

  absl::Status Look(const Readers& readers) {
    if (!postgres_) {
      absl::StatusOr<Postgres> made = Postgres::Connect(options_);
      if (!made.ok()) return made.status();
      postgres_ = *std::move(made);
    }
    const absl::StatusOr<Rows> rows =
        postgres_->Query(kBlockingProcesses, "look for sessions that wait for the pair");
    if (!rows.ok()) return rows.status();
    std::set<int> blocking;
    for (int i = 0; i < rows->size(); ++i) blocking.insert(NumberOf<int>(rows->text(i, 0)));
    for (const std::shared_ptr<Reader>& reader : readers) {
      absl::Status status = Identify(*reader);
      if (status.ok() && blocking.contains(reader->pid)) status = End(reader);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // The reader's process began before its GiveWay was made. The second allows for the two clocks.
  absl::Status Identify(Reader& reader) {
    if (reader.start) return absl::OkStatus();
    const std::chrono::duration<double> age =
        std::chrono::steady_clock::now() - reader.known_since - std::chrono::seconds(1);
    const absl::StatusOr<Rows> rows = postgres_->Query(
        absl::StrCat(kAsLoginRole, "SELECT backend_start", kOwnProcesses, reader.pid,
                     " AND backend_start < pg_catalog.clock_timestamp() - interval '1 s' * ",
                     age.count()),
        "look for a reader of the pair");
    if (rows.ok()) reader.start = rows->size() == 0 ? "" : std::string(rows->text(0, 0));
    return rows.status();
  }

  absl::Status End(const std::shared_ptr<Reader>& reader) {
    const std::string start = reader->start.value_or("");
    {
      std::lock_guard lock(mutex_);
      if (start.empty() || !readers_.contains(reader)) return absl::OkStatus();
      reader->gave_way = true;
    }
    return postgres_
        ->Query(
            absl::StrCat(kAsLoginRole, "SELECT pg_catalog.pg_terminate_backend(pid)", kOwnProcesses,
                         reader->pid, " AND backend_start = ", postgres_->Quote(start)),
            "end a reader of the pair that another session waits for")
        .status();
  }

  PostgresOptions options_;
  std::optional<Postgres> postgres_;
  std::mutex mutex_;
  Readers readers_;
  Worker worker_;
};

GiveWay::GiveWay(const PostgresOptions& options, const Postgres& reader)
    : reader_(std::make_shared<Reader>(reader.process())), watcher_(Watcher::Of(options, reader)) {
  watcher_->Add(reader_);
}

GiveWay::~GiveWay() { watcher_->Remove(reader_); }

bool GiveWay::gave_way() const { return reader_->gave_way; }

}  // namespace fastpath::hybrid
