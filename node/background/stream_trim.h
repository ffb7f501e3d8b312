// Trims the streams and journals of the groups that this node leads, by age and by the node's limit
// of bytes. Once a second it looks at the tallies. It finds the place of a cut by binary search
// over a stream's records, and proposes a TrimStream. node/DESIGN.md "Streams" has the rules.
//
// Each cut leaves a range tombstone in the engine, so cuts are large and rare: a stream may get a
// sixteenth older than it has to, and a cut for room frees an eighth more than it has to.
//
// Threads: the shard's executor. The environment and the replicas outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/replica/replica.h"

namespace fastpath::node {

// The greatest size to which the larger of `sizes` must be cut, so that all fit into `limit`.
// UINT64_MAX: they fit as they are.
uint64_t FairShare(std::vector<uint64_t> sizes, uint64_t limit);

class StreamTrim {
 public:
  using Replicas = std::map<raft::GroupId, std::unique_ptr<Replica>>;
  StreamTrim(const Environment& environment, const Replicas* replicas)
      : env_(environment), replicas_(*replicas) {}

  void Tick();

 private:
  using Place = std::pair<raft::GroupId, storage::SpaceId>;
  struct Search;
  // The bytes that one shard may have.
  struct Shares {
    uint64_t stream = 0;
    uint64_t journal = 0;
    uint64_t archived = 0;  // A longer journal loses its spare records.
    bool crowded = false;   // All journals lose them.
  };
  // A journal's readers need no record that is within both bounds.
  struct Spare {
    uint64_t through = 0;
    partition::Stamp before = 0;
    bool operator==(const Spare&) const = default;
  };
  // The result of a stream's last search.
  struct Searched {
    partition::Stamp oldest = 0;  // No record is older.
    Spare gone;
  };

  Shares Measure();  // Also sets the gauges.
  static Spare SpareOf(const Replica& replica, const api::Table& table,
                       const partition::Tally& tally, const Shares& shares);
  void Look(const Replica& replica, const api::Stream& stream, const partition::Tally& tally,
            const Shares& shares);
  void Probe(const Search& search);
  void Cut(const Search& search);

  const Environment env_;
  const Replicas& replicas_;
  const Micros started_ = env_.clock->Monotonic();
  Micros next_look_ = 0;
  std::map<Place, Searched> searched_;
  size_t searches_ = 0;  // Under way.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
