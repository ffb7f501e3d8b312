// Follows the replication stream: gives every changed row of a mapped table to the projector, and
// acknowledges transactions of which Fastpath has all rows. client/hybrid/DESIGN.md "Acknowledging"
// has the rules.
//
// Threads: one runs it. Ownership: all arguments outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/daemon/overflow.h"
#include "client/hybrid/daemon/progress.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/stream.h"
#include "client/hybrid/projector/birth_notes.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/history.h"
#include "client/hybrid/projector/join_reader.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/relevance.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/projector/stream_keys.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct FollowerOptions {
  PostgresOptions postgres;
  std::string slot;
  std::string publication;
  Start start;
  std::string owner;            // Records::TakePair's.
  std::stop_token stop;         // A stop request ends Run soon.
  WaitRoom* waiting = nullptr;  // Learns how much of the stream is in Fastpath.
  bool serves_barriers = false;
  std::shared_ptr<StreamKeys> open_keys;  // The JoinReader has the same.
  BirthNotes* births = nullptr;
};

class Follower {
 public:
  Follower(FollowerOptions options, Mappings& mappings, Projector& projector, JoinReader& joins,
           Records& records, Counters& counters);

  // Runs until `stop`; then ok. Everything received is in Fastpath by then, if it answers in time.
  //   Unavailable  the connection broke, or Fastpath takes no writes: run it again
  //   Aborted      another daemon owns the pair
  //   others       the stream cannot go on; SqlState tells more
  absl::Status Run();
  // After Run: the stream came from another history of PostgreSQL than the pair has followed.
  bool set_back() const { return set_back_; }

 private:
  using Clock = std::chrono::steady_clock;
  // Shared with the callbacks of writes, which may outlive the stream.
  struct Acknowledged {
    std::mutex mutex;
    Progress progress;
    Lsn saved = 0;
    std::optional<Witness> saved_witness;
    Ahead saved_ahead;
    bool saving = false;
    bool lost = false;  // Another daemon owns the pair.
    Clock::time_point saved_at{};
    WaitRoom* waiting = nullptr;  // Null: the stream has ended.
    bool proved = false;          // The stream's history.

    // Call one of them after each change of `progress`.
    void TellWaiting() const;
    void TellWaiting(const std::string& mapping) const;
  };
  // The changes of a transaction that has to appear as a whole.
  struct Together {
    std::vector<Change> changes;
    size_t bytes = 0;
    bool too_many = false;
  };

  struct Deletion {
    BindingPtr binding;
    Change change;
  };

  struct Described {
    Relation relation;
    Mappings::Bindings bindings;
  };

  absl::Status Follow(Stream& stream);
  absl::Status OnHistory(bool same);
  // The mappings that take the open transaction's rows of a relation.
  absl::StatusOr<const Mappings::Bindings*> BindingsOf(uint32_t relation);
  // None of them withholds a value of the row.
  absl::StatusOr<const Mappings::Bindings*> BindingsFor(const RowChange& change);
  absl::Status On(const Arrival& arrival);
  absl::Status Take(const Message& message);
  absl::Status TakeBegin(const Begin& begin);
  absl::Status TakeCommit(const Commit& commit);
  absl::Status TakeRelation(const Relation& relation);
  absl::Status TakeRow(const RowChange& change);
  absl::Status TakeTruncate(const Truncate& truncate);
  absl::Status NoteBirth(const client::Projection& row);
  absl::Status Project(const BindingPtr& binding, const RowChange& change);
  void PrepareDrafts(const BindingPtr& binding, const RowChange& from, bool inserted,
                     Change& change) const;
  absl::Status ForwardKey(const Mappings::KeyTaker& taker, const RowChange& change);
  absl::Status ReadItems(const BindingPtr& binding, const RowChange& change);
  // Sends the mapping's entry of `deletions_`, if it has one.
  absl::Status SendDeletion(const std::string& mapping, bool moved);
  absl::Status Send(const Mapping& mapping, std::vector<Change> changes);
  absl::Status Submit(std::vector<Change> changes);
  absl::Status SetAside(const BindingPtr& binding, const RowChange& change, const std::string& row,
                        std::string reason);
  absl::Status Forget(const BindingPtr& binding, std::vector<std::string> names);
  absl::Status Gather(Change change);
  absl::Status SubmitGathered();

  // follower_backlogs.cc
  absl::Status WaitForRoom(const std::string& mapping);
  absl::Status TendBacklogs();
  Clock::duration Standing(const Progress::Late& late);
  absl::Status CopyInstead(const std::string& mapping, const std::string& why);
  void DropBacklog(const std::string& mapping);
  void ShowLags(const std::vector<Progress::Late>& late, Lsn received);

  void HoldBackForAbsent();
  absl::Status OnKeepalive(const Keepalive& keepalive);
  // Saves the position, acknowledges it, and checks that Fastpath still takes writes. Cheap; call
  // it often.
  absl::Status Tick(bool reply_now = false);
  // Begins to save the position and the witness if they have changed. False: they are saved.
  bool Save(bool now);
  bool SlotIsDue();
  absl::Status Finish();
  void SaveLast();
  // Adds a change that takes `bytes` of memory to the mapping's backlog.
  // The time from `since_us` to the write counts as a delay of the pair. 0: it is not timed.
  Projector::Done AddToBacklog(const std::string& mapping, size_t bytes, int64_t since_us = 0);
  // The same, and opens the change's key. Without one, all fresh reads of the table wait for it.
  Projector::Done Sent(const std::string& mapping, size_t bytes, int64_t since_us = 0,
                       const client::Key* key = nullptr);

  const FollowerOptions options_;
  Mappings& mappings_;
  Projector& projector_;
  JoinReader& joins_;
  Records& records_;
  Counters& counters_;

  // The state of one stream:
  Stream* stream_ = nullptr;
  std::shared_ptr<Acknowledged> acknowledged_;
  History history_;
  bool set_back_ = false;
  Clock::time_point begun_{};
  absl::flat_hash_map<uint32_t, Described> relations_;
  Relevance relevance_;
  std::optional<uint32_t> just_described_;  // By the message before this one.
  ServerClock server_clock_;
  Begin begin_;
  uint64_t ticket_ = 0;
  int64_t untimed_since_us_ = 0;  // The transaction's commit time, until its first row is sent.
  Position position_;             // Of the latest row change.
  Together together_;
  // By mapping. A row moves to another partition as a DELETE and an INSERT. So with drafts, such a
  // table's DELETE waits for its next change, or for the commit.
  absl::flat_hash_map<std::string, Deletion> deletions_;
  Lsn told_ = 0;  // The last position that was acknowledged.
  Clock::time_point told_at_{};
  uint64_t ended_ = 0;  // The last Projector::ended(), and when it changed.
  Clock::time_point ended_at_{};
  bool lacks_room_ = false;  // The stream waits at a full backlog.
  absl::flat_hash_map<std::string, Overflow> overflows_;
  Clock::time_point tended_{};
  Ahead ahead_;
};

}  // namespace fastpath::hybrid
