// Removes expired items from the groups that this node leads, by replicated
// Purge commands. Items are invisible from their expiry on; this only frees
// their space, so it may be late but never early: the command's stamp decides
// at apply.
//
// Items that expire soon are kept by name, within a memory limit (expiry_names.h); the names come
// from writes applied here and from reads of the TTL index. For all other items each group has a
// schedule of the next expiry per bucket (expiry_schedule.h), and only due buckets are read, in
// short pages. A group with nothing to expire costs nothing: one timer is set to the earliest
// expiry of all. A group has one small command under way for each sixteenth of the keys. The
// node's background budget keeps purging out of the users' way.
//
// After a table is dropped, the leader reads the whole index once for its rows, in turns with due
// items. If leadership changes meanwhile, the remaining rows are removed when they expire.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/background/background.h"
#include "node/background/expiry_names.h"
#include "node/background/expiry_schedule.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "partition/command.pb.h"
#include "partition/protocol/key_share.h"

namespace fastpath::node {

class Replica;
struct Proposed;

class Purge {
 public:
  using Find = std::function<Replica*(raft::GroupId)>;  // Null: no longer here.

  Purge(const Environment& environment, Find find);
  ~Purge();

  // The group's role, readiness or tables may have changed.
  void Changed(raft::GroupId group);
  // A write applied here changed an item's expiry. 0: it has none, or there is no item.
  void Moved(raft::GroupId group, std::string_view data_key, uint64_t from_s, uint64_t to_s);

 private:
  struct Job;  // Of one group led here.

  Job* Living(raft::GroupId group, uint64_t id);
  void Wake(Micros at);
  void Pass();
  void Rearm();
  void Spend(int64_t cost);
  bool MaySpend();
  size_t ItemsAtOnce(KeyShare share) const;

  void Begin(Job& job);  // If anything is due.
  void PostLook(Job& job, std::string from);
  void Look(Job& job, std::string from);
  void Looked(Job& job, const storage::ScanResult& page);
  void TakeDue(Job& job, const storage::ScanResult& page);
  void TakeOrphans(Job& job, const storage::ScanResult& page);
  void TakeNamed(Job& job);
  void Doom(Job& job, uint64_t expiry_s, std::string data_key);
  void GoOn(Job& job);
  void Propose(Job& job);
  void Answered(Job& job, const Proposed& proposed);
  void Retry(Job& job, Micros pause);

  const Environment env_;
  const Find find_;
  ExpiryNames::Budget names_;
  std::map<raft::GroupId, std::unique_ptr<Job>> jobs_;
  uint64_t last_job_ = 0;
  raft::GroupId next_group_ = 0;  // The next pass starts here.
  int64_t budget_ = 0;            // Left of this pass; negative: owed by the next.
  int64_t earned_ = 0;            // Items that may be purged beyond the node's budget.
  Micros wake_at_ = 0;            // 0: no timer.
  TimerId timer_{};
  Lifetime lifetime_;
};

}  // namespace fastpath::node
