#include "node/background/stream_trim.h"

#include <algorithm>

#include "partition/changes/stream_row.h"
#include "partition/model/changes.h"

namespace fastpath::node {
namespace {

constexpr Micros kTrimPause_us = 1'000'000;
constexpr size_t kTrimSearchesLimit = 256;

// Null: the tally counts owed rows.
const api::Stream* StreamOfTally(const Replica& replica, storage::SpaceId space) {
  const api::Table* table = replica.machine()->FindOwner(space);
  return table == nullptr ? nullptr : model::StreamInSpace(*table, space);
}

}  // namespace

// Looks for the first record to keep. Its sequence is in [low, high].
struct StreamTrim::Search {
  Place place;
  storage::BucketRange buckets;
  uint64_t trimmed = 0;
  partition::Stamp min_stamp = 0;
  uint64_t min_offset = 0;
  uint64_t low = 0;
  uint64_t high = 0;  // At first that of the next record to be written.
  partition::Stamp high_stamp = 0;
  uint64_t high_offset = 0;
};

uint64_t FairShare(std::vector<uint64_t> sizes, uint64_t limit) {
  std::sort(sizes.begin(), sizes.end());
  for (size_t i = 0; i < sizes.size(); ++i) {
    const uint64_t share = limit / (sizes.size() - i);
    if (sizes[i] > share) return share;
    limit -= sizes[i];
  }
  return UINT64_MAX;
}

void StreamTrim::Tick() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_look_) return;
  next_look_ = now + kTrimPause_us;
  const uint64_t share = Measure();
  std::erase_if(oldest_, [this](const auto& known) {
    const auto found = replicas_.find(known.first.first);
    return found == replicas_.end() || !found->second->serving() ||
           !found->second->machine()->tallies().contains(known.first.second);
  });
  for (const auto& [group, replica] : replicas_) {
    if (!replica->serving()) continue;
    for (const auto& [space, tally] : replica->machine()->tallies()) {
      if (const api::Stream* stream = StreamOfTally(*replica, space)) {
        Look(*replica, *stream, tally, share);
      }
    }
  }
}

uint64_t StreamTrim::Measure() {
  std::vector<uint64_t> sizes;
  Metrics& metrics = *env_.metrics;
  metrics.stream_bytes = metrics.owed_bytes = 0;
  for (const auto& [group, replica] : replicas_) {
    if (replica->machine() == nullptr) continue;
    for (const auto& [space, tally] : replica->machine()->tallies()) {
      const bool stream = StreamOfTally(*replica, space) != nullptr;
      (stream ? metrics.stream_bytes : metrics.owed_bytes) += tally.bytes;
      if (stream) sizes.push_back(tally.bytes);
    }
  }
  return FairShare(std::move(sizes), env_.options->limits.stream_bytes);
}

void StreamTrim::Look(const Replica& replica, const api::Stream& stream,
                      const partition::Tally& tally, uint64_t share) {
  if (tally.rows == 0 || searches_ >= kTrimSearchesLimit) return;
  const Place place{replica.group(), stream.space()};
  const partition::Stamp now = replica.LogNow();
  const partition::Stamp keep = stream.keep_seconds() * partition::kMicrosPerSecond;
  const bool too_long = tally.bytes > share;
  const partition::TimeShifts& shifts = replica.machine()->shifts();
  if (!too_long && shifts.Before(now, keep + keep / 16) < oldest_[place]) return;
  const Search search{.place = place,
                      .buckets = replica.machine()->buckets(),
                      .trimmed = tally.trimmed,
                      .min_stamp = shifts.Before(now, keep),
                      .min_offset = too_long ? tally.end_offset() - (share - share / 8) : 0,
                      .low = tally.trimmed + 1,
                      .high = tally.last() + 1,
                      .high_stamp = replica.machine()->applied().stamp,
                      .high_offset = tally.end_offset()};
  ++searches_;
  env_.executor->Post(lifetime_.Guard([this, search] { Probe(search); }));
}

// A search that fails begins again at the next look.
void StreamTrim::Probe(const Search& search) {
  if (search.low == search.high) {
    --searches_;
    return Cut(search);
  }
  const uint64_t middle = search.low + (search.high - search.low) / 2;
  env_.engine->Get(partition::StreamRowKey(search.place.second, search.buckets, middle),
                   lifetime_.Guard([this, next = search, middle](const auto& value) mutable {
                     const bool found = value.ok() && value->has_value();
                     const auto row =
                         partition::DecodeStreamRow(found ? std::string_view(**value) : "");
                     if (!row.ok()) {
                       // An absent row is no failure: it was trimmed meanwhile.
                       const absl::Status why = found ? row.status() : value.status();
                       if (!why.ok()) env_.failing->Failed("trim", next.place.first, why.message());
                       --searches_;
                       return;
                     }
                     if (row->origin.stamp < next.min_stamp || row->offset < next.min_offset) {
                       next.low = middle + 1;
                     } else {
                       next.high = middle;
                       next.high_stamp = row->origin.stamp;
                       next.high_offset = row->offset;
                     }
                     Probe(next);
                   }));
}

void StreamTrim::Cut(const Search& search) {
  const auto found = replicas_.find(search.place.first);
  if (found == replicas_.end()) return;
  if (search.high - 1 == search.trimmed) {
    oldest_[search.place] = search.high_stamp;
    return;
  }
  command::Command command;
  command.mutable_trim_stream()->set_space(search.place.second);
  command.mutable_trim_stream()->set_through(search.high - 1);
  command.mutable_trim_stream()->set_offset(search.high_offset);
  found->second->Propose(&command, lifetime_.Guard([this, search](const Proposed& proposed) {
    env_.failing->NoteProposal("trim", search.place.first, proposed.code, proposed.message);
    if (proposed.code != api::OK) return;
    oldest_[search.place] = search.high_stamp;
    ++env_.metrics->stream_trims;
    if (search.min_offset != 0) ++env_.metrics->stream_early_trims;
  }));
}

}  // namespace fastpath::node
