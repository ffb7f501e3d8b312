// A replica whose rows are unreadable or in doubt: it keeps voting, leaves the service to better
// ones, and takes a snapshot that repairs it (node/checks/DESIGN.md).
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/replica.h"
#include "node/replica/shown_id.h"
#include "partition/catalog/catalog.h"

namespace fastpath::node {
namespace {

constexpr Micros kApplyAgain_us = 1'000'000;
constexpr Micros kRepairSilence_us = 20'000'000;  // The receiver gives up a transfer then.
constexpr Micros kConditionsKnown_us = 300'000;   // After an election.

}  // namespace

void Replica::FoundDamaged(const absl::Status& why) {
  if (!absl::IsDataLoss(why) || stopped() || replacing_ || !soundness_.FoundDamage(why)) return;
  spdlog::error("replica_unreadable {} replica={} reason=\"{}\"", ShownField(*this), id_,
                soundness_.condition().damage());
  hooks_.rows_changed();
}

// The caller tries again, unless the error has shown that it lasts and no other replica exists.
void Replica::ReadFailed(const absl::Status& why, ReplyDone& done) {
  if (!absl::IsDataLoss(why)) {
    const api::Code code = absl::IsResourceExhausted(why) ? api::OVERLOADED
                           : absl::IsUnavailable(why)     ? api::NOT_READY
                                                          : api::INTERNAL;
    return Refuse(code, std::string(why.message()), done);
  }
  const bool lasts = soundness_.unreadable() && raft().configuration().voters.size() == 1;
  FoundDamaged(why);
  Refuse(lasts ? api::INTERNAL : api::NOT_READY,
         absl::StrCat("node ", env_.identity->node, " cannot read rows of ", ShownName(*this), ": ",
                      soundness_.condition().damage()),
         done);
}

// ---------------------------------------------------------------------- apply

// An entry of an earlier term may have been applied and acknowledged before a crash.
bool Replica::MaySkip(const raft::Entry& entry) const {
  const raft::Configuration& members = raft().configuration();
  return leader() && entry.term == raft().term() && entry.index > raft().configuration_index() &&
         members.voters.size() == 1 && members.learners.empty() && !members.joint();
}

void Replica::ApplyStalled(const raft::Entry& entry, const absl::Status& why) {
  FoundDamaged(why);
  const raft::Index index = entry.index;
  if (MaySkip(entry)) {
    DropOverwritten(index - 1);
    while (!proposals_.empty() && proposals_.front().index == index) {
      ProposedDone done = std::move(proposals_.front().done);
      proposals_.pop_front();
      std::move(done)({.code = api::UNKNOWN, .message = WhyShunned()});
    }
    return machine_->Resume(/*skip=*/true);
  }
  stalled_at_ = index;
  apply_again_at_ = env_.clock->Monotonic() + kApplyAgain_us;
  soundness_.SetStalled(true);
  UpdateShunned();
  hooks_.rows_changed();
  group_.SetStalled(true);
}

void Replica::ApplyAgain(Micros now) {
  if (machine_ == nullptr || !soundness_.stalled()) return;
  if (machine_->applied().index >= stalled_at_) return soundness_.SetStalled(false);
  if (apply_again_at_ == 0 || now < apply_again_at_) return;
  if (installing_ || awaits_repair_until_ != 0) return;
  apply_again_at_ = 0;
  group_.SetStalled(false);
  machine_->Resume(/*skip=*/false);
}

// -------------------------------------------------------------------- service

void Replica::MindRows() {
  if (stopped()) return digests_.Release("the replica has stopped");
  const Micros now = env_.clock->Monotonic();
  soundness_.StoreIfChanged();
  digests_.Tick();
  const bool in_vain = now >= awaits_repair_until_ || leader() || !soundness_.wants_rows();
  if (awaits_repair_until_ != 0 && !installing_ && in_vain) EndWaitForRepair();
  ApplyAgain(now);
  UpdateShunned();
  // The pause is for a transfer that has failed. The group may also have come back at once.
  if (!leader() || (now < next_hand_over_ && led_since_ + kHandOverPause_us < next_hand_over_))
    return;
  const Flaw flaw = soundness_.FlawOf(id_);
  if (flaw == Flaw::kNone || (flaw != Flaw::kOutvoted && now < led_since_ + kConditionsKnown_us))
    return;
  if (StepAside(Heir::kBetter)) next_hand_over_ = now + kHandOverPause_us;
}

void Replica::TakeVerdict(const peer::Verdict& verdict) {
  const Doubt before = soundness_.doubt();
  if (stopped() || !soundness_.Take(verdict)) return;
  if (const Doubt doubt = soundness_.doubt(); doubt != before) {
    spdlog::log(doubt == api::ReplicaStatus::NO_DOUBT ? spdlog::level::info : spdlog::level::err,
                "replica_judged {} replica={} index={} doubt={}", ShownField(*this), id_,
                verdict.index(), api::ReplicaStatus::Doubt_Name(doubt));
  }
  UpdateShunned();
  hooks_.rows_changed();
}

// It has waited long enough to hear of any better voter.
bool Replica::LeadsAsLastResort() const {
  const Micros patience = 2 * env_.options->raft.election_timeout_max;
  if (!leader() || env_.clock->Monotonic() < led_since_ + patience) return false;
  return std::ranges::none_of(raft().progress(), [this](const raft::Raft::Progress& each) {
    return each.voter && each.active && soundness_.FlawOf(each.member.replica) < Flaw::kOutvoted;
  });
}

// A leader stops serving as if it were new, so its background work ends too.
void Replica::UpdateShunned() {
  const bool shunned = soundness_.stalled() || awaits_repair_until_ != 0 ||
                       (IsOutvoted(soundness_.doubt()) && !LeadsAsLastResort());
  if (std::exchange(shunned_, shunned) == shunned) return;
  if (!shunned) return ServeIfCaughtUp();
  serving_ = false;
  if (leader()) ready_index_ = raft().last_index();
  queue_.Close();
  reads_.LostLeadership();
  reads_.Stopped();
  stream_waits_.WakeAll();
  hooks_.changed();
}

std::string Replica::WhyShunned() const {
  return absl::StrCat("the replica of ", ShownName(*this), " on node ", env_.identity->node,
                      soundness_.unreadable()
                          ? " cannot read a row: " + soundness_.condition().damage()
                          : " differs from the others");
}

bool Replica::MayGiveUp(raft::NodeId node) const {
  return std::ranges::none_of(raft().configuration().voters, [&](const raft::Member& voter) {
    return voter.node == node && AwaitsOperator(DoubtOf(soundness_.verdict(), voter.replica));
  });
}

// -------------------------------------------------------------------- repairs

const char* Replica::WhyNoSnapshot(const raft::SnapshotMeta& meta, bool repairs) {
  if (stopped()) return "the replica has stopped";
  if (env_.faults->failing()) return "the node's disk keeps failing";
  if (AwaitsOperator(soundness_.doubt())) return "the replica's rows may be the right ones";
  if (!repairs) return raft().WantsSnapshot(meta) ? nullptr : "nothing new";
  if (leader() || !soundness_.wants_rows()) return "the replica needs no repair";
  awaits_repair_until_ = env_.clock->Monotonic() + kRepairSilence_us;
  group_.HoldApply(true);
  UpdateShunned();
  const raft::Index applied = machine_ == nullptr ? group_.applied() : machine_->applied().index;
  return applied > meta.index ? "the replica is ahead of it, and waits for the next one" : nullptr;
}

void Replica::EndWaitForRepair() {
  awaits_repair_until_ = 0;
  group_.HoldApply(false);
}

void Replica::RowsReplaced(raft::Index index) {
  if (soundness_.unreadable() || soundness_.wants_rows()) {
    spdlog::info("replica_repaired {} replica={} index={}", ShownField(*this), id_, index);
    ++env_.metrics->replicas_repaired;
    DropPins();
  }
  unloaded_.reset();
  apply_again_at_ = 0;
  digests_.Clear();
  if (index > partition::kBirthIndex) soundness_.Installed(index);
}

}  // namespace fastpath::node
