// Takes committed entries through the phases of apply, one chunk at a time: build, read, evaluate,
// write, commit. This is the only part of apply that calls the engine and waits for it.
//
// Threads: the executor of the group. Ownership: the arguments of the constructor outlive it. A
// listener or `done` may destroy it; an Apply under way then never ends.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/apply/chunk.h"
#include "partition/apply/listeners.h"
#include "partition/state/group_state.h"
#include "partition/vectors/cache.h"

namespace fastpath::partition {

class Applier {
 public:
  Applier(GroupState* state, storage::Engine* engine, VectorCache* vectors,
          const ApplyListeners* listeners);

  // One call at a time. After an error, every later call fails in the same way.
  void Apply(std::vector<raft::Entry> entries, absl::AnyInvocable<void(absl::Status)> done);
  void Resume(bool skip);  // See StateMachine::Resume.
  // While the engine may have a Split that the state in memory lacks: the engine's rows before it.
  // Otherwise null.
  const storage::View& before_split() const { return before_split_; }

 private:
  enum class Phase { kIdle, kBuild, kRead, kEvaluate, kWrite, kReload, kCommit, kWaiting, kFailed };
  using Rows = std::vector<std::optional<std::string>>;

  void Advance();
  void NoteChunk() const;  // As the thread's activity. Requires an ActivityScope.
  // Continues with `phase` in a later task, when the engine takes writes.
  void ResumeLater(Phase phase);
  void Finish(absl::Status status);

  void Build();
  void Read();
  void ReadFailed(absl::Status why);
  void TakeRead(size_t asked, absl::StatusOr<Rows> rows);
  void RaiseEntriesLimit(const Rows& rows);
  void CountOwed();
  void LoadForMerge();
  void Evaluate();
  void Write();
  void Reload();
  void TakeReloaded(absl::StatusOr<GroupState> lower);
  void Commit();
  void FlushSkipped();
  void TellListeners(bool catalog_changed);

  GroupState& state_;
  storage::Engine* const engine_;
  VectorCache& vectors_;
  const ApplyListeners& listeners_;
  std::string configuration_;                  // Encoded, for the applied row.
  size_t entries_limit_ = kChunkEntriesLimit;  // Of a chunk. Lower while items are large.
  std::unique_ptr<Meta> spare_meta_;           // See Chunk::spare_meta.

  Phase phase_ = Phase::kIdle;
  bool advancing_ = false;
  absl::Status failure_;

  // Of the Apply under way.
  std::vector<raft::Entry> entries_;
  size_t applied_entries_ = 0;
  absl::AnyInvocable<void(absl::Status)> done_;
  std::unique_ptr<Chunk> chunk_;
  storage::View before_split_;
  bool skipping_ = false;  // The chunk stands for an entry that Resume has skipped.

  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // For late completions.
};

}  // namespace fastpath::partition
