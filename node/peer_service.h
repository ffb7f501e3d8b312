// Passes each call of another node to the part that serves it, as the router does for clients.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include "node/cluster/directory.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class Budgets;
class Checks;
class Deliveries;
class IndexRouter;
class KeyAdmin;
class MetaDriver;
class MetaOrders;
class Rebuilder;
class Health;
class RegionMembers;
class RegionWatch;
class SettingsWatch;
class Standing;
class Strays;
class TransactGets;
class Transactions;

class PeerService {
 public:
  struct Parts {
    const Standing* standing = nullptr;
    KeyAdmin* key_admin = nullptr;
    MetaDriver* meta = nullptr;
    MetaOrders* orders = nullptr;
    Strays* strays = nullptr;
    Rebuilder* rebuilder = nullptr;
    Transactions* transactions = nullptr;
    TransactGets* transact_gets = nullptr;
    Deliveries* deliveries = nullptr;
    IndexRouter* indexes = nullptr;
    RegionMembers* regions = nullptr;
    Budgets* budgets = nullptr;
    RegionWatch* region_watch = nullptr;
    SettingsWatch* settings = nullptr;
    Health* health = nullptr;
    Checks* checks = nullptr;
  };
  PeerService(Shard* shard, const Directory* directory, Parts parts)
      : shard_(shard), directory_(directory), parts_(parts) {}

  // `from` is 0 for a node outside the cluster. `call` is read during the call only.
  void Serve(raft::NodeId from, const peer::Call& call, Answerer answer);

 private:
  // Makes a refusal name the group's leader.
  Answerer WithLeader(raft::GroupId group, Answerer answer);
  // Turns an OK into OUTDATED, unless the group has this id at that moment.
  Answerer UnderId(uint32_t id, Answerer answer);
  // Adds the budgets' grants, and the news of the region and of settings, to the answer of a
  // report, if meta's leader has taken it.
  Answerer WithGrants(raft::NodeId from, const peer::Report& report, Answerer answer);

  Shard* const shard_;
  const Directory* const directory_;
  const Parts parts_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
