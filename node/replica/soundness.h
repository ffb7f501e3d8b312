// A replica's knowledge of whether its own rows and those of the other members are readable and
// right (node/checks/DESIGN.md). The verdict and the own condition are a row of the store.
//
// Threads: the shard's executor. Ownership: its replica's.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/peer.pb.h"

namespace fastpath::node {

using Doubt = api::ReplicaStatus::Doubt;

// How much speaks against a replica's rows, from the least to the most.
enum class Flaw { kNone, kUnreadable, kOutvoted, kStalled };

const peer::Verdict::Member* FindMember(const peer::Verdict& verdict, raft::ReplicaId replica);
Doubt DoubtOf(const peer::Verdict& verdict, raft::ReplicaId replica);
inline bool IsOutvoted(Doubt doubt) { return doubt >= api::ReplicaStatus::MINORITY; }
// Such rows may be the only right ones, so nothing but an operator's order replaces them.
inline bool AwaitsOperator(Doubt doubt) {
  return doubt == api::ReplicaStatus::DISPUTED || doubt == api::ReplicaStatus::MINORITY;
}

// The key of a group's peer.StoredCheck, and the range of all of them. Never-change.
std::string StoredCheckKey(raft::GroupId group);
storage::KeyRange StoredCheckKeys();

class Soundness {
 public:
  Soundness(const Environment& environment, raft::GroupId group, raft::ReplicaId id,
            peer::StoredCheck stored);

  // --- its own rows
  bool unreadable() const { return !own().damage().empty(); }
  Doubt doubt() const { return DoubtOf(verdict(), id_); }
  bool wants_rows() const;
  peer::Condition condition() const;
  bool FoundDamage(const absl::Status& why);  // False: it was unreadable already.
  // The engine knows a bad block among them, although a walk over them may not need it.
  void SetInBadFile(bool bad) { in_bad_file_ = bad; }
  bool in_bad_file() const { return in_bad_file_; }
  void SetStalled(bool stalled) { stalled_ = stalled; }
  bool stalled() const { return stalled_; }
  uint64_t findings() const { return findings_; }  // The calls of FoundDamage so far.
  // A digest has read them all. It began after so many findings.
  void ReadAll(uint64_t findings);
  // Call the first before the install's commit, which then makes this durable too.
  void WillInstall();
  void Installed(raft::Index index);

  // --- the group's
  const peer::Verdict& verdict() const { return stored_.verdict(); }
  bool Take(const peer::Verdict& verdict);  // False: it is not newer.
  bool HasDoubts() const;                   // About any replica.
  void Hear(raft::ReplicaId member, peer::Condition condition);
  // Also for this replica. Nothing: the member has reported nothing lately.
  std::optional<peer::Condition> ConditionOf(raft::ReplicaId member) const;
  Flaw FlawOf(raft::ReplicaId member) const;
  // Whether the verdict has compared the rows that the member has now, and found them equal.
  bool Agrees(raft::ReplicaId member) const;

  void StoreIfChanged();  // Tries again, if the engine was stalled.

  // --- the leader's check under way, for status and for reports
  struct Order {
    raft::Index index = 0;  // It holds for the first verdict from this point on.
    raft::ReplicaId source = 0;
  };
  Order order;
  bool checking = false;
  uint64_t checked_bytes = 0;

 private:
  struct Heard {
    peer::Condition condition;
    Micros at = 0;
  };

  const peer::Condition& own() const { return stored_.condition(); }
  void EndDamage();
  void Store();

  const Environment env_;
  const raft::GroupId group_;
  const raft::ReplicaId id_;
  peer::StoredCheck stored_;
  bool changed_ = false;
  bool stalled_ = false;
  bool in_bad_file_ = false;
  uint64_t findings_ = 0;
  Micros relapse_until_ = 0;   // Damage before this time is a relapse,
  uint64_t failed_reads_ = 0;  // if the engine counts more than these by then.
  std::map<raft::ReplicaId, Heard> heard_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
