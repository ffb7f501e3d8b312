// The states that a link has read and not merged yet, and the choice of its next Merge.
//
// Pages are gathered into batches, which are merged in order. States that a Merge skips, because
// their items are locked, stay here. The oldest of them are sent again alone, with the position
// that they hold back. So that position is stored even if every later Merge skips something too.
// Later batches go on meanwhile, but store no position.
//
// Pure; one owner at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/types/span.h"
#include "partition/api.pb.h"
#include "partition/command.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

// The three fields of command.Link that a Merge stores.
struct LinkProgress {
  std::string position;
  uint64_t mark = 0;
  uint64_t acknowledged = 0;
  bool operator==(const LinkProgress&) const = default;
};

class MergeQueue {
 public:
  static constexpr size_t kMergeStates = 1000;
  static constexpr size_t kBatchStates = 800;  // The rest of a Merge is for skipped states.
  static constexpr size_t kBatchBytes = 1u << 20;
  // Returns the progress that all pages so far make true.
  using Progress = absl::FunctionRef<LinkProgress()>;

  explicit MergeQueue(LinkProgress stored) : stored_(std::move(stored)) {}

  // Starts a batch for the page, unless the last one has room. The caller then advances its
  // progress by the page, and calls Add. The link had everything of the time `fresh_at` before.
  void MakeRoom(const api::ReadStatesResult& page, Progress progress,
                absl::FunctionRef<Micros()> fresh_at);
  void Add(api::ReadStatesResult& page);  // Takes the states.

  // Whether a Merge has been begun. It stays the same until Applied, since a stamp that rose with
  // each try might never be reached.
  bool begun() const { return sending_.has_value(); }
  bool sends_skipped() const { return sending_ && sending_->older; }
  bool has_skipped() const { return older_.has_value(); }
  // Whether BeginNext would send states that have not been tried since the last BeginSkipped.
  bool has_next() const;
  bool has_full_batch() const { return batches_.size() > 1; }
  // These two set the states, the sender's stamp and the progress. They require that none is begun.
  void BeginSkipped(command::Merge& merge);  // Requires has_skipped().
  void BeginNext(Progress progress, command::Merge& merge);
  // `merge` was applied, but for the states with these numbers. Takes those out of it.
  void Applied(command::Merge& merge, absl::Span<const uint32_t> skipped);

  const LinkProgress& stored() const { return stored_; }
  size_t bytes() const;
  // The time up to which everything is merged. Nothing: no state waits.
  std::optional<Micros> fresh_at() const;

 private:
  struct Batch {
    std::vector<api::ItemState> states;  // A later one of a key includes the earlier ones.
    size_t bytes = 0;
    uint64_t stamp = 0;  // The highest of its pages.
    Micros fresh_at = 0;
    std::optional<LinkProgress> progress;  // Set once no page may be added.
  };
  struct Sending {
    Batch batch;  // Its states are in the Merge.
    bool older = false;
    LinkProgress stores;
  };

  bool NextBatchFits() const;
  void Begin(Batch batch, bool older, command::Merge& merge);

  LinkProgress stored_;
  std::deque<Batch> batches_;
  std::optional<Sending> sending_;
  std::optional<Batch> older_;  // The oldest skipped states. Also set while they are being sent.
  std::optional<Batch> newer_;  // Those skipped since then, perhaps none. Only with `older_`.
  bool newer_is_due_ = false;
};

}  // namespace fastpath::node
