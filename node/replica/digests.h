// Hashes a replica's whole state at the digest points of its log, a piece at a time within the
// background budget. That also reads every block of its rows.
//
// Threads: the shard's executor. Ownership: its replica's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/replica/soundness.h"
#include "partition/state_machine.h"
#include "storage/snapshot.h"

namespace fastpath::node {

class Digests {
 public:
  static constexpr size_t kKept = 16;
  static constexpr size_t kAtOnce = 2;  // Each pins a view. A further one ends the oldest.

  struct Run {
    std::optional<uint64_t> digest;
    absl::Status failure;  // DataLoss: the rows are unreadable.
    uint64_t read_bytes = 0;
    storage::View view;  // After the end, it stays for a while only if the replicas differ.
    std::vector<storage::KeyRange> ranges;

    bool running() const { return !digest && failure.ok(); }

   private:
    friend class Digests;
    std::shared_ptr<storage::RangeCursor> cursor;
    storage::Digest so_far;
    peer::ReadDigest::Need need = peer::ReadDigest::ROUTINE;
    uint64_t findings = 0;  // See Soundness::ReadAll.
    bool failed_once = false;
    Micros began = 0;
    Micros keep_until = 0;
  };
  using Damaged = std::function<void(const absl::Status&)>;

  Digests(const Environment& environment, Soundness* soundness, Damaged damaged)
      : env_(environment), soundness_(*soundness), damaged_(std::move(damaged)) {}

  void Start(partition::StateMachine::SnapshotPoint point);
  // Null: it was never started here, or is forgotten. Asking keeps the view for longer.
  const Run* Ask(raft::Index index, peer::ReadDigest::Need need = peer::ReadDigest::ROUTINE);
  raft::Index newest() const { return runs_.empty() ? 0 : runs_.rbegin()->first; }
  void Tick();                     // About once a second.
  void Release(const char* why);   // Ends those under way, and drops all views.
  void Clear() { runs_.clear(); }  // They were digests of other rows.

 private:
  void ReadPiece(raft::Index index);
  void TakePiece(raft::Index index, absl::StatusOr<std::vector<storage::KeyValue>> rows);
  void End(Run& run, absl::Status failure);
  Run* Running(raft::Index index);

  const Environment env_;
  Soundness& soundness_;
  const Damaged damaged_;
  std::map<raft::Index, Run> runs_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
