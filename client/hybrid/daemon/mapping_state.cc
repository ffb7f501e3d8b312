// The transitions that save nothing. mapping_state_steps.cc has the others, and
// mapping_state_drafts.cc the decisions about drafts.
#include "client/hybrid/daemon/mapping_state.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/truncation.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/prefixes.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kWarnOfUnreadyAfter{3};
constexpr std::chrono::seconds kAskForConsentEvery{2};
constexpr std::chrono::seconds kRetryTargetEvery{10};
constexpr std::chrono::milliseconds kRetryUnreadyEvery{500};
constexpr std::chrono::seconds kCopyPauseLimit{30};  // Longest pause after failures.

std::string ProblemText(const std::optional<Hazard>& problem) {
  return problem ? problem->Text() : "";
}

std::string SecretWarning(const Mapping& mapping, const std::string& column) {
  return absl::StrCat("mapping ", mapping.name, " no longer copies the column ", InQuotes(column),
                      ", which now looks like a secret, so items lose its attribute. Add it to "
                      "`leave` to accept that, or set leave_secrets = false");
}

}  // namespace

// ----------------------------------------------------------------------- a look

bool MappingState::OnRecord(MappingRecord saved) {
  const bool another = saved.run != record_.run;
  if (another) judged_ = false;
  if (saved.fingerprint.facts.empty() && !record_.fingerprint.facts.empty()) {
    saved.fingerprint = record_.fingerprint;  // The stored one is from before the facts.
    saved.tolerated = record_.tolerated;
  }
  record_ = std::move(saved);
  return another;
}

void MappingState::OnFinding(ProofPtr proof, const std::optional<Hazard>& problem, bool preparing,
                             Time now) {
  if (absent_) return;
  locked_ = proof == nullptr;
  if (!locked_ && (proof != proof_ || ProblemText(problem) != ProblemText(problem_))) {
    proof_ = std::move(proof);
    problem_ = problem;
    judged_ = false;
  }
  const bool may_be_ready = !ready() && !preparing;
  if ((target_ || may_be_ready) && now >= due_) judged_ = false;
}

bool MappingState::OnListed(const api::Table* table) {
  if (!fits()) return false;
  const bool lost = table == nullptr || table->space() != space_;
  // A person or another pair may have changed the settings.
  if (lost || (ready() && table->fresh_pair() != mapping_->FreshPair())) judged_ = false;
  if (!lost && ready() && mapping_->has_drafts() && !table->write_behind().row_ids())
    judged_ = false;
  const bool has_ttl = table != nullptr && !table->ttl_attribute().empty();
  return std::exchange(table_has_ttl_, has_ttl) != has_ttl;
}

// A daemon that kept no facts did not know these hazards either.
bool MappingState::Tolerates(const Hazard& hazard) const {
  const Fingerprint& saved = record_.fingerprint;
  if (!hazard.shape.empty() && hazard.shape == saved.shape) return true;
  return (saved.facts.empty() && !saved.shape.empty()) || Has(record_.tolerated, hazard.doubt);
}

bool MappingState::MayBeRenamed() const {
  return fits() && (record_.fingerprint.shape.empty() || record_.cause == cause::kLeft);
}

bool MappingState::UseUpConsent() {
  if (!clearance_.consent || !judged_ || !fits() || !ready()) return false;
  clearance_.consent.reset();
  return true;
}

// ----------------------------------------------------------- preparing its table

bool MappingState::HasSettledKeys() const {
  return record_.state == MappingRecord::State::kLive && record_.space == space_ &&
         record_.prefixes == PrefixesOf(*mapping_);
}

bool MappingState::BeginPreparing(bool table_has_fences) {
  target_.reset();
  unready_.clear();
  awaits_restore_ = suspended_ = false;
  clearance_.restored = false;
  withheld_.clear();
  // A stopped mapping that has written items keeps its attributes protected.
  const bool has_items = !record_.fingerprint.shape.empty();
  if (!bound() || !(fits() || has_items)) return false;
  unfenced_ = fits() && (unfenced_ || !table_has_fences);
  return true;
}

void MappingState::RefuseTarget(Hazard why, Time retry_at) {
  target_ = std::move(why);
  unfenced_ = false;
  due_ = retry_at;
}

void MappingState::OnClearance(const Clearance& answer, Time now) {
  if (answer.refusal) return RefuseTarget(*answer.refusal, now + kAskForConsentEvery);
  clearance_ = answer;
}

void MappingState::OnOpenSearch(Names withheld, const std::string& why, Time now) {
  withheld_ = std::move(withheld);
  OnUnready(why, now);
}

void MappingState::OnUnready(const std::string& why, Time now) {
  unready_ = absl::StrCat("waits for the table ", mapping_->into, ": ", why);
  const bool first = unready_since_ == Time();
  if (first) unready_since_ = now;
  due_ = first ? now : now + kRetryUnreadyEvery;
}

void MappingState::OnRefusal(const std::string& why, Time now) {
  RefuseTarget({cause::kTarget, why}, now + kRetryTargetEvery);
}

void MappingState::EndPreparing(const api::Table* table) {
  if (table != nullptr) {
    space_ = table->space();
    table_has_ttl_ = !table->ttl_attribute().empty();
  } else if (!ready()) {
    space_ = 0;
  }
  if (ready()) unready_since_ = {};
}

// -------------------------------------------------------------------- the stream

bool MappingState::Follows(Lsn at) const { return fits() && !LeftToCopy(record_, at); }

bool MappingState::SkipsRows(Lsn at) const { return skipped_ || LeftToCopy(record_, at); }

// ------------------------------------------------------------------ the backfill

bool MappingState::HasJob(Time now) const {
  const bool wanted = record_.state == MappingRecord::State::kFilling ||
                      (record_.state == MappingRecord::State::kLive && record_.sweep);
  return wanted && judged_ && fits() && ready() && !locked_ && !claimed_ && now >= due_;
}

bool MappingState::Copied() const {
  return record_.state == MappingRecord::State::kLive ||
         (record_.sweep && copied_run_ == record_.run);
}

bool MappingState::IsLive() const {
  return record_.state == MappingRecord::State::kLive && !record_.sweep && judged_ && fits() &&
         withheld_.empty();
}

void MappingState::EndJob(const MappingRecord& job, JobEnd end, Time now) {
  claimed_ = false;
  sweeps_alone_ |= end == JobEnd::kFellBehind;
  if (!IsCurrent(job)) return;
  pause_ = end == JobEnd::kFailed ? std::min(pause_ * 2 + std::chrono::seconds(1), kCopyPauseLimit)
                                  : std::chrono::seconds(0);
  due_ = now + (end == JobEnd::kAborted ? kSlice : pause_);
}

// -------------------------------------------------------------------- the report

// The items are right while the stream withholds only NULLs.
bool MappingState::WaitsForTable() const {
  return !ready() && !problem_ && (withheld_.empty() || skipped_);
}

Names MappingState::Warnings(Time now) const {
  Names warnings;
  for (size_t i = 0; fits() && i < proof_->hazards.size(); ++i)
    warnings.push_back(absl::StrCat("mapping ", name(), ": ", proof_->hazards[i].Text()));
  for (const std::string& column : record_.secrets)
    warnings.push_back(SecretWarning(*mapping_, column));
  if (WaitsForTable() && now - unready_since_ > kWarnOfUnreadyAfter)
    warnings.push_back(absl::StrCat("mapping ", name(), " ", unready_));
  return warnings;
}

uint64_t MappingState::NumberOpenCopy(uint64_t unused_number) {
  const bool follows = judged_ && fits() && !locked_ && !skipped_ && ready() &&
                       record_.state != MappingRecord::State::kStopped;
  if (!mapping_->HasBarriers() || record_.whole || !follows) {
    open_copy_ = 0;
  } else if (std::exchange(open_run_, record_.run) != record_.run || open_copy_ == 0) {
    open_copy_ = unused_number;
  }
  return open_copy_;
}

MappingState::Report MappingState::MakeReport(Time now, uint64_t unused_number) {
  Report report{.waits = Report::Waits::kHold,
                .open_copy = NumberOpenCopy(unused_number),
                .warnings = Warnings(now)};
  if (judged_ && LeftToCopy(record_, 0)) report.skipped = record_.shape_at;
  if (skipped_ && !TakesKeys()) report.skipped = kAllCommits;
  if (!judged_ || locked_) {
    report.why = "is being checked, since its tables have changed";
  } else if (WaitsForTable()) {
    report.why = unready_;
  } else if (record_.state == MappingRecord::State::kStopped) {
    report.waits = Report::Waits::kRefuse;
    report.why = absl::StrCat("is stopped: ", record_.reason);
  } else if (record_.whole) {
    report.waits = Report::Waits::kPass;
  } else if (record_.state == MappingRecord::State::kLive) {
    report.why = "was truncated, and its items are being removed";
  } else {
    report.why =
        absl::StrCat("is being copied", record_.repair.empty() ? "" : " again: ", record_.repair);
  }
  return report;
}

}  // namespace fastpath::hybrid
