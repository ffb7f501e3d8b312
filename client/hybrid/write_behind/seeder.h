// The thread that seeds drafts. It gathers the projector's requests into batches (seed_items.h),
// and repeats each until it has ended. It connects to PostgreSQL at its first request.
//
// Threads: any. Ownership: Stop comes first, then the client ends, then this.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/seed_items.h"

namespace fastpath::hybrid {

class Seeder : public Seeds {
 public:
  Seeder(const PairConfig& config, client::Client& client);

  // Replaces the mappings of the constructor.
  void Use(const std::vector<Mapping>& mappings);

  bool Wants(const std::string& mapping) override;
  void Add(Request request) override;
  void GiveUp() override;
  void Stop() override { worker_.Stop(); }

 private:
  using Clock = std::chrono::steady_clock;
  using MappingPtr = std::shared_ptr<const Mapping>;
  struct Job {
    Request request;
    uint64_t stream = 0;
    int changes = 0;   // How often its item changed during a try.
    int refusals = 0;  // How often PostgreSQL could not read its row.
  };
  struct Batch {
    MappingPtr mapping;  // Null: the jobs end without seeds.
    SeedGuard guard = SeedGuard::kItemVersion;
    std::vector<Job> jobs;
  };
  struct Known {
    MappingPtr mapping;
    SeedTable table;
    Clock::time_point read;
  };

  void Run(const std::stop_token& stop);
  Batch TakeLocked();
  // Leaves in the batch the jobs that need another try. Returns the pause before it.
  std::chrono::milliseconds Serve(Batch& batch);
  absl::StatusOr<std::vector<SeedOutcome>> Try(const Batch& batch);
  void Fail(Batch& batch, const absl::Status& error);

  client::Client& client_;
  std::stop_source stop_;
  const PostgresOptions options_;
  // Only the worker uses these three.
  std::optional<Postgres> postgres_;
  std::map<std::string, Known> tables_;
  Clock::time_point logged_;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::map<std::string, MappingPtr> mappings_;  // Those that seed.
  std::deque<Job> jobs_;
  uint64_t stream_ = 0;  // Counts the calls of GiveUp.
  Worker worker_{stop_};
};

}  // namespace fastpath::hybrid
