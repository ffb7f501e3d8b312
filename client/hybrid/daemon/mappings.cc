#include "client/hybrid/daemon/mappings.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/seeded_drafts.h"
#include "client/hybrid/daemon/truncation.h"
#include "client/hybrid/mapping/limits.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/binding.h"

namespace fastpath::hybrid {

using State = MappingRecord::State;

namespace {

constexpr std::chrono::seconds kRefreshEvery{1};
constexpr std::chrono::seconds kWarnOfUnreadyAfter{3};

PostgresOptions EndedBy(PostgresOptions options, const std::stop_token& stop) {
  options.stop_token = stop;
  return options;
}

std::string ProblemText(const std::optional<Hazard>& problem) {
  return problem ? problem->Text() : "";
}

// The record that says that the items are made by this proof.
MappingRecord Proved(MappingRecord record, const Proof& proof, Fingerprint fingerprint) {
  record.fingerprint = std::move(fingerprint);
  record.tolerated.clear();
  for (const Hazard& hazard : proof.hazards) record.tolerated.push_back(hazard.doubt);
  std::set<std::string> led(proof.rules->owned().begin(), proof.rules->owned().end());
  led.insert(record.led.begin(), record.led.end());
  record.led.assign(led.begin(), led.end());
  return record;
}

// A column that was there when the rules were written is copied or left out on purpose.
Names LateSecrets(const MappingRecord& before, const Fingerprint& now, const Proof& proof) {
  const auto then = before.fingerprint.facts.find("rules");
  const bool same_rules =
      then != before.fingerprint.facts.end() && then->second == now.facts.at("rules");
  Names late = proof.rules->secrets();
  std::erase_if(late, [&](const std::string& name) {
    return !Has(before.secrets, name) && (!same_rules || Has(before.led, name));
  });
  if (!same_rules || proof.rules->mapping().query) return late;
  for (const std::string& name : proof.rules->left_secrets()) {
    if (Has(before.secrets, name) || Has(before.led, name) ||
        WasRead(before.fingerprint, proof, name))
      late.push_back(name);
  }
  return late;
}

std::string SecretWarning(const Mapping& mapping, const std::string& column) {
  if (mapping.leave_secrets.value_or(false)) {
    return absl::StrCat("mapping ", mapping.name, " no longer copies the column ", InQuotes(column),
                        ", which now looks like a secret, so items lose its attribute. Add it to "
                        "`leave` to accept that, or set leave_secrets = false");
  }
  return absl::StrCat("mapping ", mapping.name, " copies the new column ", InQuotes(column),
                      ", which is named like a secret. Add leave_secrets = true to leave it out, "
                      "or false to accept it");
}

void LogLeftSecrets(const ProofPtr& before, const Proof& now) {
  if (!now.rules) return;
  for (const std::string& column : now.rules->left_secrets()) {
    if (before != nullptr && before->rules && Has(before->rules->left_secrets(), column)) continue;
    spdlog::info("secret_left_out mapping={} column={}", now.rules->mapping().name,
                 InQuotes(column));
  }
}

// A live record of an earlier release lists no drafts, but its rules cover the seeded ones.
Names SeededOf(const MappingRecord& record, const Mapping& mapping) {
  const auto rules = record.fingerprint.facts.find("rules");
  const bool unlisted = record.seeded.empty() && record.state == State::kLive &&
                        rules != record.fingerprint.facts.end() &&
                        rules->second == Shape(mapping, Relation());
  return unlisted ? SeededNames(mapping) : record.seeded;
}

// Other drafts may be the only copy: they were not written behind, or PostgreSQL has lost commits.
Names StillSeeded(const MappingRecord& record, uint32_t unbroken_since) {
  const bool broken = record.cause == cause::kLeft || record.generation < unbroken_since;
  return broken ? Names() : record.seeded;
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
          [this](size_t mapping, const Hazard& hazard) { return Tolerates(mapping, hazard); },
          [this](size_t mapping) {
            std::lock_guard lock(mutex_);
            return entries_[mapping].record.fingerprint;
          },
          counters.notices) {
  for (const Mapping& mapping : config.mappings) {
    if (FastpathLeads(modes_.Of(mapping.name).mode)) waiting_.Release(mapping.name);
  }
}

std::vector<Mappings::Entry> Mappings::EntriesOf(const PairConfig& config, const Modes& modes) {
  PairConfig projected = ProjectedPart(config, modes);
  std::vector<Entry> entries;
  for (Mapping& mapping : projected.mappings) entries.push_back({std::move(mapping)});
  return entries;
}

Mappings::Entry& Mappings::Find(const std::string& name) {
  return *std::find_if(entries_.begin(), entries_.end(),
                       [&](const Entry& entry) { return entry.mapping.name == name; });
}

// A daemon that kept no facts did not know these hazards either.
bool Mappings::Tolerates(size_t mapping, const Hazard& hazard) {
  std::lock_guard lock(mutex_);
  const MappingRecord& record = entries_[mapping].record;
  const Fingerprint& saved = record.fingerprint;
  if (!hazard.shape.empty() && hazard.shape == saved.shape) return true;
  return (saved.facts.empty() && !saved.shape.empty()) || Has(record.tolerated, hazard.doubt);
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
  const auto may_fit = [](const Entry& entry) { return !entry.found.problem && !entry.target; };
  if (FastpathLeadsAny() || std::ranges::any_of(entries_, may_fit)) return absl::OkStatus();
  const Entry& first = entries_.front();
  return absl::FailedPreconditionError(
      absl::StrCat("no mapping can run: ",
                   ProblemText(first.found.problem ? first.found.problem : first.target)));
}

absl::Status Mappings::Begin(const PairRecord& pair, bool new_pair, uint32_t unbroken_since) {
  std::lock_guard looking(look_mutex_);
  {
    std::lock_guard lock(mutex_);
    generation_ = pair.generation;
    timeline_ = pair.timeline;
    unbroken_since_ = unbroken_since;
    begins_new_pair_ = new_pair;
    if (absl::Status status = StopForgotten(); !status.ok()) return status;
    // The daemon that was active until now may have saved more.
    if (absl::Status status = ReadRecords(); !status.ok()) return status;
  }
  if (absl::Status status = LookLocked(); !status.ok()) return status;
  std::lock_guard lock(mutex_);
  begins_new_pair_ = false;
  const bool any_judged = std::ranges::any_of(entries_, &Entry::judged);
  for (Entry& entry : entries_) {
    entry.absent = entry.found.proof == nullptr && any_judged && !new_pair;
    if (entry.absent) absent_.push_back(entry.mapping.name);
    if (entry.judged || entry.absent) continue;
    return absl::UnavailableError(
        absl::StrCat("a table of mapping ", entry.mapping.name, " is locked, or keeps changing"));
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
                                   [&](const Entry& entry) { return entry.mapping.name == name; });
    if (known) continue;
    if (absl::Status status = CheckModes(); !status.ok()) return status;
    absl::StatusOr<std::optional<MappingRecord>> saved = records_.ReadMapping(name);
    if (!saved.ok()) return saved.status();
    MappingRecord record;
    if (*saved) {  // For its next name.
      for (const Entry& entry : entries_) (*saved)->seeded = SeededOf(**saved, entry.mapping);
      record.seeded = StillSeeded(**saved, unbroken_since_);
    }
    record.generation = generation_;
    record.cause = cause::kLeft;
    record.reason =
        FastpathLeads(modes_.Of(name).mode) ? kLedReason : "the mapping file no longer has it";
    spdlog::warn("mapping_left mapping={} reason=\"{}\"", name, record.reason);
    if (absl::Status status = records_.Stop(name, record); !status.ok()) return status;
    left_.push_back(name);
  }
  return absl::OkStatus();
}

// A person may have asked for another copy, and verifications save their results.
absl::Status Mappings::ReadRecords() {
  refreshed_ = Clock::now();
  std::vector<std::string> names;
  for (const Entry& entry : entries_) names.push_back(entry.mapping.name);
  auto records = records_.ReadMappings(names);
  if (!records.ok()) return records.status();
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    if (!(*records)[i]) continue;
    MappingRecord& read = *(*records)[i];
    if (read.run != entry.record.run) {
      ++revision_;
      entry.judged = false;
    }
    if (read.fingerprint.facts.empty() && !entry.record.fingerprint.facts.empty()) {
      read.fingerprint = entry.record.fingerprint;  // An older command has asked for the copy.
      read.tolerated = entry.record.tolerated;
    }
    entry.record = std::move(read);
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
  std::vector<Entry*> changed = TakeFindings();
  absl::Status status = PrepareTargets(changed);
  for (Entry* const entry : changed) {
    if (!status.ok()) break;
    status = Judge(*entry);
    if (absl::IsFailedPrecondition(status)) {  // Its record is too large for an item.
      RefuseTarget(*entry, status);
      status = Judge(*entry);
    }
    entry->judged = status.ok();
    UseUpConsent(*entry);
  }
  for (Entry& entry : entries_) NoteCleanLook(entry);
  SaveKnownRows();
  Tell();
  for (Entry& entry : entries_) SaveTruncation(entry).IgnoreError();  // The next look tries again.
  return status;
}

// Returns the entries that have to be judged.
std::vector<Mappings::Entry*> Mappings::TakeFindings() {
  types_ = survey_.types();
  looked_at_ = survey_.position();
  highest_ = survey_.highest();
  std::vector<Entry*> changed;
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    const Survey::Finding& found = survey_.finding(i);
    if (entry.absent && found.proof != nullptr) absent_is_back_.request_stop();
    if (entry.absent) continue;
    entry.locked = found.proof == nullptr;
    const bool same = found.proof == entry.found.proof &&
                      ProblemText(found.problem) == ProblemText(entry.found.problem);
    if (!entry.locked && !same) {
      LogLeftSecrets(entry.found.proof, *found.proof);
      entry.found = found;
      entry.judged = false;
    }
    const bool may_be_ready = !entry.unready.empty() && !preparations_.Busy(entry.mapping.into);
    if ((entry.target || may_be_ready) && Clock::now() >= entry.due) entry.judged = false;
    if (!entry.judged && entry.found.proof != nullptr) changed.push_back(&entry);
  }
  if (!changed.empty()) ++revision_;
  return changed;
}

absl::Status Mappings::Judge(Entry& entry) {
  if (!entry.fits()) return Stop(entry, entry.found.problem ? *entry.found.problem : *entry.target);

  const MappingRecord& before = entry.record;
  MappingRecord record = Proved(before, entry.proof(), FingerprintOf(entry.proof(), timeline_));
  record.led = NamesWithout(std::move(record.led), entry.withheld);
  record.space = entry.space;
  if (entry.clearance.consent && entry.clearance.consent->given) record.overwrote = entry.space;
  record.secrets = LateSecrets(before, record.fingerprint, entry.proof());
  // A table that was restored with its fences may have items from before a change of the key.
  const Names prefixes = PrefixesOf(entry.mapping);
  const bool unfenced = entry.unready.empty() && std::exchange(entry.unfenced, false);
  if (record.prefixes != prefixes || (record.space != before.space && !unfenced))
    record.prefixes.clear();
  if (before.fingerprint.shape.empty() || before.cause == cause::kLeft) {
    if (absl::Status noted = NoteRenamed(entry.mapping.name, record); !noted.ok()) return noted;
  }
  const bool first = before.fingerprint.shape.empty();
  if (const std::string why = first ? "" : WhyCopy(entry, record.fingerprint);
      first || !why.empty()) {
    const Blindness blindness = BlindnessOf(entry);
    OpenGap(entry, blindness, record);
    return entry.unready.empty() ? Copy(entry, std::move(record), why)
                                 : Suspend(entry, why, blindness);
  }
  if (record.state == State::kLive && !record.sweep) record.prefixes = prefixes;
  if (record.state == State::kLive) record.seeded = SeededNames(entry.mapping);
  if (record.seeded == before.seeded && record.prefixes == before.prefixes &&
      record.led == before.led && record.fingerprint == before.fingerprint &&
      record.tolerated == before.tolerated && record.space == before.space &&
      record.secrets == before.secrets) {
    return absl::OkStatus();
  }
  absl::Status status = records_.SaveFingerprint(entry.mapping.name, record);
  if (status.ok()) entry.record = std::move(record);
  return status;
}

std::string Mappings::WhyCopy(const Entry& entry, const Fingerprint& now) {
  const MappingRecord& record = entry.record;
  if (entry.skipped && record.state == State::kFilling && !record.repair.empty())
    return record.repair;
  if (entry.skipped || record.state == State::kStopped) return "it was stopped";
  if (entry.clearance.consent) return "it may now overwrite values that programs wrote";
  if (record.generation != generation_) return "the pair has lost its place in PostgreSQL's log";
  // A crash or a failover has lost the end of the log after the copy was decided.
  if (record.shape_at > (record.begun != 0 ? record.begun : looked_at_)) {
    return "its copy would lack commits that the stream skips";
  }
  if (record.space != 0 && record.space != entry.space)
    return "its table in Fastpath is another one";
  if (!record.last.empty() && !SameOrder(record.fingerprint, now)) {
    return "the key of its table has changed during a copy";
  }
  return WhyDistrusted(
      record.fingerprint, entry.proof(), timeline_,
      [this](const Family::Member& partition) { return survey_.IsEmpty(partition); });
}

absl::Status Mappings::Stop(Entry& entry, const Hazard& problem) {
  MappingRecord record = entry.record;
  const bool known = record.state == State::kStopped && record.reason == problem.Text();
  if (known && entry.skipped) return absl::OkStatus();
  record.seeded = SeededOf(record, entry.mapping);
  record.seeded = StillSeeded(record, unbroken_since_);
  const bool same_log = std::exchange(record.generation, generation_) == generation_;
  OpenGap(entry, same_log ? Blindness::kLaterRows : Blindness::kAllRows, record);
  record.cause = problem.cause;
  record.reason = problem.Text();
  if (absl::Status status = records_.Stop(entry.mapping.name, record); !status.ok()) return status;
  spdlog::error("mapping_stopped mapping={} cause={} reason=\"{}\"", entry.mapping.name,
                record.cause, record.reason);
  entry.record = std::move(record);
  entry.skipped = true;
  counters_.changes.BeginStream();
  return absl::OkStatus();
}

absl::Status Mappings::Copy(Entry& entry, MappingRecord record, const std::string& why, Lsn at) {
  // Items of a pair that was forgotten may be there.
  const bool old = !why.empty() || HasItems(client_, entry.mapping.into).value_or(true);
  // The first snapshot's position replaces it.
  if (old) record.sweep = std::max(record.sweep, {Position{generation_}});
  if (record.seeded.empty()) record.seeded = SeededOf(entry.record, entry.mapping);
  const Names seeded = StillSeeded(record, unbroken_since_);
  record.seeded = SeededNames(entry.mapping);
  if (old)
    std::erase_if(record.seeded, [&](const std::string& name) { return !Has(seeded, name); });
  record.doubts_drafts &= old && entry.mapping.EndsDrafts() && !record.seeded.empty();
  if (absl::Status status = CloseGap(record); !status.ok()) return status;
  record.generation = generation_;
  record.shape_at = std::max(looked_at_, at + 1);
  record.expected = entry.proof().source.rows.rows;
  record.whole = false;
  record.repair = AsUtf8(why);
  if (absl::Status status = records_.Begin(entry.mapping.name, record); !status.ok()) return status;
  spdlog::log(why.empty() ? spdlog::level::info : spdlog::level::warn,
              "backfill_needed mapping={} reason=\"{}\"", entry.mapping.name,
              why.empty() ? "the mapping is new" : why);
  entry.record = std::move(record);
  entry.skipped = false;
  {
    std::lock_guard lock(told_mutex_);
    skipped_.erase(entry.mapping.name);
  }
  if (!why.empty()) counters_.changes.BeginStream();  // Cached reports may be wrong, too.
  entry.pause = {};
  entry.due = {};
  ++revision_;
  return absl::OkStatus();
}

void Mappings::Tell() {
  MappingCounts counts;
  std::map<std::string, Lsn> skipped;
  std::map<std::string, uint64_t> rows;
  std::vector<std::string> warnings;
  for (Entry& entry : entries_) {
    const std::string& name = entry.mapping.name;
    const MappingRecord& record = entry.record;
    counts.Add(record, entry.mapping.atomic);
    if (entry.judged && LeftToCopy(entry.record, 0)) skipped[name] = record.shape_at;
    if (entry.skipped && !entry.TakesKeys()) skipped[name] = kAllCommits;
    rows[name] = std::max(record.rows, record.expected);
    for (size_t i = 0; entry.fits() && i < entry.proof().hazards.size(); ++i) {
      warnings.push_back(absl::StrCat("mapping ", name, ": ", entry.proof().hazards[i].Text()));
    }
    for (const std::string& column : record.secrets)
      warnings.push_back(SecretWarning(entry.mapping, column));
    // The items are right while the stream withholds only NULLs.
    const bool unready =
        !entry.unready.empty() && !entry.found.problem && (entry.withheld.empty() || entry.skipped);
    if (unready && Clock::now() - entry.unready_since > kWarnOfUnreadyAfter) {
      warnings.push_back(absl::StrCat("mapping ", name, " ", entry.unready));
    }
    NoteOpenCopy(entry);
    entry.truncated_until =
        TruncatedUntil(entry.truncated_until, record, generation_, entry.skipped, looked_at_);
    counters_.deletions.SetTruncatedUntil(name,
                                          entry.mapping.EndsDrafts() ? entry.truncated_until : 0);
    const uint64_t copy = entry.open_copy != nullptr ? entry.open_copy->number : 0;
    if (!entry.judged || entry.locked) {
      waiting_.Hold(name, "is being checked, since its tables have changed");
    } else if (unready) {
      waiting_.Hold(name, entry.unready);
    } else if (record.state == State::kStopped) {
      waiting_.Refuse(name, absl::StrCat("is stopped: ", record.reason));
    } else if (record.whole) {
      waiting_.Release(name, record.space);
    } else if (record.state == State::kLive) {
      waiting_.Hold(name, "was truncated, and its items are being removed", copy, record.space);
    } else {
      waiting_.Hold(
          name,
          absl::StrCat("is being copied", record.repair.empty() ? "" : " again: ", record.repair),
          copy, record.space);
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
