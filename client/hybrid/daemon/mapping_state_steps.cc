// The transitions of MappingState that change its record.
#include <algorithm>
#include <set>
#include <utility>

#include "client/hybrid/daemon/mapping_state.h"
#include "client/hybrid/daemon/truncation.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

// Counted from the beginning of the search, so that a large table seldom delays the stream.
constexpr std::chrono::seconds kStreamAwaitsSearch{3};
constexpr size_t kRetiredLimit = 100;  // The latest ones are kept.

// A column that was there when the rules were written is left out on purpose.
Names LateSecrets(const MappingRecord& before, const Fingerprint& now, const Proof& proof) {
  const auto then = before.fingerprint.facts.find("rules");
  const bool same_rules =
      then != before.fingerprint.facts.end() && then->second == now.facts.at("rules");
  Names late;
  if (!same_rules || proof.rules->mapping().query) return late;
  for (const std::string& name : proof.rules->left_secrets()) {
    if (Has(before.secrets, name) || Has(before.led, name) ||
        WasRead(before.fingerprint, proof, name))
      late.push_back(name);
  }
  return late;
}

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

void MappingState::Took(Step step) {
  if (step.kind != Step::Kind::kNone) record_ = std::move(step.record);
  if (step.kind == Step::Kind::kBegin) {
    skipped_ = false;
    pause_ = {};
    due_ = {};
  } else if (step.kind == Step::Kind::kStop) {
    skipped_ = true;
  } else if (step.kind == Step::Kind::kFinish) {
    record_.state = MappingRecord::State::kLive;
    record_.whole = true;
    record_.sweep.reset();
    record_.last.clear();
    record_.repair.clear();
    sweeps_alone_ = false;
    spare_time_ = {};
  }
  if (step.suspends) suspended_ = skipped_ = true;
  judged_ |= step.judges;
}

// ----------------------------------------------------------------------- a look

MappingState::Step MappingState::Judge(const Stream& stream, const MappingRecord* former) {
  const std::optional<Hazard>& why = problem();
  Step step = why ? Stop(stream, *why) : Decide(stream, former);
  step.judges = true;
  return step;
}

MappingState::Step MappingState::Decide(const Stream& stream, const MappingRecord* former) {
  MappingRecord record = Proved(stream, ready() && std::exchange(unfenced_, false));
  if (former != nullptr) {  // Its sweep removes the attributes that only the former name had.
    for (const std::string& name : NamesWithout(former->led, record.led))
      record.led.push_back(name);
  }
  const bool first = record_.fingerprint.shape.empty();
  if (const std::string why = first ? "" : WhyCopy(stream, record.fingerprint);
      first || !why.empty()) {
    return ready() ? Copy(stream, std::move(record), why) : Suspend(stream, why);
  }
  if (record.state == MappingRecord::State::kLive && !record.sweep)
    record.prefixes = PrefixesOf(*mapping_);
  if (record.prefixes == record_.prefixes && record.led == record_.led &&
      record.fingerprint == record_.fingerprint && record.tolerated == record_.tolerated &&
      record.space == record_.space && record.secrets == record_.secrets) {
    return {};
  }
  return {Step::Kind::kSaveFingerprint, std::move(record)};
}

// The record that says that the items are made by the proof.
MappingRecord MappingState::Proved(const Stream& stream, bool unfenced) const {
  MappingRecord record = record_;
  record.fingerprint = FingerprintOf(*proof_, stream.timeline);
  record.tolerated.clear();
  for (const Hazard& hazard : proof_->hazards) record.tolerated.push_back(hazard.doubt);
  std::set<std::string> led(proof_->rules->owned().begin(), proof_->rules->owned().end());
  led.insert(record.led.begin(), record.led.end());
  // `load` may have written attributes that the mapping now leaves out.
  if (const auto& loaded = clearance_.consent; loaded && !loaded->given)
    led.insert(loaded->led.begin(), loaded->led.end());
  record.led = NamesWithout(Names(led.begin(), led.end()), withheld_);
  record.space = space_;
  if (clearance_.consent && clearance_.consent->given) record.overwrote = space_;
  record.secrets = LateSecrets(record_, record.fingerprint, *proof_);
  // A table that was restored with its fences may have items from before a change of the key.
  if (record.prefixes != PrefixesOf(*mapping_) || (space_ != record_.space && !unfenced))
    record.prefixes.clear();
  return record;
}

std::string MappingState::WhyCopy(const Stream& stream, const Fingerprint& now) const {
  if (skipped_ && record_.state == MappingRecord::State::kFilling && !record_.repair.empty())
    return record_.repair;
  if (skipped_ || record_.state == MappingRecord::State::kStopped) return "it was stopped";
  if (clearance_.consent) return "it may now overwrite values that programs wrote";
  if (record_.generation != stream.generation)
    return "the pair has lost its place in PostgreSQL's log";
  // A crash or a failover has lost the end of the log after the copy was decided.
  if (record_.shape_at > (record_.begun != 0 ? record_.begun : stream.looked_at))
    return "its copy would lack commits that the stream skips";
  if (record_.space != 0 && record_.space != space_) return "its table in Fastpath is another one";
  if (mapping_->has_drafts() && record_.drafts.names.empty()) return "its drafts get row ids";
  if (!record_.last.empty() && !SameOrder(record_.fingerprint, now))
    return "the key of its table has changed during a copy";
  return WhyDistrusted(record_.fingerprint, *proof_, stream.timeline, stream.is_empty);
}

MappingState::Step MappingState::Stop(const Stream& stream, const Hazard& problem) {
  MappingRecord record = record_;
  if (bound() && !record.fingerprint.facts.empty()) {
    for (const Family& table : proof_->catalogue.families)
      NoteSecretColumns(*proof_->rules, table, record.fingerprint);
  }
  const bool known = record_.state == MappingRecord::State::kStopped &&
                     record_.reason == problem.Text() && record.fingerprint == record_.fingerprint;
  if (known && skipped_) return {};
  record.generation = stream.generation;
  record.cause = problem.cause;
  record.reason = problem.Text();
  return {Step::Kind::kStop, std::move(record)};
}

MappingState::Step MappingState::Copy(const Stream& stream, MappingRecord record,
                                      const std::string& why, Lsn at) const {
  // Items of a pair that was forgotten may be there.
  const bool old = !why.empty() || stream.has_items(*mapping_);
  // The first snapshot's position replaces it.
  if (old) record.sweep = std::max(record.sweep, {Position{stream.generation}});
  record.drafts = DraftsOfCopy(stream, old);
  if (!record_.drafts.names.empty() && record.drafts.names.empty())
    record.led.insert(record.led.end(), {model::kRowAttribute, model::kSavedAttribute});
  record.generation = stream.generation;
  record.shape_at = std::max(stream.looked_at, at + 1);
  record.expected = proof_->source.rows.rows;
  record.whole = false;
  record.repair = AsUtf8(why);
  return {Step::Kind::kBegin, std::move(record)};
}

// The stream may skip changes while the saved record needs a copy that has no snapshot yet.
MappingState::Step MappingState::Suspend(const Stream& stream, const std::string& why) const {
  Step step;
  if (!skipped_ && !why.empty() && record_.state != MappingRecord::State::kStopped)
    step = Copy(stream, record_, why);
  step.suspends = true;
  return step;
}

MappingState::Step MappingState::AlsoLead(const Names& attributes) const {
  const Names more = NamesWithout(attributes, record_.led);
  if (more.empty()) return {};
  Step step{Step::Kind::kSaveFingerprint, record_};
  step.record.led.insert(step.record.led.end(), more.begin(), more.end());
  return step;
}

// -------------------------------------------------------------------- the stream

MappingState::Step MappingState::CopyAgain(const Stream& stream, const std::string& why,
                                           Lsn at) const {
  return Copy(stream, record_, why, at);
}

// Waits are held also if the sweep cannot be saved, so the record changes at once.
MappingState::Step MappingState::OnTruncate(const Stream& stream, const Position& position) {
  if (record_.drafts.adopts)
    return OnMissedRows(stream, "its table was truncated", position.commit);
  const TruncateStep step =
      StepAtTruncate(record_, fits(), mapping_->query.has_value(), position.commit);
  if (step == TruncateStep::kNone) return {};
  if (step == TruncateStep::kCopy)
    return CopyAgain(stream, "a table of its query was truncated", position.commit);
  record_ = WithSweep(record_, position);
  truncated_ = position;
  open_copy_ = 0;
  return {Step::Kind::kWantSweep, record_};
}

std::optional<MappingState::Step> MappingState::OnWithheldValue(const Stream& stream, Time now) {
  if (withheld_.empty() || !fits()) return Step();
  due_ = {};
  if (now < unready_since_ + kStreamAwaitsSearch) return std::nullopt;
  return Suspend(stream, "a new column got values while its table was searched");
}

// ------------------------------------------------------------------ the backfill

std::optional<MappingState::Step> MappingState::OnProgress(const MappingRecord& job) const {
  if (!IsCurrent(job)) return std::nullopt;
  MappingRecord record = record_;
  record.begun = job.begun;
  record.rows = job.rows;
  record.expected = job.expected;
  record.last = job.last;
  record.sweep = std::max(job.sweep, record_.sweep);  // The table was truncated meanwhile.
  return Step{Step::Kind::kSaveStep, std::move(record)};
}

std::optional<MappingState::Step> MappingState::OnFinish(const MappingRecord& job) const {
  if (!IsCurrent(job) || !fits() || !withheld_.empty()) return std::nullopt;
  MappingRecord done = record_;
  done.sweep = job.sweep;
  done.prefixes = PrefixesOf(*mapping_);
  done.drafts = {.names = record_.drafts.names, .had_any = record_.drafts.had_any};
  done.led = proof_->rules->owned();  // All rows were written by today's rules.
  done.retired = RetiredAfter(record_, done.led);
  return Step{Step::Kind::kFinish, std::move(done)};
}

}  // namespace fastpath::hybrid
