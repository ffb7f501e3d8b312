// Tells whether this node runs on an older copy of its log (node/DESIGN.md "An older disk").
//
// A mark is a run, which is drawn at each start, and a position in the log. Each node remembers the
// last mark that it heard from every other one, and shows it at each handshake. A log knows its own
// last runs and where they ended. So it knows if it lacks a mark that it once had.
//
// All this is kept in notes of the log (storage/raft_log.h). Never-change:
//
//   kRunNotes + 0..7      term: a run; vote: the position at its start; commit: the horizon
//   kRunNotes + 32        the log's own storage::kTornTailNote
//   kAsideNotes + 0..16   term: 1 if it warns; commit: 64 groups to rebuild, a bit for each
//   kPeerNotes + node     term: that node's run; commit: its position
//
// Threads: the executor's. The log outlives it.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "node/environment/lifetime.h"
#include "raft/ports.h"
#include "storage/raft_log.h"

namespace fastpath::node {

inline constexpr raft::GroupId kRunNotes = storage::kNoteGroups;
inline constexpr raft::GroupId kAsideNotes = kRunNotes + 64;
inline constexpr raft::GroupId kPeerNotes = kRunNotes + 256;

class Marks {
 public:
  struct Mark {
    uint64_t run = 0;
    uint64_t position = 0;
    auto operator<=>(const Mark&) const = default;
  };
  struct Hooks {
    std::function<void(const std::string& why)> doubted;  // doubted() has become true.
    std::function<void(absl::Status)> failed;             // The log has failed.
  };

  // `salt` is random. It keeps the runs of two copies apart.
  Marks(Clock* clock, uint64_t salt, Hooks hooks);

  // Begins a run, and calls `done` when that is durable. Call nothing else before.
  void Open(storage::RaftLog* log, const storage::RaftLog::Notes& notes,
            std::function<void()> done);

  // --- this node's log
  Mark own() const { return {runs_.back().run, log_->position()}; }
  // Doubts the log unless it has reached `seen`, which the node `witness` remembers.
  void Check(Mark seen, raft::NodeId witness);
  void Doubt(const std::string& why);
  // While this is true, no other node may learn the run. The others keep their evidence, and the
  // newest copy of the disk can still be put back.
  bool doubted() const { return doubted_; }
  // Ends the doubt by a run that supersedes all earlier marks, and then calls `done`. Does nothing
  // while that is under way. Requires that the log has been told which groups are set aside.
  void Renew(std::function<void()> done);

  // --- other nodes' logs
  Mark Seen(raft::NodeId node) const;
  Mark Stored(raft::NodeId node) const;  // The part of Seen that outlives a crash.
  // The node's process `boot` has checked Seen(node), and is in this run.
  void Adopt(raft::NodeId node, uint64_t boot, uint64_t run);
  void Heard(raft::NodeId node, uint64_t boot, uint64_t position);
  // Stores the marks that have changed, a few times a second, and forgets removed nodes.
  void Tick(const std::function<bool(raft::NodeId)>& is_removed);

 private:
  struct Run {
    uint64_t run = 0;
    uint64_t began = 0;  // The run before it ended here.
    raft::GroupId note = 0;
  };
  struct Peer {
    Mark seen;
    Mark stored;
    uint64_t boot = 0;  // Only this process's positions belong to `seen.run`.
    bool storing = false;
  };

  bool Reached(Mark mark) const;
  void BeginRun(uint64_t began, std::function<void()> done);
  void Store(raft::NodeId node, Peer& peer);
  void Write(raft::LogWrite write, std::function<void()> done);

  Clock* const clock_;
  const uint64_t salt_;
  const Hooks hooks_;
  storage::RaftLog* log_ = nullptr;
  std::vector<Run> runs_;  // Ascending. The last one is the current one.
  uint64_t horizon_ = 0;   // Runs up to this one are forgotten or superseded, and are not judged.
  uint64_t highest_run_ = 0;  // Also of the marks that the log lacks.
  bool doubted_ = false;
  bool renewing_ = false;
  std::map<raft::NodeId, Peer> peers_;
  Micros next_store_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
