#include "client/hybrid/write_behind/seeder.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/write_behind/commit_rows.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSeedBatchItems = 250;
constexpr int kSeedChangesLimit = 3;   // Then the item's version is locked.
constexpr int kSeedRefusalsLimit = 2;  // The first may come from an old description of the table.
constexpr std::chrono::milliseconds kPauseWhileUnseen{5};
constexpr std::chrono::milliseconds kPauseAfterSeedError{200};
constexpr std::chrono::seconds kLogSeedErrorsEvery{10};
constexpr std::chrono::seconds kSeedTableAgeLimit{10};

// The table does not fit the mapping, a key does not fit its column, or a name or a right is
// missing.
bool KeepsRowsUnread(const absl::Status& error) {
  const std::string state = SqlState(error);
  return absl::IsFailedPrecondition(error) &&
         (state.empty() || state.starts_with("22") || state.starts_with("42"));
}

}  // namespace

Seeder::Seeder(const PairConfig& config, client::Client& client)
    : client_(client),
      options_{.url = config.postgres.url,
               .password_file = config.postgres.password_file,
               .stop_token = stop_.get_token()} {
  Use(config.mappings);
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void Seeder::Use(const std::vector<Mapping>& mappings) {
  std::lock_guard lock(mutex_);
  mappings_.clear();
  for (const Mapping& mapping : mappings) {
    if (mapping.Seeds()) mappings_[mapping.name] = std::make_shared<Mapping>(mapping);
  }
}

bool Seeder::Wants(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  return mappings_.contains(mapping);
}

void Seeder::Add(Request request) {
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back({std::move(request), stream_});
  }
  changed_.notify_one();
}

void Seeder::GiveUp() {
  std::lock_guard lock(mutex_);
  ++stream_;
}

void Seeder::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (WaitForWork(changed_, lock, stop, [&] { return !jobs_.empty(); })) {
    Batch batch = TakeLocked();
    lock.unlock();
    const std::chrono::milliseconds pause = Serve(batch);
    lock.lock();
    for (Job& job : batch.jobs) jobs_.push_back(std::move(job));
    changed_.wait_for(lock, stop, pause, [] { return false; });
  }
}

// Takes the first job, and later ones that can be served with it.
Seeder::Batch Seeder::TakeLocked() {
  Batch batch;
  std::deque<Job> others;
  for (; !jobs_.empty() && batch.jobs.size() < kSeedBatchItems; jobs_.pop_front()) {
    Job& job = jobs_.front();
    const auto found = mappings_.find(job.request.mapping);
    const bool given_up = job.request.cause.transaction != 0 && job.stream != stream_;
    const MappingPtr mapping = given_up || found == mappings_.end() ? nullptr : found->second;
    const SeedGuard guard =
        job.changes < kSeedChangesLimit ? SeedGuard::kItemVersion : SeedGuard::kLock;
    if (batch.jobs.empty()) batch = {mapping, guard, {}};
    if (mapping == batch.mapping && guard == batch.guard) {
      batch.jobs.push_back(std::move(job));
    } else {
      others.push_back(std::move(job));
    }
  }
  for (; !others.empty(); others.pop_back()) jobs_.push_front(std::move(others.back()));
  return batch;
}

std::chrono::milliseconds Seeder::Serve(Batch& batch) {
  const absl::StatusOr<std::vector<SeedOutcome>> outcomes =
      batch.mapping == nullptr ? std::vector<SeedOutcome>(batch.jobs.size()) : Try(batch);
  if (!outcomes.ok()) return Fail(batch, outcomes.status()), kPauseAfterSeedError;
  std::vector<Job> tried = std::exchange(batch.jobs, {});
  size_t unseen = 0;
  for (size_t i = 0; i < tried.size(); ++i) {
    const SeedOutcome& outcome = (*outcomes)[i];
    if (outcome.kind == SeedOutcome::Kind::kEnded) {
      tried[i].request.done(outcome.refusal);
      continue;
    }
    if (outcome.kind == SeedOutcome::Kind::kUnseen) ++unseen;
    if (outcome.kind == SeedOutcome::Kind::kChanged) ++tried[i].changes;
    batch.jobs.push_back(std::move(tried[i]));
  }
  return unseen == tried.size() ? kPauseWhileUnseen : std::chrono::milliseconds(0);
}

absl::StatusOr<std::vector<SeedOutcome>> Seeder::Try(const Batch& batch) {
  if (!postgres_) {
    absl::StatusOr<Postgres> postgres = ConnectForWriting(options_);
    if (!postgres.ok()) return absl::UnavailableError(postgres.status().message());
    postgres_.emplace(*std::move(postgres));
  }
  const Clock::time_point now = Clock::now();
  const std::string& name = batch.mapping->name;
  auto known = tables_.find(name);
  if (known == tables_.end() || known->second.mapping != batch.mapping ||
      now - known->second.read > kSeedTableAgeLimit) {
    absl::StatusOr<EntityTable> table = EntityTable::Read(*postgres_, *batch.mapping);
    if (!table.ok()) return table.status();
    tables_.erase(name);
    known = tables_.emplace(name, Known{batch.mapping, {*std::move(table)}, now}).first;
  }
  std::vector<const Request*> requests;
  for (const Job& job : batch.jobs) requests.push_back(&job.request);
  return SeedItems(client_, *postgres_, known->second.table, batch.guard, requests);
}

void Seeder::Fail(Batch& batch, const absl::Status& error) {
  postgres_.reset();
  tables_.clear();
  if (stop_.stop_requested() || absl::IsAborted(error)) return;
  if (Clock::now() - logged_ >= kLogSeedErrorsEvery) {
    logged_ = Clock::now();
    spdlog::error("seeds_wait mapping={} reason=\"{}\"", batch.mapping->name, Words(error));
  }
  if (!KeepsRowsUnread(error)) return;
  for (Job& job : std::exchange(batch.jobs, {})) {
    if (++job.refusals < kSeedRefusalsLimit) {
      batch.jobs.push_back(std::move(job));
    } else {  // No later change would remove the note of a deleted row.
      job.request.done(job.request.gone ? absl::OkStatus() : error);
    }
  }
}

}  // namespace fastpath::hybrid
