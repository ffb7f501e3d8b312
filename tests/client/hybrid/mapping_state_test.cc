// A mapping's states, over all short sequences of events. The model plays Mappings, the backfill
// and both stores, and knows which commits the items lack.
#include "client/hybrid/daemon/mapping_state.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "tests/client/hybrid/sequences.h"
#include "tests/support/effort.h"

namespace fastpath::hybrid {
namespace {

const Mapping& MappingWithDrafts() {
  static const Mapping mapping = ParsePairConfig(R"(
      postgres = { url = "" }
      [[mapping]]
      name = "notes"
      from = "notes"
      key = { id = "{id}" }
      write_behind = { draft = "draft" }
      protect = true
      fresh = true)",
                                                 "f")
                                     .value()
                                     .mappings.front();
  return mapping;
}

// The table has left the publication and come back so many times.
ProofPtr ProofAfter(int migrations) {
  static std::map<int, ProofPtr> proofs;
  if (const auto known = proofs.find(migrations); known != proofs.end()) return known->second;
  const Relation notes{
      7,
      "public",
      "notes",
      'd',
      {{"id", 20, -1, true}, {"draft", 25}, {"row_id", 2950}, {"draft_version", 20}}};
  Proof proof{.rules = Bind(MappingWithDrafts(), notes, TypeTable()).value(), .uses = {TableUse()}};
  proof.source.rows.relation = notes;
  Family& family = proof.catalogue.families.emplace_back();
  family.members.emplace_back().id = notes.id;
  family.entry.id = std::to_string(migrations);
  return proofs[migrations] = std::make_shared<const Proof>(std::move(proof));
}

class MappingModel {
 public:
  // The world changes:     m  a migration hides rows       b  the table breaks, or is mended
  //                        k  it is locked, or unlocked    n  Fastpath's table is a new one
  //                        u  that is slow, or quick       f  the next save fails
  //                        o  an operator asks for a copy  p  a commit that the stream brings later
  //                        s  the search for a new column's values begins, or ends
  // The stream brings:     r  a new row                    x  one whose key it loses
  //                        t  a TRUNCATE                   d  too much, and drops its backlog
  //                        w  a row with a value in that column
  // The daemon:            l  looks                        c  crashes and starts again
  //                        j  begins a job                 e  ends it
  static constexpr std::string_view kEvents = "mbknufopsrxtdwlcje";

  explicit MappingModel(std::string_view start) {
    Restart();
    for (const char event : start) EXPECT_TRUE(On(event)) << event;
  }

  bool On(char event) {
    if (!Apply(event)) return false;
    CheckReport();
    MappingModel(*this).CheckThatItHeals();
    return true;
  }

 private:
  using Step = MappingState::Step;
  using Waits = MappingState::Report::Waits;

  bool Apply(char event) {
    switch (event) {
      case 'm':
        return ++migrations_, unseen_ = ++log_, true;
      case 'n':
        return ++space_, unseen_ = ++log_, true;
      case 'b':
        return broken_ = !broken_, true;
      case 'k':
        return locked_ = !locked_, true;
      case 'u':
        return slow_ = !slow_, true;
      case 's':
        return searching_ = !searching_, state_.Reconsider(), Look(), true;
      case 'w':
        return StreamWithheldValue();
      case 'f':
        return !std::exchange(fails_, true);
      case 'o':
        return AskForCopy();
      case 'p':
        return pending_ == 0 && (pending_ = ++log_, true);
      case 'l':
        return Look(), true;
      case 'c':
        return Restart(), true;
      case 'j':
        return BeginJob();
      case 'e':
        return EndJob();
      default:
        return Stream(event);
    }
  }

  MappingState::Stream Facts() const {
    return {.generation = 1,
            .looked_at = looked_at_,
            .looked_us = static_cast<int64_t>(log_),
            .is_empty = [](const Family::Member&) { return false; },
            .has_items = [](const Mapping&) { return true; }};
  }

  // As Records, as far as the checks need it.
  bool Save(Step::Kind kind, MappingRecord& record) {
    using enum Step::Kind;
    if (std::exchange(fails_, false)) return false;
    const bool replaces = kind == kBegin || kind == kStop;
    if (kind == kWantSweep) {
      saved_.sweep = std::max(saved_.sweep, record.sweep);
      saved_.whole = false;
    } else if (replaces) {
      record.run = std::to_string(++log_);
      record.state =
          kind == kStop ? MappingRecord::State::kStopped : MappingRecord::State::kFilling;
      if (kind == kStop) record.whole = false;
      if (kind == kBegin) record.begun = 0;
      saved_ = record;
    } else if (record.run != saved_.run || (kind == kFinish && record.sweep != saved_.sweep)) {
      return false;
    } else {
      saved_ = record;
    }
    if (kind == kFinish) {
      saved_.state = MappingRecord::State::kLive;
      saved_.whole = true;
      saved_.sweep.reset();
      saved_.repair.clear();
    }
    return true;
  }

  bool Take(Step step) {
    if (step.kind != Step::Kind::kNone && !Save(step.kind, step.record)) return false;
    state_.Took(std::move(step));
    return true;
  }

  void Restart() {
    state_ = MappingState(MappingWithDrafts());
    job_.reset();
    Look();
  }

  void Look() {
    now_ += std::chrono::minutes(1);
    looked_at_ = ++log_;
    lacks_ = std::max(lacks_, unseen_);
    missed_key_ = std::max(missed_key_, unseen_);
    api::Table table;
    table.set_space(space_);
    table.mutable_write_behind()->set_row_ids(true);
    table.set_fresh_pair(state_.mapping().FreshPair());
    if (!saved_.run.empty()) state_.OnRecord(saved_);
    state_.OnListed(&table);
    const auto problem = broken_ ? std::optional(Hazard{cause::kKey, "no key"}) : std::nullopt;
    state_.OnFinding(locked_ ? nullptr : ProofAfter(migrations_), problem, false, now_);
    if (state_.NeedsJudging()) {
      const bool prepares = state_.BeginPreparing(true) && state_.fits();
      if (prepares && searching_) state_.OnOpenSearch({"later"}, "searching", now_);
      if (prepares && slow_) state_.OnUnready("slow", now_);
      state_.EndPreparing(&table);
      Take(state_.Judge(Facts(), nullptr));
    }
  }

  bool AskForCopy() {
    if (saved_.state != MappingRecord::State::kLive || fails_) return false;
    MappingRecord record = saved_;
    record.sweep = std::max(record.sweep, {Position{1}});
    return Save(Step::Kind::kBegin, record);
  }

  // A stream that cannot save a step ends, and has not acknowledged the commit.
  bool Stream(char event) {
    if (!state_.judged() || (event == 'x' && !state_.TakesKeys())) return false;
    const Lsn at = pending_ != 0 ? std::exchange(pending_, 0) : ++log_;
    const bool skips = !state_.Follows(at);
    Step step;
    if (event == 't') step = state_.OnTruncate(Facts(), {1, at, 2});
    if (event == 'x') step = state_.OnMissedRows(Facts(), "lost", at);
    if (event == 'd' && !state_.SkipsRows(at)) step = state_.CopyAgain(Facts(), "late", at);
    const bool misses_key = event == 'x' || (event == 'r' && skips && !state_.TakesKeys());
    if (!Take(std::move(step))) return Restart(), true;
    if (event == 't') truncated_ = at;
    if (event == 'd' || skips) lacks_ = std::max(lacks_, at);
    if (misses_key) missed_key_ = std::max(missed_key_, at);
    if (!skips && (event == 't' || event == 'd')) stale_number_ = last_number_;
    return true;
  }

  bool StreamWithheldValue() {
    if (!state_.judged() || !state_.fits() || state_.withheld().empty()) return false;
    now_ += std::chrono::minutes(1);
    if (!Take(state_.OnWithheldValue(Facts(), now_).value_or(Step()))) return Restart(), true;
    EXPECT_FALSE(state_.Follows(log_ + 1));
    return Stream('r');
  }

  bool BeginJob() {
    const bool awaits_stream = pending_ != 0 && pending_ < state_.record().shape_at;
    if (!state_.HasJob(now_) || awaits_stream) return false;
    EXPECT_FALSE(job_);
    state_.Claim();
    MappingRecord& job = job_.emplace(state_.record());
    if (state_.Copied() || job.begun != 0) return true;
    job.begun = ++log_;
    job.sweep = std::max(job.sweep, {Position{1, job.begun}});
    Look();
    const bool confirmed = state_.judged() && state_.fits() && !state_.IsBeingChanged();
    std::optional<Step> step = state_.OnProgress(job);
    if (!confirmed || !step || !Take(*std::move(step))) Drop(MappingState::JobEnd::kAborted);
    return true;
  }

  bool EndJob() {
    if (!job_) return false;
    std::optional<Step> step = state_.OnFinish(*job_);
    if (!step || !Take(*std::move(step))) return Drop(MappingState::JobEnd::kFailed), true;
    if (missed_key_ > copied_ && missed_key_ < job_->begun) {
      EXPECT_FALSE(job_->drafts.adopts) << "a new row keeps the drafts of a deleted one";
    }
    copied_ = std::max(copied_, job_->begun);
    swept_ = std::max(swept_, job_->sweep.value_or(Position()).commit);
    return Drop(MappingState::JobEnd::kNormal), true;
  }

  void Drop(MappingState::JobEnd end) {
    state_.EndJob(job_.value_or(MappingRecord()), end, now_);
    job_.reset();
  }

  Waits CheckReport() {
    const MappingState::Report report = state_.MakeReport(now_, ++last_number_);
    if (report.waits == Waits::kPass) {
      EXPECT_GT(copied_, lacks_) << "waits pass, but the items lack a commit";
      EXPECT_GE(swept_, truncated_) << "waits pass, but truncated rows have items";
    }
    if (report.open_copy != 0) {
      EXPECT_GT(report.open_copy, stale_number_) << "filled keys still count as right";
      EXPECT_TRUE(state_.Follows(log_ + 1)) << "the stream does not keep filled keys current";
    }
    if (report.skipped == MappingState::kAllCommits) {
      EXPECT_NE(report.waits, Waits::kPass);
    }
    return report.waits;
  }

  // Once nothing goes wrong any more, one job is enough.
  void CheckThatItHeals() {
    broken_ = locked_ = slow_ = searching_ = fails_ = false;
    EndJob();
    Look();
    if (pending_ != 0) Stream('r');
    if (BeginJob()) EndJob();
    EXPECT_EQ(CheckReport(), Waits::kPass);
    EXPECT_TRUE(state_.IsLive());
  }

  MappingState state_{MappingWithDrafts()};
  MappingRecord saved_;
  std::optional<MappingRecord> job_;
  MappingState::Time now_;
  int migrations_ = 0;
  uint32_t space_ = 1;
  bool broken_ = false;
  bool locked_ = false;
  bool slow_ = false;
  bool searching_ = false;
  bool fails_ = false;
  Lsn log_ = 0;
  Lsn looked_at_ = 0;
  Lsn pending_ = 0;
  uint64_t last_number_ = 0;

  // The truth, as the positions of the latest such events.
  Lsn unseen_ = 0;  // Only a look can notice it.
  Lsn lacks_ = 0;
  Lsn missed_key_ = 0;
  Lsn truncated_ = 0;
  Lsn copied_ = 0;
  Lsn swept_ = 0;
  uint64_t stale_number_ = 0;  // Keys that were filled under this number may be wrong.
};

void TryFromEachStage(std::string_view events, size_t length) {
  // New, live, in a repair, stopped and suspended.
  for (const char* const start : {"", "je", "jedj", "jebl", "jeuml"}) {
    SCOPED_TRACE(start);
    TryAllSequences(MappingModel(start), events, effort::Amount(length, length + 1));
  }
}

TEST(MappingState, AnyThreeEvents) { TryFromEachStage(MappingModel::kEvents, 3); }
TEST(MappingState, LooksAtChangingTables) { TryFromEachStage("mbukl", 4); }
TEST(MappingState, FailedSavesAndCrashes) { TryFromEachStage("fcmutle", 4); }
TEST(MappingState, JobsBesideTheStream) { TryFromEachStage("ptxdje", 5); }

}  // namespace
}  // namespace fastpath::hybrid
