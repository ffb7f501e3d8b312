#include "node/transactions/token_claims.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "partition/txn/tokens.h"

namespace fastpath::node {

void TokenClaims::Claim(raft::GroupId group, command::Transact::Claim::Token token, Done done) {
  Queue& queue = queues_[group];
  if (queue.number == 0) queue.number = ++last_queue_;
  queue.waiting.push_back({std::move(token), std::move(done)});
  // A full command gains nothing by waiting for the one before it.
  if (queue.under_way == 0 || std::ssize(queue.waiting) >= partition::kClaimsLimit) Propose(group);
}

void TokenClaims::Propose(raft::GroupId group) {
  Queue& queue = queues_[group];
  const size_t count = std::min(queue.waiting.size(), static_cast<size_t>(partition::kClaimsLimit));
  const auto end = queue.waiting.begin() + static_cast<std::ptrdiff_t>(count);
  std::vector<Waiting> claimed(std::make_move_iterator(queue.waiting.begin()),
                               std::make_move_iterator(end));
  queue.waiting.erase(queue.waiting.begin(), end);
  command::Command command;
  command::Transact::Claim& claim = *command.mutable_transact()->mutable_claim();
  for (Waiting& one : claimed) *claim.add_tokens() = std::move(one.token);
  ++queue.under_way;
  auto answer = lifetime_.Guard([this, group, number = queue.number,
                                 claimed = std::move(claimed)](const Proposed& proposed) mutable {
    Answer(group, number, std::move(claimed), proposed);
  });
  Replica* replica = shard_->Find(group);
  if (replica == nullptr) return answer(Proposed{.code = api::NOT_LEADER});
  replica->Propose(&command, std::move(answer));
}

void TokenClaims::Answer(raft::GroupId group, uint64_t number, std::vector<Waiting> claimed,
                         const Proposed& proposed) {
  const auto queue = queues_.find(group);
  if (queue == queues_.end() || queue->second.number != number) return;
  --queue->second.under_way;
  if (queue->second.under_way == 0 && !queue->second.waiting.empty()) Propose(group);
  std::vector<Verdict> verdicts(claimed.size(), {.code = proposed.code,
                                                 .message = proposed.message,
                                                 .claim = proposed.stamp,
                                                 .known = std::nullopt});
  if (proposed.code == api::OK) {
    for (Verdict& verdict : verdicts) {
      verdict.code = proposed.outcome->code();
      verdict.message = proposed.outcome->message();
    }
    for (const command::KnownToken& known : proposed.outcome->known()) {
      verdicts[known.index()].known = known;
    }
  }
  for (size_t i = 0; i < claimed.size(); ++i) std::move(claimed[i].done)(verdicts[i]);
}

}  // namespace fastpath::node
