// The decider's part of a transaction (partition/txn/DESIGN.md "Committing last").
// Its locks exist before its record, so until the Commit is applied only the job keeps them alive.
#include <algorithm>
#include <utility>

#include "node/transactions/transact_job.h"
#include "partition/catalog/lineage.h"

namespace fastpath::node {

void Transactions::Attempt(Replica& replica, const peer::TransactStep& step, Answerer answer) {
  // The job may be dropped only while the replica does not serve, so no older change may follow.
  Changed(replica.group());
  const command::Transact::Begin& asked = step.transact().begin();
  std::string of_try = step.transact().id();
  storage::PutBig64(of_try, asked.claim());
  if (const auto same = by_try_.find(of_try); same != by_try_.end()) {
    std::vector<Answerer>& askers = jobs_.at(same->second)->askers;
    if (askers.empty()) return AnswerCall(answer, peer::BUSY, "the transaction is being finished");
    return askers.push_back(std::move(answer));
  }
  if (by_try_.size() >= kJobLimit) return AnswerCall(answer, peer::BUSY, kTooManyJobs);
  auto job = std::make_unique<Job>();
  job->of_try = std::move(of_try);
  job->id = TransactIdOf(own_client_, last_job_ + 1);
  job->place = static_cast<storage::Bucket>(step.transact().place());
  job->buckets.assign(step.buckets().begin(), step.buckets().end());
  job->deadline = env_.clock->Monotonic() + step.left_us();
  job->since = step.turn().since();
  command::Transact::Begin& begin = *job->begin.mutable_transact()->mutable_begin();
  *begin.mutable_session() = asked.session();
  begin.set_token(asked.token());
  begin.set_fingerprint(asked.fingerprint());
  begin.set_claim(asked.claim());
  if (asked.writes_size() != step.buckets_size() ||
      !Plan(replica, {asked.writes().begin(), asked.writes().end()}, *job) ||
      job->own.items.empty() || job->parts.empty()) {
    return AnswerCall(answer, peer::BUSY, "the map has no group for an item");
  }
  job->askers.push_back(std::move(answer));
  Job& placed = Add(std::move(job));
  by_try_[placed.of_try] = placed.id;
  if (!NeedsSilentGroup(placed))
    replica.Reserve(placed.begin.transact(), placed.since, placed.deadline);
  Run(placed, placed.coordinator.Start());
}

bool Transactions::NeedsSilentGroup(const Job& job) const {
  const auto silent = [this](const Part& part) { return calls_.Silent(part.group); };
  return job.is_attempt() && std::ranges::any_of(job.parts, silent);
}

void Transactions::EndReservation(const Job& job) {
  if (Replica* replica = shard_->Find(job.group)) replica->EndRead(job.id);
}

// With the client's session, a later attempt would get an earlier one's success for a lock that was
// dropped since. Each group gets its own low water, so a silent group fills no other's table.
void Transactions::SignForAttempt(const Job& job, peer::TransactStep& step) {
  std::set<uint64_t>& unanswered = unanswered_[step.group()];
  unanswered.insert(job.number);
  command::Transact::Prepare& prepare = *step.mutable_transact()->mutable_prepare();
  api::Session& session = *prepare.mutable_session();
  session.set_client(own_client_);
  session.set_sequence(job.number);
  session.set_done_below(*unanswered.begin());
  if (job.planned().claim() != 0) *prepare.mutable_asker() = job.planned().session();
}

// A cancellation passes through the log too: a Prepare may have failed only because an earlier
// attempt has committed.
void Transactions::ProposeCommit(Job& job) {
  // A second Commit only cancels, so the first can have the writes.
  auto writes = std::move(*job.begin.mutable_transact()->mutable_begin()->mutable_writes());
  command::Command command = job.begin;
  command::Transact::Begin& begin = *command.mutable_transact()->mutable_begin();
  *begin.mutable_writes() = std::move(writes);
  *begin.mutable_commit() = job.coordinator.TakeCommit();
  if (begin.commit().items().empty()) begin.clear_writes();
  Propose(job, std::move(command), [this](Job* living, const Proposed& proposed) {
    if (living == nullptr) return;
    if (proposed.code != api::OK && !Serves(living->group)) {
      return Lost(living->id, api::UNKNOWN, "leadership was lost");
    }
    if (proposed.code != api::OK) {
      const Actions actions = living->coordinator.CommitRefused();
      if (actions.front().what == partition::TransactCoordinator::Do::kAnswer) {
        // A repeat would only prepare again, so the client decides whether to retry.
        const bool full = proposed.code == api::OVERLOADED;
        RefuseAskers(*living, full ? peer::REFUSED : peer::NOT_LEADER, proposed.message);
      }
      return Run(*living, actions);
    }
    const Replica& replica = *shard_->Find(living->group);
    *living->committed.mutable_outcome() = *proposed.outcome;
    living->committed.set_stamp(proposed.stamp);
    living->committed.set_command_version(replica.machine()->version());
    living->committed.set_splits(replica.lineage().splits());
    const Actions actions = living->coordinator.Committed(*proposed.outcome);
    if (living->coordinator.committed()) {
      ++env_.metrics->transactions_committed_last;
      living->restore_time = proposed.outcome->restore_time();
      living->committed.mutable_outcome()->clear_known();  // The home need not resolve it again.
    }
    Run(*living, actions);
  });
}

void Transactions::AnswerAskers(Job& job) {
  peer::Answer reply;
  *reply.mutable_transact_step() = std::exchange(job.committed, {});
  auto& stamps =
      *reply.mutable_transact_step()->mutable_outcome()->mutable_transact()->mutable_stamps();
  stamps.MergeFrom(job.coordinator.result().stamps());
  stamps.Add(job.more_stamps.begin(), job.more_stamps.end());
  for (Answerer& asker : std::exchange(job.askers, {})) std::move(asker)(reply);
  DropItems(job);
}

void Transactions::RefuseAskers(Job& job, peer::Status status, const std::string& why) {
  if (job.askers.empty()) return;
  for (Answerer& asker : std::exchange(job.askers, {})) AnswerCall(asker, status, why);
  DropItems(job);
}

}  // namespace fastpath::node
