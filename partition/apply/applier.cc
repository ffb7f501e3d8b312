#include "partition/apply/applier.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/chunk_builder.h"
#include "partition/apply/evaluator.h"
#include "partition/apply/merge_step.h"
#include "partition/apply/split.h"
#include "partition/apply/step_activity.h"
#include "partition/rows/require.h"
#include "raft/codec.h"

namespace fastpath::partition {

namespace {

absl::Status AtEntry(raft::Index index, const absl::Status& why) {
  return absl::Status(why.code(), absl::StrCat("entry ", index, ": ", why.message()));
}

// Lets reads see a chunk that is written.
void Publish(Chunk& chunk, GroupState& state) {
  state.applied.index = chunk.index;
  state.applied.term = chunk.term;
  state.applied.stamp = chunk.stamp;
  if (chunk.configuration.has_value()) {
    state.applied.configuration = *std::move(chunk.configuration);
  }
  if (chunk.catalog.has_value()) {
    state.catalog = *std::move(chunk.catalog);
  }
  for (const auto& [space, tally] : chunk.tallies) {
    state.tallies[space] = tally;
  }
  if (chunk.table.has_value()) {
    state.catalog.Take(*std::move(chunk.table));
    absl::erase_if(state.tallies, [&](const auto& counted) {
      return state.catalog.FindOwner(counted.first) == nullptr;
    });
    absl::erase_if(state.links, [&](const auto& linked) {
      const api::Table* table = state.catalog.FindSpace(linked.first);
      return table == nullptr || !table->has_regions();
    });
  }
  if (chunk.links.has_value()) {
    state.links[chunk.links->first] = std::move(chunk.links->second);
  }
  if (chunk.meta.has_value()) {
    chunk.spare_meta = std::make_unique<Meta>(std::exchange(state.meta, *std::move(chunk.meta)));
  }
  if (chunk.reigns.has_value()) {
    state.reigns = *std::move(chunk.reigns);
  }
  chunk.locks.CommitTo(state.locks);
  for (const Cell& cell : chunk.overlay.cells()) {
    if (cell.removed()) {
      state.removals.Note(storage::BucketOf(storage::ParseDataKey(cell.key())->hash), chunk.stamp);
    }
  }
}

}  // namespace

Applier::Applier(GroupState* state, storage::Engine* engine, VectorCache* vectors,
                 const ApplyListeners* listeners)
    : state_(*state),
      engine_(engine),
      vectors_(*vectors),
      listeners_(*listeners),
      configuration_(raft::EncodeConfiguration(state->applied.configuration)) {}

void Applier::Apply(std::vector<raft::Entry> entries, absl::AnyInvocable<void(absl::Status)> done) {
  if (phase_ == Phase::kFailed) {
    return done(failure_);
  }
  Require(phase_ == Phase::kIdle, "one Apply at a time");
  entries_ = std::move(entries);
  applied_entries_ = 0;
  done_ = std::move(done);
  chunk_ = Chunk::Take();
  chunk_->turn_bytes = 0;
  chunk_->spare_meta = std::move(spare_meta_);
  phase_ = Phase::kBuild;
  Advance();
}

// Runs phases until one has to wait. A completion that arrives inline only sets the next phase,
// and this loop continues. So a long run of chunks does not grow the stack.
void Applier::Advance() {
  if (advancing_) {
    return;
  }
  advancing_ = true;
  const std::weak_ptr<bool> alive = alive_;
  const ActivityScope scope({});
  while (!alive.expired()) {
    switch (phase_) {
      case Phase::kBuild:
        Build();
        break;
      case Phase::kRead:
        Read();
        break;
      case Phase::kEvaluate:
        Evaluate();
        break;
      case Phase::kWrite:
        Write();
        break;
      case Phase::kReload:
        Reload();
        break;
      case Phase::kCommit:
        Commit();
        break;
      case Phase::kIdle:
      case Phase::kWaiting:
      case Phase::kFailed:
        advancing_ = false;
        return;
    }
  }
}

void Applier::NoteChunk() const {
  SetActivity({"apply", state_.catalog.group(), chunk_->steps.front().index, chunk_->index});
  if (chunk_->entries() == 1) NarrowActivityTo(chunk_->steps.front());
}

void Applier::ResumeLater(Phase phase) {
  phase_ = Phase::kWaiting;
  engine_->WhenWritable([this, phase, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) {
      phase_ = phase;
      Advance();
    }
  });
}

void Applier::Finish(absl::Status status) {
  const ActivityScope of_owner({});
  phase_ = status.ok() ? Phase::kIdle : Phase::kFailed;
  failure_ = status;
  spare_meta_ = std::move(chunk_->spare_meta);
  Chunk::Give(std::move(chunk_));
  entries_ = std::vector<raft::Entry>();  // Freeing is cheapest now, while they are in the cache.
  auto done = std::exchange(done_, nullptr);
  done(std::move(status));
}

void Applier::Build() {
  auto entries = absl::MakeConstSpan(entries_).subspan(applied_entries_, entries_limit_);
  if (entries.empty()) {
    return Finish(absl::OkStatus());
  }
  if (listeners_.admit) {
    const size_t admitted = listeners_.admit(entries);
    if (admitted == 0) {
      return Finish(AtEntry(entries.front().index, absl::DataLossError("poisoned")));
    }
    entries = entries.first(admitted);
  }
  SetActivity({"apply", state_.catalog.group(), entries.front().index, entries.back().index});
  if (absl::Status built = BuildChunk(state_, entries, *chunk_); !built.ok()) {
    return Finish(AtEntry(entries.front().index, built));
  }
  phase_ = Phase::kRead;
}

void Applier::Read() {
  NoteChunk();
  if (!chunk_->to_count.empty()) {
    return CountOwed();
  }
  if (!chunk_->to_load.empty()) {
    return LoadForMerge();
  }
  std::vector<std::string> keys = chunk_->KeysToRead();
  const size_t asked = keys.size();
  if (asked == 0) {
    entries_limit_ = kChunkEntriesLimit;
    phase_ = Phase::kEvaluate;
    return;
  }
  phase_ = Phase::kWaiting;
  const size_t limit_bytes = chunk_->entries() == 1 ? SIZE_MAX : kChunkRowBytes;
  engine_->MultiGetSome(std::move(keys), limit_bytes,
                        [this, asked, alive = std::weak_ptr<bool>(alive_)](auto rows) {
                          if (!alive.expired()) {
                            TakeRead(asked, std::move(rows));
                          }
                        });
}

// Nothing has changed before a chunk's evaluation. Smaller chunks find the entry that needs the bad
// row, and get past an error that does not repeat.
void Applier::ReadFailed(absl::Status why) {
  if (absl::IsResourceExhausted(why)) {
    return ResumeLater(Phase::kRead);
  }
  if (!absl::IsDataLoss(why) || !listeners_.stalled) {
    return Finish(std::move(why));
  }
  if (entries_limit_ == 1) {
    return listeners_.stalled(entries_[applied_entries_], why);
  }
  entries_limit_ = std::max<size_t>(1, chunk_->entries() / 2);
  phase_ = Phase::kBuild;
  Advance();
}

void Applier::Resume(bool skip) {
  Require(phase_ == Phase::kWaiting, "only a stalled Apply is resumed");
  if (skip) {
    const ChunkStep& skipped = chunk_->steps.front();
    command::Command time;
    time.set_version(skipped.version);
    time.set_stamp(skipped.stamp);
    if (skipped.command != nullptr) time.set_reign(skipped.command->reign());
    time.mutable_time();
    entries_[applied_entries_].payload = std::make_shared<std::string>(time.SerializeAsString());
    skipping_ = true;
  }
  phase_ = Phase::kBuild;
  Advance();
}

void Applier::TakeRead(size_t asked, absl::StatusOr<Rows> rows) {
  if (!rows.ok()) {
    return ReadFailed(rows.status());
  }
  const ActivityScope scope({});
  NoteChunk();
  if (rows->size() < asked) {
    // The rows are too large for one chunk. Build a smaller one, assuming that entries are alike.
    entries_limit_ = std::max<size_t>(1, chunk_->entries() * rows->size() / asked);
    phase_ = Phase::kBuild;
    return Advance();
  }
  RaiseEntriesLimit(*rows);
  if (absl::Status taken = chunk_->TakeRows(*std::move(rows)); !taken.ok()) {
    return Finish(std::move(taken));
  }
  phase_ = Phase::kEvaluate;
  Advance();
}

// Lets chunks grow again when their rows have become small.
void Applier::RaiseEntriesLimit(const Rows& rows) {
  if (entries_limit_ == kChunkEntriesLimit) {
    return;
  }
  size_t bytes = 0;
  for (const std::optional<std::string>& row : rows) {
    bytes += row.has_value() ? row->size() : 0;
  }
  if (bytes < kChunkRowBytes / 2) {
    entries_limit_ = std::min(2 * entries_limit_, kChunkEntriesLimit);
  }
}

void Applier::CountOwed() {
  phase_ = Phase::kWaiting;
  engine_->Scan(chunk_->to_count.back(), {},
                [this, alive = std::weak_ptr<bool>(alive_)](const auto& page) {
                  if (alive.expired()) {
                    return;
                  }
                  if (!page.ok()) {
                    return ReadFailed(page.status());
                  }
                  const ActivityScope scope({});
                  NoteChunk();
                  absl::Status counted = CountOwedPage(*page, *chunk_);
                  if (!counted.ok()) {
                    return Finish(std::move(counted));
                  }
                  phase_ = Phase::kRead;
                  Advance();
                });
}

void Applier::LoadForMerge() {
  std::vector<std::string> keys;
  keys.reserve(chunk_->to_load.size());
  for (const Cell* cell : chunk_->to_load) {
    keys.push_back(cell->key());
  }
  phase_ = Phase::kWaiting;
  engine_->MultiGetSome(std::move(keys), kMergeReadLimitBytes,
                        [this, alive = std::weak_ptr<bool>(alive_)](absl::StatusOr<Rows> rows) {
                          if (alive.expired()) {
                            return;
                          }
                          if (!rows.ok()) {
                            return ReadFailed(rows.status());
                          }
                          const ActivityScope scope({});
                          NoteChunk();
                          absl::Status loaded = LoadRowsOfMerge(*std::move(rows), *chunk_);
                          if (!loaded.ok()) {
                            return Finish(std::move(loaded));
                          }
                          phase_ = chunk_->to_load.empty() ? Phase::kEvaluate : Phase::kRead;
                          Advance();
                        });
}

// A thousand updates of large items take seconds. Heartbeats and other groups run in between.
void Applier::Evaluate() {
  NoteChunk();
  if (absl::Status evaluated = EvaluateChunk(state_, *chunk_); !evaluated.ok()) {
    return Finish(AtEntry(chunk_->steps[chunk_->evaluated].index, evaluated));
  }
  if (chunk_->evaluated < chunk_->steps.size()) {
    chunk_->turn_bytes = 0;
    return ResumeLater(Phase::kEvaluate);
  }
  if (chunk_->configuration.has_value()) {
    configuration_ = raft::EncodeConfiguration(*chunk_->configuration);
  }
  phase_ = Phase::kWrite;
}

void Applier::Write() {
  NoteChunk();
  phase_ = Phase::kWaiting;
  if (chunk_->child.has_value()) {
    before_split_ = engine_->Pin();
  }
  storage::WriteBatch batch = chunk_->Batch(state_.catalog, configuration_);
  vectors_.BeforeWrite(batch);
  engine_->Write(std::move(batch),
                 [this, alive = std::weak_ptr<bool>(alive_)](absl::Status status) {
                   if (alive.expired()) {
                     return;
                   }
                   vectors_.AfterWrite(status.ok());
                   if (status.ok()) {
                     phase_ = chunk_->child.has_value() ? Phase::kReload : Phase::kCommit;
                     return Advance();
                   }
                   if (absl::IsUnavailable(status)) {
                     return ResumeLater(Phase::kWrite);
                   }
                   Finish(std::move(status));
                 });
}

// Reads go on with the whole range meanwhile. They are right, since the child has not started.
void Applier::Reload() {
  NoteChunk();
  phase_ = Phase::kWaiting;
  LoadGroupState(state_.catalog.group(), engine_,
                 [this, alive = std::weak_ptr<bool>(alive_)](absl::StatusOr<GroupState> lower) {
                   if (!alive.expired()) {
                     TakeReloaded(std::move(lower));
                   }
                 });
}

// The range shrinks even if the load has failed. Otherwise the owner would erase the child's rows
// with this group's.
void Applier::TakeReloaded(absl::StatusOr<GroupState> lower) {
  const ActivityScope scope({});
  NoteChunk();
  const absl::Status loaded = lower.status();
  if (loaded.ok()) {
    lower->answers = std::move(state_.answers);  // The ledger is the same, and the filters hold.
    state_ = *std::move(lower);
  } else {
    state_.catalog = *chunk_->catalog;
  }
  before_split_.reset();
  if (listeners_.split) {
    listeners_.split(*chunk_->child);
  }
  if (!loaded.ok()) {
    return Finish(loaded);
  }
  phase_ = Phase::kCommit;
  Advance();
}

void Applier::Commit() {
  NoteChunk();
  Chunk& chunk = *chunk_;
  const bool catalog_changed =
      chunk.catalog.has_value() || chunk.table.has_value() ||
      (chunk.meta.has_value() && chunk.meta->map().version() != state_.meta.map().version());
  Publish(chunk, state_);
  if (catalog_changed) {
    vectors_.Follow(state_.catalog);
  }
  if (chunk.digest && listeners_.digest) {
    listeners_.digest();
  }
  applied_entries_ += chunk.entries();
  if (std::exchange(skipping_, false)) {
    return FlushSkipped();
  }
  phase_ = Phase::kBuild;
  TellListeners(catalog_changed);
}

// The log still has the entry. A replay could execute it, and change the later entries' outcomes.
void Applier::FlushSkipped() {
  phase_ = Phase::kWaiting;
  engine_->Flush([this, alive = std::weak_ptr<bool>(alive_)](absl::Status status) {
    if (alive.expired()) {
      return;
    }
    if (!status.ok()) {
      return Finish(std::move(status));
    }
    phase_ = Phase::kBuild;
    Advance();
  });
}

void Applier::TellListeners(bool catalog_changed) {
  const ChunkStep& last = chunk_->steps.back();  // A Pin ends its chunk.
  if (listeners_.pin && last.command != nullptr && last.command->has_pin() &&
      last.outcome->code() == api::OK) {
    listeners_.pin(last.command->pin());
  }
  if (listeners_.expiry_moved) {
    for (const Cell& cell : chunk_->overlay.cells()) {
      const Cell::ExpiryMove expiry = cell.expiry_move();
      if (expiry.from_seconds != expiry.to_seconds) {
        listeners_.expiry_moved(cell.key(), expiry.from_seconds, expiry.to_seconds);
      }
    }
  }
  const std::weak_ptr<bool> alive = alive_;
  for (const ChunkStep& step : chunk_->steps) {
    if (step.outcome != nullptr && listeners_.outcome) {
      listeners_.outcome(step.index, step.term, *step.outcome);
      if (alive.expired()) {
        return;
      }
    }
  }
  if (catalog_changed && listeners_.catalog_changed) {
    listeners_.catalog_changed();
  }
}

}  // namespace fastpath::partition
