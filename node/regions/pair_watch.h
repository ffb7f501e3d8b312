// Lets meta's leader judge the region's pair with PostgreSQL, for one term (DESIGN.md "Health"). It
// reads the item that the active daemon writes twice a second (client/hybrid/projector/bulletin.h).
//
// Threads: the shard's executor. `calls` outlives it.
#pragma once

#include <cstdint>
#include <optional>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/peer.pb.h"

namespace fastpath::node {

class GroupCalls;

class PairWatch {
 public:
  PairWatch(const Environment& environment, GroupCalls* calls);

  void Tick(const api::Map& map);
  peer::RegionNews::Pair state() const;
  peer::RegionNews::Daemon daemon() const;

 private:
  void Take(const api::GetResult& bulletin);

  const Environment env_;
  GroupCalls* const calls_;
  const Micros begun_;
  Micros next_read_ = 0;
  std::optional<Micros> read_at_;
  uint64_t version_ = 0;  // The bulletin had it then.
  std::optional<Micros> sound_at_;
  std::optional<Micros> following_at_;
  std::optional<Micros> written_at_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
