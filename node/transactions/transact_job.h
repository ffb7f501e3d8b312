// A transaction that this node coordinates. For the sources of Transactions only.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/transactions/transactions.h"

namespace fastpath::node {

struct Transactions::Job {
  partition::TransactCoordinator coordinator{{}, {}};
  uint64_t number = 0;  // Distinguishes it from a later job of the same transaction.
  raft::GroupId group = 0;
  std::string id;
  std::string holder;  // The id on its locks.
  storage::Bucket place = 0;
  Micros deadline = 0;
  partition::Stamp since = 0;  // With `id`, its rank in the queues for items.
  command::Command begin;
  std::vector<storage::Bucket> buckets;  // By item of the request.
  Part own;                              // Its writes are in `begin`.
  std::vector<Part> parts;               // The other groups.
  partition::Stamp stamp = 0;            // The last step's, in the home group.
  partition::Stamp restore_time = 0;     // From the record of `holder`, once that is COMMITTED.
  std::vector<api::GroupStamp>
      more_stamps;                 // If a part's group has split: of all but its last heir.
  std::vector<ReplyDone> clients;  // None: it was adopted, or has answered.
  // It is decided at this place, by one entry or by an attempt, once its token is claimed here.
  std::optional<storage::Bucket> away;
  std::string token;                    // Set if `away` is or was.
  int revocations = 0;                  // How many other claims on its token it had revoked.
  std::unique_ptr<api::Reply> refusal;  // If set, the answer unless an earlier try has a result.

  // Only for an attempt:
  std::string of_try;                  // The client's session and claim.
  std::vector<Answerer> askers;        // The home's call, and its repeats.
  peer::TransactStepResult committed;  // The Commit's result.

  bool is_attempt() const { return !of_try.empty(); }
  bool in_one_group() const { return parts.size() + (own.items.empty() ? 0 : 1) == 1; }
  const command::Transact::Begin& planned() const { return begin.transact().begin(); }
};

// For clients' jobs, and again for attempts, which those jobs wait for.
inline constexpr size_t kJobLimit = 10'000;
inline constexpr char kTooManyJobs[] = "too many transactions are under way";

inline std::string TransactIdOf(std::string client, uint64_t sequence) {
  storage::PutBig64(client, sequence);
  return client;
}

// The groups' result as a client gets it. Apply doubles all units, and replicas must go on agreeing
// on that. DynamoDB doubles only those of the table, so this takes back the indexes' surcharge.
api::TransactWriteResult ResultForClient(api::TransactWriteResult result);

// Proposes a step in the job's group. `done` gets the job, or null if it has ended.
template <typename Command, typename Done>
void Transactions::Propose(Job& job, Command&& command, Done done) {
  Replica* replica = shard_->Find(job.group);
  if (replica == nullptr) return Lost(job.id, api::UNKNOWN, "the replica is gone");
  auto heard = lifetime_.Guard([this, id = job.id, number = job.number, done = std::move(done)](
                                   const Proposed& proposed) { done(Find(id, number), proposed); });
  // Only a command that may wait is copied.
  if (!replica->NeedsTurn(command.transact())) return replica->Propose(&command, std::move(heard));
  const Micros until = env_.clock->Monotonic() + TurnFor(job).wait_us();
  replica->ProposeInTurn(std::forward<Command>(command), job.since, until, std::move(heard));
}

}  // namespace fastpath::node
