// Changes the access keys and brings them to all nodes, on the node that leads meta. A change is
// answered when every node that reports has it on disk, or after a few seconds. The answer names
// the nodes that have not confirmed it.
//
// Threads: the shard's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class KeyAdmin {
 public:
  KeyAdmin(const Environment& environment, Shard* shard, Random* secrets);

  // The caller has confirmed that this node leads meta.
  void Manage(api::KeysRequest request, api::AuditEntry audit, ReplyDone done);
  // Adds a node's own entry to the audit log.
  void Record(api::AuditEntry audit, Answerer answer);
  // For a Join or Report: adds the keyring to the answer, if the call is accepted.
  Answerer WithKeyring(const peer::Call& call, Answerer answer);
  void Tick();
  // They name keys, so they are only for callers that may view the cluster.
  void AddWarnings(api::StatusResult& status) const;

 private:
  struct Heard {
    peer::AccessNews news;
    Micros at = 0;
  };
  struct Waiter {
    std::string id;        // Of the changed key.
    uint64_t version = 0;  // Of the keyring that all nodes must have.
    Micros since = 0;
    ReplyDone done;
  };

  Replica* Meta() const;  // Null unless it leads and serves.
  std::string WhyNot(const Replica& meta, const api::KeysRequest& request, bool signed_in) const;
  void MakeNodeKey(Replica& meta);
  bool Answer(const Replica& meta, Waiter& waiter);  // False: it goes on waiting.
  // Without keys.
  api::KeysResult StateOfNodes(const Replica& meta, uint64_t version) const;

  const Environment env_;
  Shard* shard_;
  Random* secrets_;
  std::map<raft::NodeId, Heard> heard_;  // While this node leads.
  Micros leads_since_ = 0;
  std::vector<Waiter> waiters_;
  bool making_node_key_ = false;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
