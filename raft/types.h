// The vocabulary of the consensus layer: ids, entries, configurations and
// messages. Plain values; copy and move freely, from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace fastpath::raft {

using NodeId = uint32_t;   // A server process with one identity; issued by meta, from 1.
using GroupId = uint32_t;  // A Raft group; 0 is meta.
// One replica of one group; 0 means none. Meta issues each id once, so that a message to a removed
// replica never reaches its successor.
using ReplicaId = uint64_t;
using Term = uint64_t;
using Index = uint64_t;
using Micros = int64_t;  // Monotonic (CLOCK_BOOTTIME) microseconds of one node.

inline constexpr GroupId kMetaGroup = 0;

// Limit for one log entry's payload.
inline constexpr size_t kMaxEntryBytes = 8u << 20;

// A payload is immutable. Its proposer serialises it once, and the log, the transport and the state
// machine share it. It is never null inside an Entry that is in memory.
using Payload = std::shared_ptr<const std::string>;

// Never-change values: they are written to disk and to the wire.
enum class EntryKind : uint8_t {
  kNoop = 0,           // Empty. A leader appends it to get an entry of its own committed.
  kCommand = 1,        // Opaque to raft; goes to the state machine.
  kConfiguration = 2,  // An encoded Configuration (raft/codec.h).
};

// Index and term identify an entry in the whole group, because a term has one leader, and a leader
// writes each index once (3.5).
struct Entry {
  Term term = 0;
  Index index = 0;
  EntryKind kind = EntryKind::kCommand;
  Payload payload;
};

// Consecutive entries of one term whose payloads only the log store has.
struct StoredRun {
  Index last = 0;  // The run begins after the run before it, or after the log's start.
  Term term = 0;
  size_t bytes = 0;  // An estimate. Runs end at kStoredRunBytes, so sizes within the log are known.
};
inline constexpr size_t kStoredRunBytes = 64u << 10;

// The durable state besides the entries (3.8). The term and the vote keep a restarted replica from
// voting twice in a term. `commit` is a hint: it may be below the known commit index, never above.
struct HardState {
  Term term = 0;
  ReplicaId vote = 0;
  Index commit = 0;
  bool operator==(const HardState&) const = default;
};

struct Member {
  ReplicaId replica = 0;
  NodeId node = 0;
  auto operator<=>(const Member&) const = default;
};

// The members of a group. A configuration is joint while `outgoing` is not empty: then every
// decision needs a majority of `voters` and one of `outgoing` (4.3). Learners get the log but never
// count, so a new replica can catch up before the group depends on it (4.2.1).
//
// Each list is sorted by replica, and no replica is in both `voters` and `learners`.
struct Configuration {
  std::vector<Member> voters;
  std::vector<Member> outgoing;
  std::vector<Member> learners;
  bool joint() const { return !outgoing.empty(); }
  bool operator==(const Configuration&) const = default;
};

// The point a log starts after: everything up to it is in the state machine.
struct SnapshotMeta {
  Index index = 0;
  Term term = 0;
  Configuration configuration;
  bool operator==(const SnapshotMeta&) const = default;
};

// Never-change values: they are written to the wire.
enum class MessageType : uint8_t {
  kPreVote = 1,  // Asks whether the receiver would vote for the sender (9.6).
  kPreVoteReply = 2,
  kVote = 3,  // The dissertation calls it RequestVote.
  kVoteReply = 4,
  kAppend = 5,  // The dissertation calls it AppendEntries.
  kAppendReply = 6,
  kHeartbeat = 7,  // Carries a round and a commit index, and checks no log position.
  kHeartbeatReply = 8,
  kTimeoutNow = 9,  // Tells the target of a transfer to start an election (3.10).
  kQuiet = 10,      // Tells a follower to stop its election timer. It has no answer.
  // The snapshot's data travels by the owner's own stream (node/); when it is
  // installed the follower answers with kAppendReply at the snapshot's index.
};

// All types share one struct. The meaning of `index` and `log_term` depends on the type:
//
//   type                              index                         log_term
//   Append                            the entry before `entries`    the term at `index`
//   AppendReply, accepted             the logs agree through here   unused
//   AppendReply, rejected             `index` of that Append        the term at `hint`
//   PreVote, Vote, TimeoutNow, Quiet  the sender's last entry       the term at `index`
struct Message {
  MessageType type = MessageType::kHeartbeat;
  GroupId group = 0;
  ReplicaId from = 0;
  ReplicaId to = 0;
  Term term = 0;  // The sender's term. A pre-vote and its grant carry the proposed term.
  Index index = 0;
  Term log_term = 0;
  Index commit = 0;    // The leader's commit index. A heartbeat limits it to the receiver's match.
  Index hint = 0;      // In a rejection, the highest index at which the logs may agree.
  uint64_t round = 0;  // Answers echo the leader's round, which confirms reads and leases.
  bool reject = false;
  bool force = false;    // The leader asked for this election, so promises to it do not bind.
  NodeId from_node = 0;  // Lets a receiver answer a sender that is not in its configuration.
  std::vector<Entry> entries;
};

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

}  // namespace fastpath::raft
