// Sends a group's state to replicas that lack log entries which the leader no
// longer has. It reads a pinned view in chunks and has a window of them
// unanswered, and all copies for one node share another (send_window.h).
// At most `snapshots_out` are sent at once; others wait in line.
// Copies for groups that lack no replica share `balance.bytes_per_second`, and wait for the node's
// background budget. Repairs do neither.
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
#include "node/shard/send_window.h"
#include "storage/snapshot.h"

namespace fastpath::node {

class SnapshotSender {
 public:
  using FindReplica = std::function<Replica*(raft::GroupId)>;  // Null if not here.
  SnapshotSender(const Environment& environment, FindReplica find);

  // A snapshot that `repairs` is for a member that has the log, but needs other rows.
  void Offer(raft::GroupId group, const raft::SnapshotOffer& offer, bool repairs = false);
  bool Repairs(raft::GroupId group) const;  // Such a transfer is under way.
  // A follower on a full disk may have no room for the entries that lead up to a deletion. A
  // snapshot takes it past them. Call it about once a second for each replica.
  void OfferToFullNodes(const Replica& replica);
  uint64_t sent() const { return sent_; }
  uint64_t CopiedBytes(raft::GroupId group) const;  // By the transfers under way.

 private:
  struct Transfer {
    raft::GroupId group = 0;
    raft::SnapshotOffer offer;
    bool repairs = false;
    raft::Index index = 0;
    uint64_t remote = 0;  // The receiver's number for it.
    uint64_t sequence = 0;
    uint64_t bytes = 0;
    size_t unanswered = 0;
    size_t unanswered_bytes = 0;
    size_t reading_bytes = 0;  // The window has room for the chunk that is being read.
    bool reading = false;      // Or waiting for room before a read, or resting after it.
    bool read_all = false;
    bool finishing = false;
    bool hurries = false;  // The last copy to this replica was in vain.
    std::unique_ptr<storage::SnapshotReader> reader;
  };

  // The way to one node. It lasts as long as its transfers.
  struct Path {
    SendWindow window;
    std::deque<uint64_t> line;  // These transfers wait for room.
  };

  void StartNext();
  void Begin(uint64_t id);
  void Begun(uint64_t id, absl::StatusOr<peer::Answer> answer);
  void Fill(uint64_t id);
  void ReadInTurn(raft::NodeId node);
  size_t BytesUnderWay(raft::NodeId node) const;
  void NoteAnswer(uint64_t id, size_t bytes, Micros sent_at);
  void ChunkRead(uint64_t id, absl::StatusOr<std::string> chunk);
  bool MayWait(const Replica& replica) const;
  void SendChunk(uint64_t id, std::string chunk, bool last);
  void ChunkAnswered(uint64_t id, bool last, absl::StatusOr<peer::Answer> answer);
  void Finish(uint64_t id, bool ok, const std::string& why);

  const Environment env_;
  FindReplica find_;
  std::deque<Transfer> waiting_;
  std::map<uint64_t, Transfer> transfers_;
  std::map<raft::NodeId, Path> paths_;
  std::map<raft::GroupId, raft::ReplicaId> copied_to_;  // The receiver of the last whole copy.
  uint64_t last_transfer_ = 0;
  uint64_t sent_ = 0;
  Micros paid_until_ = 0;  // The throttled chunks so far have used the time until then.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
