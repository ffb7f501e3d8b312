#include "bench/contended/recorder.h"

#include <algorithm>

namespace fastpath::bench {

Recorder::Recorder(std::unique_ptr<Target> target, Ledger& ledger, const Options& options)
    : ledger_(ledger), options_(options), target_(std::move(target)) {
  FastRandom seeds(options.seed);
  for (size_t i = 0; i < options.lanes; ++i) lanes_.push_back({FastRandom(seeds.Next())});
  target_->Listen(this);
}

void Recorder::Begin(size_t index, const Operation& operation) {
  Lane& lane = lanes_[index];
  const std::vector<uint64_t>& keys = ledger_.keys();
  const size_t item = operation.key;
  uint64_t second = 0;
  if (operation.read) {
    second = options_.also_read;
  } else if (options_.deal == Deal::kTransfer) {
    const size_t payee = (item + 1 + lane.random.Below(keys.size() - 1)) % keys.size();
    lane.number = ledger_.Begin(options_.deal, item, payee);
    second = keys[payee];
  } else {
    lane.number = ledger_.Begin(options_.deal, item);
    second = lane.number;
  }
  lane.read = operation.read;
  lane.begun = Clock::now();
  target_->Begin(index, {operation.read, keys[item], KeyName(second)});
}

void Recorder::Ended(size_t index, Ending ending, std::string_view why) {
  const Lane& lane = lanes_[index];
  if (!lane.read) ledger_.End(lane.number, ending);
  Count(lane, ending, why);
  listener_->Ended(index, ending, why);
}

void Recorder::Count(const Lane& lane, Ending ending, std::string_view why) {
  const Clock::time_point now = Clock::now();
  const auto measured = [&](Clock::time_point at) {
    return at >= options_.from && at < options_.until;
  };
  std::lock_guard lock(mutex_);
  Tally& tally = lane.read ? reads_ : writes_;
  if (ending == Ending::kOk && measured(now)) ++tally.done;
  if (!measured(lane.begun)) return;
  const Clock::duration took = now - lane.begun;
  tally.slowest = std::max(tally.slowest, took);
  if (ending == Ending::kOk) {
    tally.succeeded.Record(static_cast<uint64_t>(took / std::chrono::nanoseconds(1)));
  } else if (ending == Ending::kConflict) {
    ++tally.conflicts;
  } else {
    ++tally.timed_out;
    if (first_timeout_.empty()) first_timeout_ = why;
  }
}

}  // namespace fastpath::bench
