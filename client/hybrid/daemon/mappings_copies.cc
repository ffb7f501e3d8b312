// Hands the mappings' copies and sweeps to the backfill, and saves their progress.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/daemon/seeded_drafts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/prefixes.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kCopyPauseLimit{30};  // Longest pause after failures.
constexpr size_t kRetiredLimit = 100;                // The latest ones are kept.
// A table's next sweeps gather while a shared one runs, but no longer than this.
constexpr std::chrono::seconds kGatherSweepsLimit{2};
constexpr std::chrono::seconds kFirstSpareTurn{2};
constexpr int kSpareTurnGrowth = 4;
// A job that is given up leaves its writes in memory until its table takes them.
constexpr size_t kGivenUpJobsOfATable = 4;

absl::Status OutOfDate() { return absl::AbortedError("another copy has begun"); }

Names RetiredAfter(const MappingRecord& before, const Names& led) {
  Names retired;
  for (const Names* names : {&before.led, &before.retired}) {
    for (const std::string& name : *names) {
      if (retired.size() < kRetiredLimit && !Has(led, name) && !Has(retired, name))
        retired.push_back(name);
    }
  }
  return retired;
}

}  // namespace

BindingPtr Mappings::BindCopy(const Entry& entry) const {
  return WithRetired(entry, *entry.proof().rules, entry.proof().source.rows.relation);
}

void Mappings::NoteOpenCopy(Entry& entry) const {
  static std::atomic<uint64_t> last_number{0};  // The wait room outlives the stream.
  const MappingRecord& record = entry.record;
  const OpenCopyPtr before = std::exchange(entry.open_copy, nullptr);
  const bool follows = entry.judged && entry.fits() && !entry.locked && !entry.skipped &&
                       entry.unready.empty() && record.state != MappingRecord::State::kStopped;
  if (!entry.mapping.fresh || record.whole || !follows) return;
  const bool same = std::exchange(entry.open_run, record.run) == record.run && before != nullptr;
  OpenCopy copy{.number = same ? before->number : ++last_number,
                .proof = entry.found.proof,
                .binding = BindCopy(entry),
                .table = entry.proof().rules->Definition(),
                .since = std::max(Position{generation_, record.shape_at, 0}, entry.truncated),
                .sweep = record.sweep,
                .prefixes = record.prefixes};
  if (entry.mapping.EndsDrafts() && record.doubts_drafts)
    copy.cause.doubted = ReplaceableDrafts(entry.mapping, record);
  entry.open_copy = std::make_shared<const OpenCopy>(std::move(copy));
}

std::vector<OpenCopyPtr> Mappings::OpenCopies() {
  std::lock_guard lock(mutex_);
  std::vector<OpenCopyPtr> copies;
  for (const Entry& entry : entries_) {
    if (entry.open_copy != nullptr) copies.push_back(entry.open_copy);
  }
  return copies;
}

bool Mappings::Entry::HasJob(Clock::time_point now) const {
  const bool wanted = record.state == MappingRecord::State::kFilling ||
                      (record.state == MappingRecord::State::kLive && record.sweep);
  return wanted && judged && fits() && unready.empty() && !locked && !claimed && now >= due;
}

bool Mappings::Entry::Copied() const {
  return record.state == MappingRecord::State::kLive || (record.sweep && copied_run == record.run);
}

Mappings::Job Mappings::Claim(Entry& entry) {
  entry.claimed = true;
  return {entry.found.proof, BindCopy(entry), entry.record, entry.Copied()};
}

// Each mapping in turn, so that one that cannot be copied does not hold up the others.
std::vector<Mappings::Job> Mappings::FindCopy() {
  const auto now = Clock::now();
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[turn_++ % entries_.size()];
    if (entry.HasJob(now) && !entry.Copied()) return {Claim(entry)};
  }
  return {};
}

// The mappings that have fallen behind come last.
std::vector<Mappings::Job> Mappings::FindSweeps() {
  const auto now = Clock::now();
  std::vector<Job> jobs;
  std::string table;
  Entry* alone = nullptr;
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[(sweep_turn_ + i) % entries_.size()];
    if (!entry.HasJob(now) || !entry.Copied()) continue;
    const auto& [open, begun] = sweeping_[entry.mapping.into];
    if (entry.sweeps_alone) {
      alone = &entry;
    } else if (jobs.empty() ? open == 0 || now - begun > kGatherSweepsLimit
                            : entry.mapping.into == table) {
      table = entry.mapping.into;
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

Mappings::Entry* Mappings::NextForSpare() {
  const auto now = Clock::now();
  std::map<std::string, size_t> given_up;
  for (const Entry& entry : entries_) {
    if (entry.spare_time.count() > 0) ++given_up[entry.mapping.into];
  }
  Entry* next = nullptr;
  for (Entry& entry : entries_) {
    if (!entry.HasJob(now) || (next != nullptr && next->spare_time <= entry.spare_time)) continue;
    if (entry.spare_time.count() > 0 || given_up[entry.mapping.into] < kGivenUpJobsOfATable)
      next = &entry;
  }
  return next;
}

std::vector<Mappings::Job> Mappings::NextSpareJob() {
  std::lock_guard lock(mutex_);
  Entry* const next = NextForSpare();
  return next == nullptr ? std::vector<Job>() : std::vector{Claim(*next)};
}

bool Mappings::GivesUpSpareJob(const std::string& name, Clock::duration spent) {
  std::lock_guard lock(mutex_);
  Clock::duration& own = Find(name).spare_time;
  const Entry* const next = NextForSpare();
  if (next == nullptr || own + spent < kFirstSpareTurn + kSpareTurnGrowth * next->spare_time)
    return false;
  own += spent;
  return true;
}

bool Mappings::PutOffSweep(const Job& job) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(job.name());
  entry.copied_run = job.record.run;
  return std::ranges::any_of(entries_, [&](const Entry& other) {
    return &other != &entry && other.mapping.into == entry.mapping.into && other.record.sweep;
  });
}

void Mappings::EndJob(const Job& job, JobEnd end) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(job.name());
  entry.claimed = false;
  entry.sweeps_alone |= end == JobEnd::kFellBehind;
  if (job.shares_sweep) --sweeping_[entry.mapping.into].first;
  if (entry.record.run != job.record.run) return;
  entry.pause = end == JobEnd::kFailed
                    ? std::min(entry.pause * 2 + std::chrono::seconds(1), kCopyPauseLimit)
                    : std::chrono::seconds(0);
  entry.due = Clock::now() + (end == JobEnd::kAborted ? kSlice : entry.pause);
}

absl::Status Mappings::Confirm(Job& job, const Catalogue& seen) {
  if (absl::Status status = Look(); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  const Entry& entry = Find(job.name());
  if (entry.record.run != job.record.run || !entry.judged || !entry.fits()) return OutOfDate();
  if (entry.locked || !entry.withheld.empty() ||
      entry.proof().catalogue != PartOf(seen, entry.mapping)) {
    return absl::AbortedError("the tables have changed since the snapshot");
  }
  job.proof = entry.found.proof;
  job.binding = BindCopy(entry);
  return absl::OkStatus();
}

absl::Status Mappings::Save(Job& job) {
  std::lock_guard lock(mutex_);
  MappingRecord& now = Find(job.name()).record;
  MappingRecord& record = job.record;
  if (now.run != record.run) return OutOfDate();
  record.sweep = std::max(record.sweep, now.sweep);  // The table was truncated meanwhile.
  if (absl::Status status = records_.SaveStep(job.name(), record); !status.ok()) return status;
  now.begun = record.begun;
  now.rows = record.rows;
  now.expected = record.expected;
  now.last = record.last;
  now.sweep = record.sweep;
  return absl::OkStatus();
}

absl::Status Mappings::Finish(const Job& job) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(job.name());
  if (entry.record.run != job.record.run || !entry.fits() || !entry.withheld.empty())
    return OutOfDate();
  MappingRecord done = entry.record;
  done.sweep = job.record.sweep;
  done.prefixes = PrefixesOf(entry.mapping);
  done.seeded = SeededNames(entry.mapping);
  done.doubts_drafts = false;
  done.gap = {};
  done.led = entry.proof().rules->owned();  // All rows were written by today's rules.
  done.retired = RetiredAfter(entry.record, done.led);
  if (absl::Status status = records_.Finish(job.name(), done); !status.ok()) return status;
  done.state = MappingRecord::State::kLive;
  done.whole = true;
  done.sweep.reset();
  done.last.clear();
  done.repair.clear();
  entry.record = std::move(done);
  entry.sweeps_alone = false;
  entry.spare_time = {};
  Tell();
  SaveTruncation(entry).IgnoreError();  // The next look tries again.
  return absl::OkStatus();
}

absl::Status Mappings::Refresh(const std::string& name, const std::string& why) {
  std::lock_guard lock(mutex_);
  MappingRecord record = Find(name).record;
  if (record.state != MappingRecord::State::kLive) return OutOfDate();
  record.sweep = std::max(record.sweep, {Position{generation_}});
  spdlog::info("backfill_needed mapping={} reason=\"{}\"", name, why);
  return records_.Begin(name, record);  // The next look finds it.
}

std::vector<BindingPtr> Mappings::Live() {
  std::lock_guard lock(mutex_);
  std::vector<BindingPtr> live;
  for (const Entry& entry : entries_) {
    const bool copied = entry.record.state == MappingRecord::State::kLive && !entry.record.sweep;
    if (copied && entry.judged && entry.fits() && entry.withheld.empty())
      live.push_back(BindCopy(entry));
  }
  return live;
}

}  // namespace fastpath::hybrid
