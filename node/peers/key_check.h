// Decides whether a caller's TLS key belongs to the node that the caller claims to be. A private
// part of Transport, on its thread.
//
// The key must be the one in the node's row. Another key replaces it only if the node answers with
// that key at the address in its row, under a certificate for that address. This needs no quorum,
// so a node with an old map also accepts the new key (node/DESIGN.md "TLS").
#pragma once

#include <map>
#include <set>
#include <string>

#include "node/peers/transport.h"

namespace fastpath::node {

class Transport::KeyCheck {
 public:
  explicit KeyCheck(Network* network) : network_(network) {}

  // An empty `key` stands for a plain connection, which the listener allows or refuses. After a
  // refusal the row's address is dialled, so the real node is admitted when it calls again.
  bool Admits(const api::Node& row, const std::string& key);

 private:
  void Probe(const api::Node& row, const std::string& key);

  Network* network_;
  std::set<raft::NodeId> probing_;
  std::map<raft::NodeId, std::string> confirmed_;  // Until the node's next call.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
