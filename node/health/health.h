// Decides whether this node can serve, and whether it should lead (DESIGN.md). A node that is slow
// or partly cut off hands its leaders to others.
//
// Threads: the shard's executor. The parts outlive it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "client/internal/pause_watch.h"
#include "node/cluster/directory.h"
#include "node/cluster/link_watch.h"
#include "node/environment/environment.h"
#include "node/health/headroom.h"
#include "node/health/limping.h"
#include "node/health/pings.h"
#include "node/health/vitals.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class Health {
 public:
  struct Parts {
    Shard* shard = nullptr;
    const Directory* directory = nullptr;
    const LinkWatch* links = nullptr;
    std::function<bool()> serving;
    std::function<Micros()> processor_time;  // See Vitals.
  };
  Health(const Environment& environment, Parts parts);

  void Tick();  // At each quick tick.
  peer::Answer Take(raft::NodeId from, const peer::Ping& ping) { return pings_.Take(from, ping); }
  // For how long each node's client port has not answered this node's gateway.
  void Probed(std::map<uint32_t, Micros> silent_us) { silent_us_ = std::move(silent_us); }
  void AwaitGateway();  // The node's gateway starts, and must show that it serves.

  // Why the node does not reach some group that has a leader, or has not shown since its start that
  // it can serve. Empty: it reaches all.
  std::string Problem() const;
  // Why a balancer should prefer the other nodes. Empty: it should not.
  std::string WhyUnready() const;
  bool avoided() const { return avoided_; }  // Reads that have a choice belong elsewhere.
  bool MissesClientPort(raft::NodeId node) const;
  // A request that may write is refused if this node, or the gateway of its call, was paused.
  bool JustWoke(Micros now) { return pauses_.MayBeAbandoned(now, now); }
  void Describe(api::StatusResult& status) const;

  const Pings& pings() const { return pings_; }
  const Limping& limping() const { return limping_; }
  const Headroom& headroom() const { return headroom_; }

 private:
  struct Reach {
    uint32_t missed = 0;  // Groups.
    bool some_data = false;
    std::string problem;
  };

  Reach Survey() const;
  std::string WhyYields(const Reach& reach) const;
  std::string WhyUnproven() const;
  bool FollowsNoGroup() const;
  std::string WhyMissed(raft::NodeId leader) const;
  Micros SilenceOf(raft::NodeId node) const;
  void Fill(raft::NodeId to, peer::Ping& ping) const;
  void JudgeSecond();
  bool PartlyCutOff() const;
  bool Barred() const;
  Transport::Burden OwnBurden() const;
  void Shed();
  bool ActsAsSlow() const;
  std::string FateOfLeaders() const;
  std::string Warning() const;

  const Environment env_;
  const Parts parts_;
  Pings pings_;
  Vitals vitals_;
  Limping limping_;
  Headroom headroom_;
  client::internal::PauseWatch pauses_;
  std::map<uint32_t, Micros> silent_us_;  // Empty: the node has no gateway.
  Micros delay_us_ = 0;                   // These two are as in peer.Ping.
  std::optional<uint32_t> missed_groups_;
  bool avoided_ = false;
  bool proven_ = false;
  bool awaits_gateway_ = false;  // Then a port counts as missed until it has answered.
  size_t kept_groups_ = 0;       // It leads them although it sheds or is slow.
  int64_t rounds_ = 0;
  Micros next_round_ = 0;
  Micros next_second_ = 0;
};

}  // namespace fastpath::node
