// Hands the mappings' copies and sweeps to the backfill, and saves their progress.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/hybrid/daemon/mappings.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kCopyPauseLimit{30};  // Longest pause after failures.
constexpr size_t kRetiredLimit = 100;                // The latest ones are kept.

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

// Each mapping in turn, so that one that cannot be copied does not hold up the others.
std::optional<Mappings::Job> Mappings::FindJob(bool only_sweeps) {
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[turn_++ % entries_.size()];
    const bool filling = !only_sweeps && entry.record.state == MappingRecord::State::kFilling;
    const bool sweeping = entry.record.state == MappingRecord::State::kLive && entry.record.sweep;
    const bool ready = entry.judged && entry.fits() && !entry.locked && !entry.claimed;
    if (!ready || !(filling || sweeping) || Clock::now() < entry.due) continue;
    entry.claimed = true;
    return Job{entry.found.proof, BindCopy(entry), entry.record};
  }
  return std::nullopt;
}

std::optional<Mappings::Job> Mappings::NextJob(bool only_sweeps, std::chrono::milliseconds limit,
                                               const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  std::optional<Job> job;
  changed_.wait_for(lock, stop, limit, [&] {
    if (!job) job = FindJob(only_sweeps);
    return job.has_value();
  });
  return job;
}

void Mappings::EndJob(const Job& job, bool failed) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(job.name());
  entry.claimed = false;
  if (entry.record.run != job.record.run) return;
  entry.pause = failed ? std::min(entry.pause * 2 + std::chrono::seconds(1), kCopyPauseLimit)
                       : std::chrono::seconds(0);
  entry.due = Clock::now() + entry.pause;
}

absl::Status Mappings::Confirm(Job& job, const Catalogue& seen) {
  if (absl::Status status = Look(); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  const Entry& entry = Find(job.name());
  if (entry.record.run != job.record.run || !entry.judged || !entry.fits()) return OutOfDate();
  if (entry.locked || entry.proof().catalogue != PartOf(seen, entry.mapping)) {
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
  if (entry.record.run != job.record.run || !entry.fits()) return OutOfDate();
  MappingRecord done = entry.record;
  done.sweep = job.record.sweep;
  done.prefixes = PrefixesOf(entry.mapping);
  done.led = entry.proof().rules->owned();  // All rows were written by today's rules.
  done.retired = RetiredAfter(entry.record, done.led);
  if (absl::Status status = records_.Finish(job.name(), done); !status.ok()) return status;
  done.state = MappingRecord::State::kLive;
  done.whole = true;
  done.sweep.reset();
  done.last.clear();
  done.repair.clear();
  entry.record = std::move(done);
  Tell();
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
    if (copied && entry.judged && entry.fits()) live.push_back(BindCopy(entry));
  }
  return live;
}

}  // namespace fastpath::hybrid
