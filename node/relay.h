// Passes the barriers of fresh reads to the pair's daemon, and its answers back
// (client/hybrid/DESIGN.md "Fresh reads"). The leader of one group is a table's relay.
//
// A barrier ends only with an answer that names its number or a higher one, and the daemon learns a
// number only after the barrier has arrived. So the relay needs no Raft, and a former leader does
// no harm. A poll removes nothing, so a daemon that freezes takes no barrier from its successor.
// An answer that holds only for some keys names each of its barriers, and ends no other.
// A barrier with `needs_rows` passes only by such an answer.
//
// Threads: the shard's executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "node/cluster/redirects.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/shard/shard.h"

namespace fastpath::node {

// Returns the first table for which a fresh read must be refused: it has not passed the table's
// barrier, or demands a setting that the table lacks. Null: there is none.
const api::Table* FindTableNotPassed(const Replica& replica, const api::Request& request);
// Likewise for a write with `fresh_conditions`.
const api::Table* FindTableOfStaleCondition(const Replica& replica, const api::Request& request);
void RefuseNotPassed(Replica& replica, const api::Table& table, ReplyDone done);

class Relay {
 public:
  static constexpr size_t kBarriersLimit = 20'000;     // For all tables together.
  static constexpr size_t kPollsLimit = 8;             // For each table. One more ends the oldest.
  static constexpr size_t kKeysLimitBytes = 2u << 20;  // For each table, so a poll can take all.

  Relay(const Environment& environment, const Shard* shard, const Redirects* redirects)
      : env_(environment), shard_(shard), redirects_(redirects) {}

  // `sees_all`: the sender may learn of any item that it has unwritten changes.
  void Barrier(Replica& replica, const api::BarrierRequest& request, bool sees_all, ReplyDone done);
  // A poll waits for at most `wait`.
  void Serve(Replica& replica, const api::RelayRequest& request, Micros wait, ReplyDone done);

 private:
  struct Waiter {
    uint64_t number = 0;  // 0 for a poll.
    Micros until = 0;
    ReplyDone done;
  };
  struct Keyed {
    Waiter waiter;
    api::BarrierRequest request;
  };
  struct Table {
    raft::GroupId group = 0;
    uint32_t space = 0;
    std::deque<Waiter> barriers;      // By number.
    std::map<uint64_t, Keyed> keyed;  // The barriers with keys or reads, by number.
    size_t keyed_bytes = 0;
    std::vector<Waiter> polls;
    Micros heard = 0;  // From a daemon. At first it is the time at which the entry was made.
    Micros used = 0;
  };

  // Returns the table, if the replica is its relay. Otherwise it answers.
  const api::Table* Admit(Replica& replica, const std::string& name, ReplyDone& done) const;
  Table& EntryOf(const Replica& replica, const api::Table& table);
  bool IsAbandoned(const Table& entry) const;
  void Poll(Table& entry, const api::RelayRequest& request, Micros wait, ReplyDone done);
  // Tells each poll of the barriers after the number `seen`.
  void EndPolls(std::vector<Waiter> polls, const Table& entry, uint64_t seen) const;
  void Answer(const api::Table& table, Table& entry, const api::RelayRequest& request);
  // Ends the barriers with reads that `only` names, each with its own part of `open`.
  void PassReads(Table& entry, const api::RelayRequest& request, const api::Reply& reply);
  std::vector<ReplyDone> TakeBarriers(Table& entry, uint64_t up_to);
  void TakeKeyed(Table& entry, uint64_t first, uint64_t last, std::vector<ReplyDone>& taken);
  void EndBarriers(std::vector<ReplyDone> barriers, const api::Reply& reply) const;
  void TickSoon();
  void Tick();
  void Expire(const std::string& name, Table& entry);
  void Dismiss(Table& entry);

  const Environment env_;
  const Shard* const shard_;
  const Redirects* const redirects_;
  std::map<std::string, Table> tables_;  // Only tables that exist get an entry.
  uint64_t epoch_ = 0;                   // Drawn at the first use.
  uint64_t last_number_ = 0;
  size_t waiting_ = 0;  // Barriers.
  bool ticking_ = false;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
