// Receives snapshots: chunks go into the engine's installer as they come, in
// order, and are answered when taken; the last one is answered when the state
// is in place. At most `snapshots_in` at once: others are told BUSY.
//
// Threads: the shard's executor.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/replica/replica.h"
#include "storage/engine.h"

namespace fastpath::node {

class SnapshotReceiver {
 public:
  // Finds or makes the replica. Null: it was destroyed, or the group has
  // another replica id here.
  using Admit = std::function<Replica*(raft::GroupId, raft::ReplicaId)>;
  // Whether another group than the given one has rows in these buckets, or rows there are being
  // deleted.
  using Occupied = std::function<bool(raft::GroupId, const storage::BucketRange&)>;
  SnapshotReceiver(const Environment& environment, Admit admit, Occupied occupied);

  void Begin(const peer::SnapshotBegin& begin, Answerer answer);
  void Chunk(const peer::SnapshotChunk& chunk, Answerer answer);
  void Tick();                     // Drops transfers whose senders are silent.
  void Drop(raft::GroupId group);  // Its replica is being destroyed.
  // Whether a snapshot of the group from before this index is arriving.
  bool ReceivesOlder(raft::GroupId group, raft::Index index) const;

 private:
  struct Part {
    std::vector<storage::KeyValue> rows;
    bool last = false;
    Answerer answer;
  };
  struct Incoming {
    raft::GroupId group = 0;
    raft::ReplicaId to = 0;
    raft::SnapshotMeta meta;
    bool repairs = false;
    Footprint rows;
    std::unique_ptr<storage::Installer> installer;
    uint64_t next_sequence = 1;
    std::deque<Part> parts;
    bool adding = false;
    bool installing = false;
    Micros heard = 0;
  };

  // Whether a full disk should take the snapshot.
  bool FreesSpace(const peer::SnapshotBegin& begin, const Footprint& rows) const;
  void Advance(uint64_t id);
  void Install(uint64_t id, Answerer answer);

  const Environment env_;
  Admit admit_;
  Occupied occupied_;
  std::map<uint64_t, Incoming> incoming_;
  // Counted from a random number, drawn at each start. Senders may not know yet that an earlier
  // process ended, and a chunk names its transfer by this number only.
  uint64_t last_transfer_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
