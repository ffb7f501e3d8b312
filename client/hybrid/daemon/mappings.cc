#include "client/hybrid/daemon/mappings.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/limits.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/consents.h"

namespace fastpath::hybrid {

namespace {

constexpr std::chrono::seconds kRefreshEvery{1};

PostgresOptions EndedBy(PostgresOptions options, const std::stop_token& stop) {
  options.stop_token = stop;
  return options;
}

void LogLeftSecrets(const ProofPtr& before, const Proof& now) {
  if (!now.rules) return;
  for (const std::string& column : now.rules->left_secrets()) {
    if (before != nullptr && before->rules && Has(before->rules->left_secrets(), column)) continue;
    spdlog::info("secret_left_out mapping={} column={}", now.rules->mapping().name,
                 InQuotes(column));
  }
}

}  // namespace

Mappings::Mappings(const PairConfig& config, Modes modes, const PostgresOptions& postgres,
                   client::Client& client, Records& records, WaitRoom& waiting, Counters& counters)
    : config_(config),
      modes_(std::move(modes)),
      client_(client),
      records_(records),
      waiting_(waiting),
      counters_(counters),
      entries_(EntriesOf(config, modes_)),
      clearances_(postgres, records),
      survey_(
          EndedBy(postgres, closed_.get_token()), config.postgres.publication,
          ProjectedPart(config, modes_).mappings,
          [this](size_t mapping, const Hazard& hazard) {
            std::lock_guard lock(mutex_);
            return entries_[mapping].Tolerates(hazard);
          },
          [this](size_t mapping) {
            std::lock_guard lock(mutex_);
            return entries_[mapping].record().fingerprint;
          },
          counters.notices) {
  stream_.is_empty = [this](const Family::Member& partition) { return survey_.IsEmpty(partition); };
  stream_.has_items = [this](const Mapping& mapping) {
    return HasItems(client_, mapping.into).value_or(true);
  };
  for (const Mapping& mapping : config.mappings) {
    if (FastpathLeads(modes_.Of(mapping.name).mode)) waiting_.Release(mapping.name);
  }
}

std::vector<MappingState> Mappings::EntriesOf(const PairConfig& config, const Modes& modes) {
  PairConfig projected = ProjectedPart(config, modes);
  std::vector<MappingState> entries;
  for (Mapping& mapping : projected.mappings) entries.emplace_back(std::move(mapping));
  return entries;
}

MappingState& Mappings::Find(const std::string& name) {
  return *std::find_if(entries_.begin(), entries_.end(),
                       [&](const MappingState& entry) { return entry.name() == name; });
}

// -------------------------------------------------------------------- the start

absl::Status Mappings::Publish(bool new_pair) {
  std::lock_guard looking(look_mutex_);
  if (config_.mappings.empty()) {
    return absl::FailedPreconditionError("the mapping file has no [[mapping]]");
  }
  Names broken = BrokenLimits(config_.mappings);
  if (new_pair && !broken.empty()) return absl::FailedPreconditionError(broken.front());
  counters_.notices.Warn("limits", std::move(broken));
  {
    std::lock_guard lock(mutex_);
    if (absl::Status status = ReadRecords(); !status.ok()) return status;
    if (absl::Status status = ReadOtherPairs(new_pair); !status.ok()) return status;
    ResumeDrafts();
  }
  // A new pair that is refused changes nothing in PostgreSQL.
  for (const bool mend : {false, true}) {
    if (!mend && !new_pair) continue;
    if (absl::Status status = survey_.Look(mend); !status.ok()) return status;
    std::lock_guard lock(mutex_);
    TakeFindings();
    const bool needed = new_pair || !survey_.published();
    absl::Status status = needed ? CheckAnyFits() : absl::OkStatus();
    if (!status.ok()) return survey_.locked() ? absl::UnavailableError(status.message()) : status;
    if (!mend) status = CheckClaimsOfNewPair();
    if (!status.ok()) return status;
  }
  if (survey_.published()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the pair may not make its publication. Let a superuser run: ",
                   PublishSql({.name = config_.postgres.publication}, {})));
}

absl::Status Mappings::CheckAnyFits() const {
  const auto may_fit = [](const MappingState& entry) { return !entry.problem(); };
  if (FastpathLeadsAny() || std::ranges::any_of(entries_, may_fit)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("no mapping can run: ", entries_.front().problem().value_or(Hazard()).Text()));
}

absl::Status Mappings::Begin(const PairRecord& pair, bool new_pair) {
  std::lock_guard looking(look_mutex_);
  {
    std::lock_guard lock(mutex_);
    stream_.generation = pair.generation;
    stream_.timeline = pair.timeline;
    begins_new_pair_ = new_pair;
    if (absl::Status status = StopForgotten(); !status.ok()) return status;
    // The daemon that was active until now may have saved more.
    if (absl::Status status = ReadRecords(); !status.ok()) return status;
  }
  if (absl::Status status = LookLocked(); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  begins_new_pair_ = false;
  const bool any_judged = std::ranges::any_of(entries_, &MappingState::judged);
  for (MappingState& entry : entries_) {
    if (entry.proof() == nullptr && any_judged && !new_pair) {
      entry.LeaveOut();
      absent_.push_back(entry.name());
    }
    if (entry.judged() || entry.absent()) continue;
    return absl::UnavailableError(
        absl::StrCat("a table of mapping ", entry.name(), " is locked, or keeps changing"));
  }
  return new_pair ? CheckAnyFits() : absl::OkStatus();
}

absl::Status Mappings::CheckModes() const {
  const absl::StatusOr<Modes> now = ReadModes(client_, records_.pair());
  if (!now.ok() || SameProjectedPart(config_, modes_, *now)) return now.status();
  return absl::AbortedError("the modes have changed");
}

// Changes are skipped for a mapping that is no longer in the file, or that Fastpath leads. If it
// comes back, its rows must be copied again.
absl::Status Mappings::StopForgotten() {
  const absl::StatusOr<std::vector<std::string>> names = records_.ListFollowed();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const bool known = std::any_of(entries_.begin(), entries_.end(),
                                   [&](const MappingState& entry) { return entry.name() == name; });
    if (known) continue;
    if (absl::Status status = CheckModes(); !status.ok()) return status;
    MappingRecord record;
    record.generation = stream_.generation;
    record.cause = cause::kLeft;
    record.reason =
        FastpathLeads(modes_.Of(name).mode) ? kLedReason : "the mapping file no longer has it";
    spdlog::warn("mapping_left mapping={} reason=\"{}\"", name, record.reason);
    if (absl::Status status = records_.Stop(name, record); !status.ok()) return status;
    left_.push_back(name);
  }
  absl::StatusOr<Names> all = records_.ListMappings();
  if (!all.ok()) return all.status();
  std::erase_if(*all, [&](const std::string& name) {
    return FastpathLeads(modes_.Of(name).mode) ||
           std::ranges::count(entries_, name, &MappingState::name) > 0;
  });
  gone_ = NamesWithout(*std::move(all), left_);
  gone_.insert(gone_.end(), left_.begin(), left_.end());
  return absl::OkStatus();
}

// A person may have asked for another copy, and verifications save their results.
absl::Status Mappings::ReadRecords() {
  refreshed_ = Clock::now();
  std::vector<std::string> names;
  for (const MappingState& entry : entries_) names.push_back(entry.name());
  auto records = records_.ReadMappings(names);
  if (!records.ok()) return records.status();
  for (size_t i = 0; i < entries_.size(); ++i) {
    std::optional<MappingRecord>& saved = (*records)[i];
    if (saved && entries_[i].OnRecord(*std::move(saved))) ++revision_;
  }
  return absl::OkStatus();
}

// ----------------------------------------------------------------------- a look

absl::Status Mappings::Look() {
  std::lock_guard looking(look_mutex_);
  return LookLocked();
}

absl::Status Mappings::LookLocked() {
  const auto begun = Clock::now();
  if (absl::Status status = survey_.Look(/*mend=*/true); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  if (begun - refreshed_ >= kRefreshEvery || waiting_.WantsExactLook()) {
    absl::Status status = ReadRecords();
    if (status.ok()) status = NoteLostTargets();
    if (!status.ok()) spdlog::warn("waits_for_fastpath reason=\"{}\"", Words(status));
  }
  std::vector<MappingState*> changed = TakeFindings();
  absl::Status status = PrepareTargets(changed);
  for (MappingState* const entry : changed) {
    if (!status.ok()) break;
    status = Judge(*entry);
    if (absl::IsFailedPrecondition(status)) {  // Its record is too large for an item.
      entry->OnRefusal(Words(status), Clock::now());
      status = Judge(*entry);
    }
    // A consent that stays allows only what the record has.
    if (entry->UseUpConsent()) EndConsent(records_, entry->name()).IgnoreError();
  }
  Tell();
  return status;
}

// Returns the entries that have to be judged.
std::vector<MappingState*> Mappings::TakeFindings() {
  types_ = survey_.types();
  stream_.looked_at = survey_.position();
  stream_.looked_us = survey_.time_us();
  highest_ = survey_.highest();
  std::vector<MappingState*> changed;
  for (size_t i = 0; i < entries_.size(); ++i) {
    MappingState& entry = entries_[i];
    const Survey::Finding& found = survey_.finding(i);
    if (entry.absent() && found.proof != nullptr) absent_is_back_.request_stop();
    const ProofPtr before = entry.proof();
    entry.OnFinding(found.proof, found.problem, preparations_.Busy(entry.mapping().into),
                    Clock::now());
    if (entry.proof() != before) LogLeftSecrets(before, *entry.proof());
    if (entry.proof() != before) waiting_.SetWatch(entry.name(), WatchOf(*entry.proof()));
    if (entry.NeedsJudging()) changed.push_back(&entry);
  }
  if (!changed.empty()) ++revision_;
  return changed;
}

absl::Status Mappings::Judge(MappingState& entry) {
  const absl::StatusOr<std::optional<MappingRecord>> former = NoteRenamed(entry);
  if (!former.ok()) return former.status();
  const std::optional<MappingRecord>& record = *former;
  return Take(entry, entry.Judge(stream_, record ? &*record : nullptr));
}

// ------------------------------------------------------------- saving and telling

absl::Status Mappings::SaveRecord(const std::string& name, Step& step) {
  MappingRecord& record = step.record;
  switch (step.kind) {
    case Step::Kind::kNone:
      break;
    case Step::Kind::kBegin:
      return records_.Begin(name, record);
    case Step::Kind::kStop:
      return records_.Stop(name, record);
    case Step::Kind::kSaveFingerprint:
      return records_.SaveFingerprint(name, record);
    case Step::Kind::kSaveStep:
      return records_.SaveStep(name, record);
    case Step::Kind::kFinish:
      return records_.Finish(name, record);
    case Step::Kind::kWantSweep:
      return records_.WantSweep(name, record.sweep.value_or(Position()));
  }
  return absl::OkStatus();
}

absl::Status Mappings::Take(MappingState& entry, Step step) {
  const std::string& name = entry.name();
  if (absl::Status status = SaveRecord(name, step); !status.ok()) return status;
  const Step::Kind kind = step.kind;
  entry.Took(std::move(step));
  const MappingRecord& record = entry.record();
  if (kind == Step::Kind::kStop) {
    spdlog::error("mapping_stopped mapping={} cause={} reason=\"{}\"", name, record.cause,
                  record.reason);
    counters_.changes.BeginStream();
  } else if (kind == Step::Kind::kBegin) {
    const bool first = record.repair.empty();
    spdlog::log(first ? spdlog::level::info : spdlog::level::warn,
                "backfill_needed mapping={} reason=\"{}\"", name,
                first ? "the mapping is new" : record.repair);
    {
      std::lock_guard lock(told_mutex_);
      skipped_.erase(name);
    }
    if (!first) counters_.changes.BeginStream();  // Cached reports may be wrong, too.
    ++revision_;
  } else if (kind == Step::Kind::kFinish || kind == Step::Kind::kWantSweep) {
    ++revision_;  // The stream's bindings tell whether a copy runs.
  }
  return absl::OkStatus();
}

absl::Status Mappings::TakeAndTell(MappingState& entry, Step step) {
  if (step.kind == Step::Kind::kNone && !step.suspends) return absl::OkStatus();
  absl::Status status = Take(entry, std::move(step));
  Tell();
  return status;
}

void Mappings::Tell() {
  using Waits = MappingState::Report::Waits;
  static std::atomic<uint64_t> last_number{0};  // The wait room outlives the stream.
  MappingCounts counts;
  std::map<std::string, Lsn> skipped;
  std::map<std::string, uint64_t> rows;
  std::vector<std::string> warnings;
  open_copies_.clear();
  for (MappingState& entry : entries_) {
    const std::string& name = entry.name();
    const MappingRecord& record = entry.record();
    const MappingState::Report report = entry.MakeReport(Clock::now(), ++last_number);
    counts.Add(record, entry.mapping().atomic);
    if (report.skipped) skipped[name] = *report.skipped;
    rows[name] = std::max(record.rows, record.expected);
    warnings.insert(warnings.end(), report.warnings.begin(), report.warnings.end());
    if (report.open_copy != 0) open_copies_.push_back(OpenCopyOf(entry, report.open_copy));
    if (report.waits == Waits::kHold) {
      waiting_.Hold(name, report.why, report.open_copy, record.space);
    } else if (report.waits == Waits::kRefuse) {
      waiting_.Refuse(name, report.why);
    } else {
      waiting_.Release(name, record.space);
    }
  }
  counts.Show(counters_);
  {
    std::lock_guard lock(told_mutex_);
    skipped_.swap(skipped);
    rows_.swap(rows);
  }
  counters_.notices.Warn("mappings", std::move(warnings));
  changed_.notify_all();
}

}  // namespace fastpath::hybrid
