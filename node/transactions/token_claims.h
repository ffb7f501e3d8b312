// Claims the tokens of transactions in their home groups, if this node leads them
// (partition/txn/tokens.h). Each group has one command under way. Claims that come meanwhile
// share the next one, so under load a claim is a small part of an entry. A full command goes at
// once.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class TokenClaims {
 public:
  struct Verdict {
    api::Code code = api::OK;  // Not OK: nothing was claimed.
    std::string message;
    partition::Stamp claim = 0;                // The claim, granted unless
    std::optional<command::KnownToken> known;  // the token is known already.
  };
  using Done = absl::AnyInvocable<void(const Verdict&)>;

  explicit TokenClaims(Shard* shard) : shard_(shard) {}

  // `done` runs once, maybe inline, unless Leave() comes first.
  void Claim(raft::GroupId group, command::Transact::Claim::Token token, Done done);
  // Leadership was lost: drops the claims under way.
  void Leave(raft::GroupId group) { queues_.erase(group); }

 private:
  struct Waiting {
    command::Transact::Claim::Token token;
    Done done;
  };
  struct Queue {
    uint64_t number = 0;  // Distinguishes it from a later one.
    std::vector<Waiting> waiting;
    size_t under_way = 0;  // Commands.
  };

  void Propose(raft::GroupId group);
  void Answer(raft::GroupId group, uint64_t number, std::vector<Waiting> claimed,
              const Proposed& proposed);

  Shard* shard_;
  std::map<raft::GroupId, Queue> queues_;
  uint64_t last_queue_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
