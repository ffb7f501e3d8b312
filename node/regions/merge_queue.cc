#include "node/regions/merge_queue.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"

namespace fastpath::node {
namespace {

constexpr size_t kStateOverheadBytes = 256;  // Of its messages and strings in memory.

size_t HeldBytesOf(const api::ItemState& state) {
  return kStateOverheadBytes + state.key().partition().size() + state.key().sort().size() +
         state.item().size() + state.clock().size();
}

// Moves the last state of each key into the Merge.
void MoveLastStates(std::vector<api::ItemState>& states, command::Merge& merge) {
  std::vector<bool> last(states.size());
  {
    absl::flat_hash_set<std::pair<std::string_view, std::string_view>> keys;
    keys.reserve(states.size());
    for (size_t i = states.size(); i-- > 0;) {
      last[i] = keys.emplace(states[i].key().partition(), states[i].key().sort()).second;
    }
  }
  merge.clear_states();
  for (size_t i = 0; i < states.size(); ++i) {
    if (last[i]) *merge.add_states() = std::move(states[i]);
  }
  states.clear();
}

}  // namespace

void MergeQueue::MakeRoom(const api::ReadStatesResult& page, Progress progress,
                          absl::FunctionRef<Micros()> fresh_at) {
  if (page.states().empty()) return;
  if (!batches_.empty() && !batches_.back().progress) {
    Batch& open = batches_.back();
    size_t bytes = open.bytes;
    for (const api::ItemState& state : page.states()) bytes += HeldBytesOf(state);
    const size_t count = open.states.size() + static_cast<size_t>(page.states_size());
    if (open.states.empty() || (count <= kBatchStates && bytes <= kBatchBytes)) return;
    open.progress = progress();
  }
  batches_.push_back({.fresh_at = fresh_at()});
}

void MergeQueue::Add(api::ReadStatesResult& page) {
  for (api::ItemState& state : *page.mutable_states()) {
    Batch& open = batches_.back();
    open.bytes += HeldBytesOf(state);
    open.stamp = std::max(open.stamp, page.stamp());
    open.states.push_back(std::move(state));
  }
}

bool MergeQueue::NextBatchFits() const {
  if (batches_.empty()) return false;
  return !newer_ || (newer_->states.size() + batches_.front().states.size() <= kMergeStates &&
                     newer_->bytes <= kBatchBytes);
}

bool MergeQueue::has_next() const {
  return NextBatchFits() || (newer_is_due_ && newer_ && !newer_->states.empty());
}

void MergeQueue::BeginSkipped(command::Merge& merge) {
  newer_is_due_ = true;
  Begin(std::exchange(*older_, {}), /*older=*/true, merge);
}

void MergeQueue::BeginNext(Progress progress, command::Merge& merge) {
  newer_is_due_ = false;
  Batch batch;
  if (NextBatchFits()) {
    batch = std::move(batches_.front());
    batches_.pop_front();
  } else if (newer_) {
    batch.progress = newer_->progress;
  }
  if (!batch.progress) batch.progress = progress();
  if (newer_ && !newer_->states.empty()) {
    batch.states.insert(batch.states.begin(), std::make_move_iterator(newer_->states.begin()),
                        std::make_move_iterator(newer_->states.end()));
    batch.bytes += newer_->bytes;
    batch.stamp = std::max(batch.stamp, newer_->stamp);
    batch.fresh_at = newer_->fresh_at;
  }
  newer_.reset();
  Begin(std::move(batch), /*older=*/false, merge);
}

void MergeQueue::Begin(Batch batch, bool older, command::Merge& merge) {
  // This Merge lacks the oldest skipped states, so it may not store a position behind them.
  LinkProgress stores = older_ && !older ? stored_ : *batch.progress;
  stores.mark = std::max(stores.mark, stored_.mark);
  stores.acknowledged = std::max(stores.acknowledged, stored_.acknowledged);
  MoveLastStates(batch.states, merge);
  merge.set_sender_stamp(std::max(batch.stamp, stores.mark));
  merge.set_position(stores.position);
  merge.set_mark(stores.mark);
  merge.set_acknowledged(stores.acknowledged);
  sending_ = Sending{std::move(batch), older, std::move(stores)};
}

void MergeQueue::Applied(command::Merge& merge, absl::Span<const uint32_t> skipped) {
  Sending sent = *std::exchange(sending_, std::nullopt);
  Batch& left = sent.batch;
  left.bytes = 0;
  for (const uint32_t number : skipped) {
    left.states.push_back(std::move(*merge.mutable_states(static_cast<int>(number))));
    left.bytes += HeldBytesOf(left.states.back());
  }
  if (skipped.empty()) stored_ = std::move(sent.stores);
  if (older_ && !sent.older) {
    newer_ = std::move(left);
  } else if (!skipped.empty()) {
    older_ = std::move(left);
  } else {
    older_ = std::exchange(newer_, std::nullopt);
    if (older_ && older_->states.empty()) older_.reset();  // A later Merge stores its progress.
  }
}

size_t MergeQueue::bytes() const {
  size_t bytes = sending_ ? sending_->batch.bytes : 0;
  for (const Batch& batch : batches_) bytes += batch.bytes;
  return bytes + (older_ ? older_->bytes : 0) + (newer_ ? newer_->bytes : 0);
}

std::optional<Micros> MergeQueue::fresh_at() const {
  const Batch* const oldest_first[] = {sending_ && sending_->older ? &sending_->batch : nullptr,
                                       older_ ? &*older_ : nullptr, newer_ ? &*newer_ : nullptr,
                                       sending_ ? &sending_->batch : nullptr,
                                       batches_.empty() ? nullptr : &batches_.front()};
  for (const Batch* batch : oldest_first) {
    if (batch != nullptr && batch->bytes > 0) return batch->fresh_at;
  }
  return std::nullopt;
}

}  // namespace fastpath::node
