#include "node/checks/checks.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/shown_id.h"
#include "partition/protocol/build_version.h"

namespace fastpath::node {
namespace {

constexpr Micros kCheckSweep_us = 1'000'000;
constexpr Micros kTellEvery_us = 1'000'000;
constexpr Micros kTellCall_us = 2'000'000;
constexpr Micros kOfferEvery_us = 1'000'000;
// A routine check waits until a leader has settled, and asks as often whether an upgrade has ended.
constexpr Micros kRoutineWait_us = 30'000'000;
constexpr Micros kFirstPause_us = 1'000'000;
constexpr Micros kLongestPause_us = 3'600'000'000;
constexpr Micros kLongestRoutinePause_us = 24 * kLongestPause_us;
constexpr size_t kDemandedAtOnce = 8;  // Besides those for moves, which have their own limit.

bool IsNotable(const peer::Condition& condition) {
  return !condition.damage().empty() || condition.unchecked() || condition.wants_rows();
}

// The member was away while others were found to differ. Its digest may tell which is right.
bool MissedDispute(const Soundness& soundness, raft::ReplicaId id) {
  const peer::Verdict::Member* judged = FindMember(soundness.verdict(), id);
  return judged != nullptr && !judged->has_digest() && !judged->old_program() &&
         soundness.HasDoubts();
}

}  // namespace

void Checks::Tick() {
  const Micros now = env_.clock->Monotonic();
  if (now >= next_sweep_) {
    next_sweep_ = now + kCheckSweep_us;
    std::erase_if(terms_, [this](const auto& kept) { return !shard_->Find(kept.first); });
    for (const auto& [group, replica] : shard_->replicas()) {
      if (Visit(*replica)) awake_.insert(group);
    }
    return;
  }
  std::erase_if(awake_, [this](raft::GroupId group) {
    Replica* replica = shard_->Find(group);
    return replica == nullptr || !Visit(*replica);
  });
}

bool Checks::Visit(Replica& replica) {
  replica.MindRows();
  Term& term = TermOf(replica);
  if (replica.leader()) {
    Lead(replica, term);
  } else if (!replica.stopped()) {
    TellLeader(replica, term);
  }
  Soundness& soundness = replica.soundness();
  soundness.checking = term.busy();
  soundness.checked_bytes = term.collection == nullptr ? 0 : term.collection->read_bytes();
  return term.busy() || (replica.leader() && soundness.FlawOf(replica.id()) != Flaw::kNone);
}

Checks::Term& Checks::TermOf(const Replica& replica) {
  Term& term = terms_[replica.group()];
  const raft::ReplicaId leader = replica.stopped() ? 0 : replica.raft().leader();
  if (term.term != replica.raft().term() || term.leader != leader) {
    term = {.term = replica.raft().term(), .leader = leader, .began = env_.clock->Monotonic()};
  }
  return term;
}

Checks::Term* Checks::Living(raft::GroupId group, raft::Term term) {
  const auto found = terms_.find(group);
  return found != terms_.end() && found->second.term == term ? &found->second : nullptr;
}

// --------------------------------------------------------------------- checks

// Every digest point becomes a check, also one that a client or the last leader has proposed.
void Checks::Lead(Replica& replica, Term& term) {
  const raft::Index point = replica.digests().newest();
  const bool unjudged = point > std::max(term.collected, replica.soundness().verdict().index());
  if (unjudged && (term.collection == nullptr || term.collection->index() == 0)) {
    term.collection = std::make_unique<Collection>(env_, replica, term.collected = point);
  }
  const Demand demand = DemandOf(replica);
  if (term.collection != nullptr) {
    // Damage that the first check has not mended is in no hurry.
    const bool wanted = !demand.reasons.empty() && (demand.of_learner || term.pause == 0);
    term.collection->Advance(wanted ? demand.need : peer::ReadDigest::ROUTINE);
    if (term.collection->done()) Conclude(replica, term);
  } else if (!term.proposing && replica.serving()) {
    BeginIfDue(replica, term, demand);
  }
  TellMembers(replica, term);
  Repair(replica, term);
}

Checks::Demand Checks::DemandOf(const Replica& replica) const {
  const Soundness& soundness = replica.soundness();
  Demand demand;
  size_t working_voters = 0;
  for (const raft::Raft::Progress& each : MembersOf(replica)) {
    const raft::ReplicaId id = each.member.replica;
    working_voters += each.voter && each.active ? 1 : 0;
    const peer::Condition said = soundness.ConditionOf(id).value_or(peer::Condition());
    const bool damaged = !said.damage().empty();
    const bool learns = !each.voter && each.match > 0 && !each.needs_snapshot;
    const bool unproven =
        said.unchecked() || (learns && !soundness.Agrees(id)) || MissedDispute(soundness, id);
    if (!each.active || said.disk_fails() || !(damaged || unproven)) continue;
    absl::StrAppend(&demand.reasons, id, damaged ? "!" : "@", said.installed_at(), " ");
    if (damaged) demand.need = peer::ReadDigest::REPAIR;
    demand.of_learner = demand.of_learner || learns;
  }
  // The damaged rows may go with their table, and an absent voter may return.
  if (demand.need == peer::ReadDigest::REPAIR && replica.machine() != nullptr) {
    absl::StrAppend(&demand.reasons, replica.machine()->tables().size(), "/", working_voters);
  }
  if (demand.of_learner && working_voters < env_.options->replication_factor) {
    demand.need = peer::ReadDigest::REPAIR;
  }
  return demand;
}

void Checks::BeginIfDue(Replica& replica, Term& term, const Demand& demand) {
  const Micros now = env_.clock->Monotonic();
  if (demand.reasons != term.tried) term.pause = term.check_at = 0;
  term.tried = demand.reasons;
  if (now < term.check_at || shard_->snapshots_out().Repairs(replica.group())) return;
  term.routine = demand.reasons.empty();
  if (term.routine) return BeginRoutine(replica, term);
  if (demand.of_learner || CountBusy(/*routine=*/false) < kDemandedAtOnce) Propose(replica, term);
}

// After an upgrade it first asks whether all voters have the new program.
void Checks::BeginRoutine(Replica& replica, Term& term) {
  const peer::Verdict& verdict = replica.soundness().verdict();
  // A repair of log time may have put the last check into the future.
  const auto age = static_cast<Micros>(replica.LogNow() - verdict.checked_at());
  const bool old = verdict.checked_at() != 0 && std::abs(age) >= env_.options->check_every;
  if (!old && verdict.build() == BuildName()) return;
  // After a boot with a wrong date all checks seem old, and their entries would fix that date.
  const Micros wait =
      old ? std::max(env_.options->check_every / 1000, kRoutineWait_us) : kRoutineWait_us;
  if (env_.clock->Monotonic() < term.began + wait || env_.disk_full()) return;
  if (CountBusy(/*routine=*/true) > 0) return;
  if (old) return Propose(replica, term);
  term.collection = std::make_unique<Collection>(env_, replica, /*index=*/0);
}

size_t Checks::CountBusy(bool routine) const {
  return std::ranges::count_if(awake_, [&](raft::GroupId group) {
    const auto term = terms_.find(group);
    return term != terms_.end() && term->second.busy() && term->second.routine == routine;
  });
}

void Checks::Propose(Replica& replica, Term& term) {
  if (replica.held_by_backup()) return;  // Any entry would make its pin fail.
  term.proposing = true;
  command::Command command;
  command.mutable_digest();
  auto proposed = [this, group = replica.group(), number = term.term](const Proposed& result) {
    env_.failing->NoteProposal("check", group, result.code, result.message);
    Term* living = Living(group, number);
    if (living == nullptr) return;
    living->proposing = false;
    living->check_at = env_.clock->Monotonic() + kFirstPause_us;
  };
  replica.Propose(&command, lifetime_.Guard(proposed));
}

void Checks::Conclude(Replica& replica, Term& term) {
  const std::unique_ptr<Collection> collection = std::move(term.collection);
  const std::vector<Finding> findings = collection->Findings(replica);
  const Micros now = env_.clock->Monotonic();
  if (collection->index() == 0) {
    const bool upgraded = std::ranges::all_of(findings, [](const Finding& each) {
      return !each.voter || (each.result && each.result->build() == BuildName());
    });
    term.check_at = now + kRoutineWait_us;
    if (upgraded && replica.serving()) Propose(replica, term);
    return;
  }
  Soundness& soundness = replica.soundness();
  CheckPoint point{collection->index(), replica.LogNow()};
  if (soundness.order.index <= point.index)
    point.source = std::exchange(soundness.order, {}).source;
  const peer::Verdict verdict = Judge(soundness.verdict(), point, findings);
  replica.TakeVerdict(verdict);
  const bool complete = verdict.checked_at() == point.log_time;
  ++env_.metrics->checks;
  spdlog::log(soundness.HasDoubts() ? spdlog::level::err : spdlog::level::debug,
              "group_checked {} index={} complete={} differ={}", ShownField(replica), point.index,
              complete, soundness.HasDoubts());
  term.pause = term.routine ? std::clamp(4 * term.pause, kRoutineWait_us, kLongestRoutinePause_us)
                            : std::clamp(2 * term.pause, kFirstPause_us, kLongestPause_us);
  term.check_at = now + term.pause;
  if (term.routine && complete) term.pause = 0;
  term.tell_at = 0;
}

void Checks::Repair(Replica& replica, Term& term) {
  const Soundness& soundness = replica.soundness();
  const Micros now = env_.clock->Monotonic();
  if (now < term.repair_at || !replica.serving() || soundness.unreadable() ||
      soundness.doubt() != api::ReplicaStatus::NO_DOUBT) {
    return;
  }
  for (const raft::Raft::Progress& each : replica.raft().progress()) {
    const std::optional<peer::Condition> said = soundness.ConditionOf(each.member.replica);
    if (!said || !said->wants_rows()) continue;
    term.repair_at = now + kOfferEvery_us;
    shard_->snapshots_out().Offer(replica.group(), {each.member.replica, each.member.node},
                                  /*repairs=*/true);
  }
}

// -------------------------------------------------------------------- sharing

// The members had the earlier verdicts from the earlier leaders. Doubts are worth repeating.
void Checks::TellMembers(Replica& replica, Term& term) {
  const Soundness& soundness = replica.soundness();
  const Micros now = env_.clock->Monotonic();
  if (now < term.tell_at || (term.collected == 0 && !soundness.HasDoubts())) return;
  term.tell_at = now + kTellEvery_us;
  const std::string news = absl::StrCat(soundness.verdict().index());
  for (const raft::Raft::Progress& each : replica.raft().progress()) {
    if (term.told[each.member.replica] != news) Tell(replica, term, each.member, news);
  }
}

// The leader forgets a condition that is not repeated.
void Checks::TellLeader(Replica& replica, Term& term) {
  if (term.leader == 0) return;
  const Soundness& soundness = replica.soundness();
  const peer::Condition condition = soundness.condition();
  const bool notable = IsNotable(condition) || soundness.doubt() != api::ReplicaStatus::NO_DOUBT;
  const std::string news = notable ? "!" + condition.SerializeAsString() : "";
  const Micros now = env_.clock->Monotonic();
  if (term.told[term.leader] == news && (!notable || now < term.tell_at)) return;
  term.tell_at = now + kTellEvery_us / 2;
  Tell(replica, term, {term.leader, replica.leader_node()}, news);
}

void Checks::Tell(Replica& replica, Term& term, raft::Member to, std::string news) {
  if (!env_.transport->Hears(to.node) || !term.telling.insert(to.replica).second) return;
  peer::Call call;
  peer::ShareCheck& shared = *call.mutable_share_check();
  shared.set_group(replica.group());
  shared.set_from(replica.id());
  shared.set_to(to.replica);
  *shared.mutable_verdict() = replica.soundness().verdict();
  *shared.mutable_condition() = replica.soundness().condition();
  auto answered = [this, to, group = replica.group(), number = term.term,
                   news = std::move(news)](const absl::StatusOr<peer::Answer>& answer) {
    Term* living = Living(group, number);
    Replica* still = shard_->Find(group);
    if (living == nullptr || still == nullptr) return;
    living->telling.erase(to.replica);
    if (!answer.ok() || answer->status() == peer::UNAVAILABLE) return;
    living->told[to.replica] = news;
    if (answer->has_verdict()) still->TakeVerdict(answer->verdict());
    Changed(group);
  };
  env_.transport->Call(to.node, std::move(call), kTellCall_us, lifetime_.Guard(answered));
}

void Checks::Answer(const peer::ShareCheck& shared, Answerer answer) {
  Replica* replica = shard_->Find(shared.group());
  if (replica == nullptr || replica->id() != shared.to()) {
    return AnswerCall(answer, peer::UNAVAILABLE, "no such replica here");
  }
  replica->soundness().Hear(shared.from(), shared.condition());
  replica->TakeVerdict(shared.verdict());
  Changed(shared.group());
  peer::Answer reply;
  *reply.mutable_verdict() = replica->soundness().verdict();
  std::move(answer)(std::move(reply));
}

void Checks::Answer(const peer::ReadDigest& read, Answerer answer) {
  Replica* replica = shard_->Find(read.group());
  if (replica == nullptr || replica->id() != read.replica()) {
    return AnswerCall(answer, peer::UNAVAILABLE, "no such replica here");
  }
  peer::Answer reply;
  *reply.mutable_read_digest() = replica->DigestAt(read.index(), read.need());
  std::move(answer)(std::move(reply));
}

}  // namespace fastpath::node
