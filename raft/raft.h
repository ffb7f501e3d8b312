// The Raft protocol as a pure state machine: no I/O, clock, thread or lock.
// The owner feeds events in, then drains Take(). Equal options, log and events
// yield equal outputs, so any simulated failure replays from its seed.
//
// Follows Ongaro's dissertation: pre-vote (9.6), check-quorum (6.2), leadership
// transfer (3.10), joint consensus (4.3), ReadIndex and leases (6.4).
//
// Time is an argument: every event carries `now` of the node's CLOCK_BOOTTIME,
// which must not go backwards between calls.
//
// Threads: one owner at a time. Errors: a Status is an outcome the caller
// handles; a broken invariant aborts the process.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/types.h"

namespace fastpath::raft {

struct Options {
  GroupId group = 0;
  ReplicaId id = 0;
  NodeId node = 0;
  uint64_t seed = 0;  // The only randomness: election timeouts.
  Micros heartbeat_interval = 100'000;
  Micros election_timeout_min = 600'000;  // Timeouts are drawn from [min, max).
  Micros election_timeout_max = 1'200'000;
  // This must be below election_timeout_min by the bound on clock drift (10 %). A lease on a slow
  // clock then ends before the followers' promises do on fast ones.
  Micros lease_duration = 540'000;
  // An idle group goes quiet after this time without a read (raft/DESIGN.md
  // "Quiet groups"). 0: never. Otherwise the owner must watch the other nodes and
  // call Wake().
  Micros quiet_after = 0;
  // A quiet leader repeats its Quiet message this often. A quiet follower wakes
  // after two and a half intervals without one.
  Micros quiet_repeat = 10'000'000;
  Micros doubt_timeout = 30'000'000;     // See InitialState::end_in_doubt.
  size_t append_limit_bytes = 1u << 20;  // Limits the entries of one append.
  size_t inflight_limit = 64;            // Limits the unanswered appends per follower.
  size_t inflight_limit_bytes = 8u << 20;
  // Limit for entries not yet applied here. Past it a leader refuses proposals with
  // ResourceExhausted, and a follower ignores appends until it has applied some.
  size_t uncommitted_limit_bytes = 64u << 20;
  // Limits the applied entries that stay in memory for followers that lack them. It is small
  // because a node may have a thousand groups. Older entries are read from the log store.
  size_t memory_limit_bytes = 256u << 10;
  // A follower gathers committed entries until there are this many, then applies
  // them together; Group::ApplyGathered() applies them earlier. 0: no gathering.
  size_t gather_entries = 0;
  size_t gather_bytes = 1u << 20;
  // Limits the reads that wait for a round. Further reads fail at once.
  size_t read_limit = 1u << 16;
  // Every replica keeps this much of its log, needed or not. It is small because a thousand groups
  // may do so, and their log files cannot be reused meanwhile. See CatchupLimits.
  size_t catchup_floor_bytes = 128u << 10;
  // True for a replica that starts for the first time and so never voted: it
  // need not sit out the first maximum election timeout.
  bool fresh = false;
};

// How much of its log a leader keeps for followers that lack it. A follower that lacks more gets a
// snapshot.
struct CatchupLimits {
  // This limit applies to followers that do not answer.
  size_t away_bytes = 0;
  // This limit applies to followers that answer. It must hold all writes from the start of a
  // snapshot until the follower has caught up, or the snapshot must be sent again.
  size_t present_bytes = 0;
};

// The state that a replica finds on disk at its start.
struct InitialState {
  HardState hard_state;
  // The log starts after it. The configuration is as of `snapshot.index`, or of
  // any later applied index: configurations in `entries` supersede it.
  SnapshotMeta snapshot;
  // The entries from snapshot.index + 1 on, without holes. Payloads of `stored` are only in the log
  // store; these end at `applied` or before. `entries` follow them.
  std::vector<StoredRun> stored;
  std::vector<Entry> entries;
  Index applied = 0;  // It lies between snapshot.index and the last entry.
  // These are set if the replica replaces a lost one with the same id. A log that reaches this
  // entry has all that the lost one acknowledged. The replica votes for no shorter log, not even
  // its own.
  Index owed_index = 0;
  Term owed_term = 0;
  // The log's last write was cut, and may have been acknowledged. For Options::doubt_timeout, the
  // replica then votes only for a log that is behind no voter's, also as a candidate. This ends
  // earlier when a leader has sent it all committed entries.
  bool end_in_doubt = false;
};

// A strong read may be served once applied >= index; ids come from Read().
struct ReadGrant {
  uint64_t id = 0;
  Index index = 0;
};

// A follower needs entries that are no longer in memory. The owner reads them from the log store
// and passes them to Fetched(), or passes none if they have been truncated.
struct Fetch {
  ReplicaId to = 0;
  Index from = 0;
  Index through = 0;
  size_t limit_bytes = 0;
};

// A follower needs entries from before the log's start. The owner sends it a snapshot, and calls
// SnapshotBegun() and then SnapshotSent().
struct SnapshotOffer {
  ReplicaId to = 0;
  NodeId node = 0;
};

struct Addressed {
  NodeId node = 0;
  Message message;
};

struct Output {                         // Work owed to the world, in this order:
  std::optional<HardState> hard_state;  // 1. Persist atomically with `entries`,
  std::vector<Entry> entries;           //    which replace any stored suffix.
  std::vector<Addressed> messages_now;  //    May leave before 1: a leader's appends, heartbeats,
                                        //    and answers to heartbeats.
  std::vector<Addressed> messages_after_sync;  // 2. Claims: votes, acknowledgements.
  std::vector<Entry> committed;        // 3. Apply; locally durable; continues the last batch.
  std::vector<ReadGrant> reads;        // 4. Serve once applied >= grant.index.
  std::vector<uint64_t> reads_failed;  //    Not the leader any more: retry elsewhere.
  std::vector<Fetch> fetches;
  std::vector<SnapshotOffer> snapshots;
  bool role_changed = false;           // Role, term or leader differ from the last Take().
  bool configuration_changed = false;  // The configuration in force differs from the last Take().
  // Not 0 if something handed out here or by an earlier output is not durable yet.
  // The owner then syncs everything handed out so far, calls Synced(sync_ticket),
  // and only then sends messages_after_sync. 0: they may be sent now.
  uint64_t sync_ticket = 0;
};

class Raft {
 public:
  // Starts as a follower. Unless options.fresh is set, the replica withholds votes and pre-votes
  // for one maximum election timeout, because a lease that it granted before the restart may be
  // valid.
  Raft(Options options, InitialState initial, Micros now);
  ~Raft();
  Raft(const Raft&) = delete;
  Raft& operator=(const Raft&) = delete;

  // --- events
  void Tick(Micros now);                   // Call it at or after next_deadline().
  Micros next_deadline() const;            // Every event may move this time.
  void Step(Micros now, Message message);  // Foreign or malformed messages are dropped.

  // Appends a command. Returns its index; it is committed as (index, term())
  // or never. FailedPrecondition: not the leader, or leadership is being
  // handed over. ResourceExhausted: too much is uncommitted. InvalidArgument:
  // over kMaxEntryBytes.
  absl::StatusOr<Index> Propose(Micros now, Payload payload);
  // Adds bytes to the command that Propose has appended at `index`. False: Propose would refuse
  // them, or the entry is not the last one, or it is on its way to a disk or a follower.
  bool Extend(Index index, std::string_view bytes);

  // Starts a change to `target`, and returns the index of its first entry. If the voters differ,
  // that entry is a joint configuration, and the leader appends the final one by itself.
  // FailedPrecondition: not the leader, a change or a transfer is under way, or no entry of this
  // term is committed yet. InvalidArgument: `target` is joint, has no voters or too many, names a
  // replica twice, or moves one to another node.
  absl::StatusOr<Index> ChangeConfiguration(Micros now, Configuration target);

  // Asks for a linearizable read point: by lease at once, else by the next round
  // of answers. The answer, with `id`, comes in Output.reads or
  // Output.reads_failed (not the leader, leadership lost, or read_limit waiting
  // already). Ids are the caller's and unique.
  void Read(Micros now, uint64_t id);
  // The commit index at which a strong read may be served now by lease, if the
  // lease is held and an entry of this term is committed. Check lease_valid()
  // again after the state was read.
  std::optional<Index> LeaseRead(Micros now) const;
  bool lease_valid(Micros now) const;

  // Hands leadership to a voter, once that voter has the whole log. The leader refuses proposals
  // meanwhile, and gives up after one maximum election timeout. Its lease ends when it sends
  // TimeoutNow. Ok means only that the transfer has begun.
  absl::Status TransferLeadership(Micros now, ReplicaId target);
  // Starts an election now instead of at its deadline. A lone voter leads at
  // once; others ask by pre-vote. Nothing happens while a leader was heard from
  // within the minimum election timeout or votes are withheld.
  void Campaign(Micros now);
  // Wakes a quiet replica because a member's node stopped answering or restarted.
  // `leader_gone`: it was the leader's node, so an election is due soon, at a
  // random time. Does nothing if the replica is awake.
  void Wake(Micros now, bool leader_gone);
  // Takes over inflight_limit, inflight_limit_bytes, uncommitted_limit_bytes, memory_limit_bytes,
  // read_limit and catchup_floor_bytes. Work beyond a lowered limit goes on.
  void SetLimits(const Options& limits);
  // Restarts the election timer. The owner calls it instead of Tick() while it installs a snapshot.
  void Postpone(Micros now);
  // The owner knows that this entry is committed, since another replica has applied it. Does
  // nothing on a leader, or if the log lacks the entry.
  void LearnCommitted(Index index, Term term);

  // --- completions of work in Output
  void Synced(Micros now, uint64_t sync_ticket);  // All outputs up to this ticket are durable.
  void Applied(Index index);                      // `index` never falls.
  void Fetched(Micros now, const Fetch& fetch, std::vector<Entry> entries);
  // A snapshot as of `index` is being sent. The log after it is kept for the receiver.
  void SnapshotBegun(ReplicaId to, Index index);
  // The transfer has ended. If it failed, the leader tries again after a pause. Otherwise
  // replication resumes when the follower acknowledges the snapshot.
  void SnapshotSent(Micros now, ReplicaId to, Index index, bool ok);

  // A follower's owner asks this before it accepts a snapshot. False means that the snapshot would
  // bring nothing new, or would discard entries that must stay.
  bool WantsSnapshot(const SnapshotMeta& meta) const;
  // The state machine and the log store were durably reset to the snapshot. The next Output
  // acknowledges it. REQUIRES: WantsSnapshot(meta).
  void Restored(Micros now, const SnapshotMeta& meta);
  // Whether the log continues this snapshot, which may then replace the state alone.
  bool Continues(const SnapshotMeta& meta) const;
  // It has. The entries after it are handed out for apply again. REQUIRES: Continues(meta), and the
  // log is durable through the snapshot.
  void Repaired(const SnapshotMeta& meta);

  // The log store was told to forget entries up to `index` (<= applied).
  void Compacted(Index index);
  // Returns the highest index that the log may forget. It is at most `persisted` and applied(), and
  // spares the entries that followers need within `limits`. Below first_index() there is nothing to
  // forget.
  Index CompactableTo(Index persisted, const CatchupLimits& limits) const;

  bool HasOutput() const;
  // Hands out each piece of work once. The owner must start the writes of successive outputs in
  // order.
  Output Take();

  // --- views
  Role role() const;
  Term term() const;
  HardState hard_state() const;  // It may not be durable yet.
  ReplicaId id() const;
  ReplicaId leader() const;    // 0 if unknown.
  NodeId leader_node() const;  // 0 if unknown.
  Index commit() const;
  Index applied() const;
  Index first_index() const;  // The lowest entry that the log still has.
  Index last_index() const;
  std::optional<Term> term_at(Index index) const;
  const Configuration& configuration() const;  // The latest in the log, committed or not.
  Index configuration_index() const;           // The index of its entry.
  bool is_leader() const { return role() == Role::kLeader; }
  bool quiet() const;              // A quiet replica runs no heartbeat or election timer.
  bool committed_in_term() const;  // Whether an entry of this term is committed.
  bool disk_stalled() const;  // A sync has been under way for longer than any election timeout.
  bool in_doubt() const;      // It began with `end_in_doubt`, and no leader has ended that yet.
  // It has voted in doubt for a log that may lack a committed entry. This stays true.
  bool voted_in_doubt() const;
  // Whether the message proves that this replica has lost entries that it acknowledged. It must
  // then get no more events (raft/DESIGN.md "A replica that has forgotten").
  bool ProvesLoss(const Message& message) const;
  struct Progress {  // The leader's view of one member.
    Member member;
    bool voter = false;
    bool active = false;  // It answered within an election timeout, not counting quiet time.
    bool needs_snapshot = false;
    Index match = 0;
    Index next = 0;
  };
  std::vector<Progress> progress() const;  // It is empty unless this replica leads.

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fastpath::raft
