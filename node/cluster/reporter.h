// Reports to the leader of meta, soon after every change and at intervals: this
// node's addresses and load, and the state of the groups that it leads or follows. The answer
// brings the map, the access keys, budgets' grants and the leaders of other groups. Meta's leader
// is found by the local replica of meta, the last answer, the other nodes, or the seeds, in this
// order.
//
// Threads: the shard's executor.
#pragma once

#include <functional>

#include "node/cluster/directory.h"
#include "node/cluster/group_watch.h"
#include "node/cluster/postponements.h"
#include "node/cluster/traffic.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class Budgets;
class KeyStore;

class Reporter {
 public:
  // Adds to each report, and hears each answer, before the directory notes their leaders.
  struct Rider {
    std::function<void(peer::Report&)> fill;
    std::function<void(const peer::ReportResult&)> answered;
  };

  Reporter(const Environment& environment, const Shard* shard, Directory* directory,
           const Traffic* traffic, KeyStore* keys, Budgets* budgets, const api::Node* self,
           Rider rider);

  void Start();
  void Stopping();  // Tells meta to send no more leaders here.
  void Changed();   // Report soon.
  void Tick();
  // Asks meta to postpone all splits for so long, because this node has served such a call.
  void Postpone(const std::string& call, std::string caller, Micros lasts);
  const GroupWatch& watch() const { return watch_; }
  // At least one report was answered.
  bool informed() const { return informed_; }
  // The cluster's last repair of log time, as far as the answers have told.
  const api::TimeShift& shift() const { return shift_; }

 private:
  void Report();
  void Fill(peer::Report& report);
  raft::NodeId NextTarget();
  void Answered(absl::StatusOr<peer::Answer> answer);

  const Environment env_;
  const Shard* shard_;
  Directory* directory_;
  const Traffic* traffic_;
  KeyStore* keys_;
  Budgets* budgets_;
  const api::Node* self_;
  const Rider rider_;
  GroupWatch watch_;
  Postponements postponements_;
  Micros rests_until_ = 0;
  Micros slow_until_ = 0;
  size_t failures_ = 0;  // In a row.
  bool in_flight_ = false;
  bool informed_ = false;
  bool again_ = false;
  Micros next_ = 0;
  Micros next_map_ = 0;       // No map is asked for before.
  Micros led_ = 0;            // Groups in the last report.
  raft::NodeId hint_ = 0;     // From a refusal: the leader of meta,
  std::string hint_address_;  // and its address, maybe unknown here.
  size_t rotation_ = 0;
  size_t next_seed_ = 0;
  api::TimeShift shift_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
