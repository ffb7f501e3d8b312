// Exchanges pings with other nodes, times them, and keeps each node's last one (DESIGN.md).
//
// Threads: the shard's executor. Bounds: one entry for each node of the map.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <vector>

#include "node/cluster/directory.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/peer.pb.h"

namespace fastpath::node {

class Pings {
 public:
  static constexpr Micros kPeriod_us = 200'000;

  struct Peer {
    peer::Ping said;
    Micros said_at = 0;       // 0: never.
    Micros abandoned_us = 0;  // As in peer.Ping, for the process that sent `said`.
    Micros answered_at = 0;
    // The rounds in a row in which the link worked both ways, or did not. They count only for a
    // node that votes in a group with this one.
    int linked_rounds = 0;
    int missed_rounds = 0;
    LatencyHistogram trips;
    std::array<Micros, 2> longest_us{};  // In this second, and in the one before.
    std::array<Micros, 2> shortest_us{INT64_MAX, INT64_MAX};  // Likewise for half days.

    Micros Shortest_us() const;  // 0: not known.
    bool Linked() const;         // For some seconds.
    bool Missed() const;         // Likewise.
  };

  // `fill` adds the node's state to each ping.
  Pings(const Environment& environment, const Directory* directory,
        std::function<void(raft::NodeId, peer::Ping&)> fill)
      : env_(environment), directory_(directory), fill_(std::move(fill)) {}

  // Call it once a period. The keys of `voters` vote in a group with this node. With `to_all`, the
  // other nodes get a ping each second.
  void Round(const std::map<raft::NodeId, bool>& voters, bool to_all);
  peer::Answer Take(raft::NodeId from, const peer::Ping& ping);

  const std::map<raft::NodeId, Peer>& peers() const { return peers_; }
  bool Fresh(const Peer& peer) const;  // Its last ping still tells its state.
  // Whether the call's gateway has fallen silent for long after the call arrived there.
  bool MayBeAbandoned(const api::Caller& caller, Micros now) const;

 private:
  void Send(raft::NodeId to, const Peer& peer, const std::vector<raft::NodeId>& linked);
  void Answered(raft::NodeId from, Micros sent_at);

  const Environment env_;
  const Directory* const directory_;
  const std::function<void(raft::NodeId, peer::Ping&)> fill_;
  std::map<raft::NodeId, Peer> peers_;
  uint64_t rounds_ = 0;
  Micros abandoned_us_ = 0;  // For this node's gateway, as others have told.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
