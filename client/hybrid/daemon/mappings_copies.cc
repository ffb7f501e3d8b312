// Hands the mappings' copies and sweeps to the backfill.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/hybrid/daemon/mappings.h"

namespace fastpath::hybrid {
namespace {

// A table's next sweeps gather while a shared one runs, but no longer than this.
constexpr std::chrono::seconds kGatherSweepsLimit{2};
constexpr std::chrono::seconds kFirstSpareTurn{2};
constexpr int kSpareTurnGrowth = 4;
// A job that is given up leaves its writes in memory until its table takes them.
constexpr size_t kGivenUpJobsOfATable = 4;

absl::Status OutOfDate() { return absl::AbortedError("another copy has begun"); }

}  // namespace

BindingPtr Mappings::BindCopy(const MappingState& entry) const {
  return WithRetired(entry, *entry.proof()->rules, entry.proof()->source.rows.relation);
}

OpenCopyPtr Mappings::OpenCopyOf(const MappingState& entry, uint64_t number) const {
  const MappingRecord& record = entry.record();
  OpenCopy copy{
      .number = number,
      .proof = entry.proof(),
      .binding = BindCopy(entry),
      .table = entry.proof()->rules->Definition(),
      .since = std::max(Position{stream_.generation, record.shape_at, 0}, entry.truncated()),
      .sweep = record.sweep,
      .prefixes = record.prefixes};
  return std::make_shared<const OpenCopy>(std::move(copy));
}

std::vector<OpenCopyPtr> Mappings::OpenCopies() {
  std::lock_guard lock(mutex_);
  return open_copies_;
}

Mappings::Job Mappings::Claim(MappingState& entry) {
  entry.Claim();
  return {entry.proof(), BindCopy(entry), entry.record(), entry.Copied()};
}

// Each mapping in turn, so that one that cannot be copied does not hold up the others.
std::vector<Mappings::Job> Mappings::FindCopy() {
  const auto now = Clock::now();
  for (size_t i = 0; i < entries_.size(); ++i) {
    MappingState& entry = entries_[turn_++ % entries_.size()];
    if (entry.HasJob(now) && !entry.Copied()) return {Claim(entry)};
  }
  return {};
}

// The mappings that have fallen behind come last.
std::vector<Mappings::Job> Mappings::FindSweeps() {
  const auto now = Clock::now();
  std::vector<Job> jobs;
  std::string table;
  MappingState* alone = nullptr;
  for (size_t i = 0; i < entries_.size(); ++i) {
    MappingState& entry = entries_[(sweep_turn_ + i) % entries_.size()];
    if (!entry.HasJob(now) || !entry.Copied()) continue;
    const auto& [open, begun] = sweeping_[entry.mapping().into];
    if (entry.sweeps_alone()) {
      alone = &entry;
    } else if (jobs.empty() ? open == 0 || now - begun > kGatherSweepsLimit
                            : entry.mapping().into == table) {
      table = entry.mapping().into;
      jobs.emplace_back(Claim(entry)).shares_sweep = true;
    }
  }
  ++sweep_turn_;
  if (!jobs.empty()) sweeping_[table] = {sweeping_[table].first + jobs.size(), now};
  if (jobs.empty() && alone != nullptr) jobs.push_back(Claim(*alone));
  return jobs;
}

std::vector<Mappings::Job> Mappings::NextJobs(bool only_sweeps, std::chrono::milliseconds limit,
                                              const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  std::vector<Job> jobs;
  changed_.wait_for(lock, stop, limit, [&] {
    if (jobs.empty() && !only_sweeps) jobs = FindCopy();
    if (jobs.empty()) jobs = FindSweeps();
    return !jobs.empty();
  });
  return jobs;
}

MappingState* Mappings::NextForSpare() {
  const auto now = Clock::now();
  std::map<std::string, size_t> given_up;
  for (const MappingState& entry : entries_) {
    if (entry.spare_time().count() > 0) ++given_up[entry.mapping().into];
  }
  MappingState* next = nullptr;
  for (MappingState& entry : entries_) {
    if (!entry.HasJob(now) || (next != nullptr && next->spare_time() <= entry.spare_time()))
      continue;
    if (entry.spare_time().count() > 0 || given_up[entry.mapping().into] < kGivenUpJobsOfATable)
      next = &entry;
  }
  return next;
}

std::vector<Mappings::Job> Mappings::NextSpareJob() {
  std::lock_guard lock(mutex_);
  MappingState* const next = NextForSpare();
  return next == nullptr ? std::vector<Job>() : std::vector{Claim(*next)};
}

bool Mappings::GivesUpSpareJob(const std::string& name, Clock::duration spent) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(name);
  const MappingState* const next = NextForSpare();
  if (next == nullptr ||
      entry.spare_time() + spent < kFirstSpareTurn + kSpareTurnGrowth * next->spare_time())
    return false;
  entry.NoteGivenUp(spent);
  return true;
}

bool Mappings::PutOffSweep(const Job& job) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(job.name());
  entry.NoteCopied(job.record);
  return std::ranges::any_of(entries_, [&](const MappingState& other) {
    return &other != &entry && other.mapping().into == entry.mapping().into && other.record().sweep;
  });
}

void Mappings::EndJob(const Job& job, JobEnd end) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(job.name());
  entry.EndJob(job.record, end, Clock::now());
  if (job.shares_sweep) --sweeping_[entry.mapping().into].first;
}

absl::Status Mappings::Confirm(Job& job, const Catalogue& seen) {
  if (absl::Status status = Look(); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  const MappingState& entry = Find(job.name());
  if (!entry.IsCurrent(job.record) || !entry.judged() || !entry.fits()) return OutOfDate();
  if (entry.IsBeingChanged() || entry.proof()->catalogue != PartOf(seen, entry.mapping())) {
    return absl::AbortedError("the tables have changed since the snapshot");
  }
  job.proof = entry.proof();
  job.binding = BindCopy(entry);
  return absl::OkStatus();
}

absl::Status Mappings::Save(Job& job) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(job.name());
  std::optional<Step> step = entry.OnProgress(job.record);
  if (!step) return OutOfDate();
  job.record.sweep = step->record.sweep;
  return Take(entry, *std::move(step));
}

// After an adoption, a look ends the table's `adopting` before waits are released.
absl::Status Mappings::Finish(const Job& job) {
  std::lock_guard looking(look_mutex_);
  std::unique_lock lock(mutex_);
  MappingState& entry = Find(job.name());
  std::optional<Step> step = entry.OnFinish(job.record);
  if (!step) return OutOfDate();
  const bool adopted = entry.Adopts();
  if (absl::Status status = Take(entry, *std::move(step)); !status.ok()) return status;
  if (adopted) {
    refreshed_ = {};
    lock.unlock();
    if (absl::Status status = LookLocked(); status.ok()) return status;
    lock.lock();
  }
  Tell();
  return absl::OkStatus();
}

absl::Status Mappings::Refresh(const std::string& name, const std::string& why) {
  std::lock_guard lock(mutex_);
  MappingRecord record = Find(name).record();
  if (record.state != MappingRecord::State::kLive) return OutOfDate();
  record.sweep = std::max(record.sweep, {Position{stream_.generation}});
  spdlog::info("backfill_needed mapping={} reason=\"{}\"", name, why);
  return records_.Begin(name, record);  // The next look finds it.
}

std::vector<BindingPtr> Mappings::WithDrafts() {
  std::lock_guard lock(mutex_);
  std::vector<BindingPtr> bindings;
  for (const MappingState& entry : entries_) {
    if (entry.mapping().has_drafts() && entry.fits()) bindings.push_back(BindCopy(entry));
  }
  return bindings;
}

std::vector<BindingPtr> Mappings::Live() {
  std::lock_guard lock(mutex_);
  std::vector<BindingPtr> live;
  for (const MappingState& entry : entries_) {
    if (entry.IsLive()) live.push_back(BindCopy(entry));
  }
  return live;
}

}  // namespace fastpath::hybrid
