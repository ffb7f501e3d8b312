#include "node/background/stream_trim.h"

#include <algorithm>

#include "partition/changes/stream_row.h"
#include "partition/model/changes.h"
#include "partition/regions/links_row.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr Micros kTrimPause_us = 1'000'000;
constexpr size_t kTrimSearchesLimit = 256;
constexpr uint64_t kArchivedPartOfLimit = 16;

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
  uint64_t aging_through = 0;  // Later records stay, whatever their stamps.
  uint64_t min_offset = 0;
  Spare spare;
  bool loses = false;  // The cut takes a record only for lack of room.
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
  const Shares shares = Measure();
  std::erase_if(searched_, [this](const auto& known) {
    const auto found = replicas_.find(known.first.first);
    return found == replicas_.end() || !found->second->serving() ||
           !found->second->machine()->tallies().contains(known.first.second);
  });
  for (const auto& [group, replica] : replicas_) {
    if (!replica->serving()) continue;
    for (const auto& [space, tally] : replica->machine()->tallies()) {
      if (const api::Stream* stream = StreamOfTally(*replica, space)) {
        Look(*replica, *stream, tally, shares);
      }
    }
  }
}

StreamTrim::Shares StreamTrim::Measure() {
  std::vector<uint64_t> streams, journals;
  uint64_t stream_bytes = 0, journal_bytes = 0;
  env_.metrics->owed_bytes = 0;
  for (const auto& [group, replica] : replicas_) {
    if (replica->machine() == nullptr) continue;
    for (const auto& [space, tally] : replica->machine()->tallies()) {
      if (StreamOfTally(*replica, space) == nullptr) {
        env_.metrics->owed_bytes += tally.bytes;
        continue;
      }
      const bool journal = replica->machine()->FindOwner(space)->journal().space() == space;
      (journal ? journals : streams).push_back(tally.bytes);
      (journal ? journal_bytes : stream_bytes) += tally.bytes;
    }
  }
  env_.metrics->stream_bytes = stream_bytes + journal_bytes;
  const uint64_t limit = env_.options->limits.stream_bytes;
  const uint64_t for_journals = limit - std::min(stream_bytes, limit / 2);
  return {.stream = FairShare(streams, limit),
          .journal = FairShare(journals, for_journals),
          .archived = limit / kArchivedPartOfLimit / std::max<size_t>(journals.size(), 1),
          .crowded = journal_bytes > for_journals / 2 || stream_bytes + journal_bytes > limit};
}

// A global table's peers acknowledge all the time, so cuts without need would be many and small.
// A SQL copy acknowledges nothing, since a restore of PostgreSQL takes its position back.
StreamTrim::Spare StreamTrim::SpareOf(const Replica& replica, const api::Table& table,
                                      const partition::Tally& tally, const Shares& shares) {
  if (table.sql_copy()) return {};
  if (!shares.crowded && (table.has_regions() || tally.bytes <= shares.archived)) return {};
  Spare spare{.through = UINT64_MAX, .before = UINT64_MAX};
  if (table.recovery_days() != 0) spare.through = replica.ArchivedOf(table.journal().space());
  const command::Links& peers =
      partition::regions::LinksOf(replica.machine()->state().links, table.space());
  for (const command::Link& link : peers.links()) {
    spare.before = std::min(spare.before, link.acknowledged());
  }
  return spare;
}

void StreamTrim::Look(const Replica& replica, const api::Stream& stream,
                      const partition::Tally& tally, const Shares& shares) {
  if (tally.rows == 0 || searches_ >= kTrimSearchesLimit) return;
  const Place place{replica.group(), stream.space()};
  const partition::Stamp now = replica.LogNow();
  const partition::Stamp keep = stream.keep_seconds() * partition::kMicrosPerSecond;
  const api::Table& table = *replica.machine()->FindOwner(stream.space());
  const bool journal = table.journal().space() == stream.space();
  const uint64_t share = journal ? shares.journal : shares.stream;
  const Spare spare = journal ? SpareOf(replica, table, tally, shares) : Spare{};
  const Searched& searched = searched_[place];
  const bool has_spare = spare.through > tally.trimmed && spare != searched.gone;
  const bool too_long = tally.bytes > share;
  const partition::TimeShifts& shifts = replica.machine()->shifts();
  // A node that starts with a wrong date takes all records for old. An archive must not lose any
  // so.
  const bool young = env_.clock->Monotonic() - started_ < static_cast<Micros>(keep);
  const bool guarded = journal && young && table.recovery_days() != 0;
  const uint64_t aging_through = guarded ? replica.ArchivedOf(stream.space()) : UINT64_MAX;
  const bool has_old =
      aging_through > tally.trimmed && shifts.Before(now, keep + keep / 16) >= searched.oldest;
  if (!too_long && !has_spare && !has_old) return;
  const Search search{.place = place,
                      .buckets = replica.machine()->buckets(),
                      .trimmed = tally.trimmed,
                      .min_stamp = shifts.Before(now, keep),
                      .aging_through = aging_through,
                      .min_offset = too_long ? tally.end_offset() - (share - share / 8) : 0,
                      .spare = spare,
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
  env_.engine->Get(
      partition::StreamRowKey(search.place.second, search.buckets, middle),
      lifetime_.Guard([this, next = search, middle](const auto& value) mutable {
        const bool found = value.ok() && value->has_value();
        const auto row = partition::DecodeStreamRow(found ? std::string_view(**value) : "");
        if (!row.ok()) {
          // An absent row is no failure: it was trimmed meanwhile.
          const absl::Status why = found ? row.status() : value.status();
          if (!why.ok()) env_.failing->Failed("trim", next.place.first, why.message());
          if (const auto here = replicas_.find(next.place.first); here != replicas_.end()) {
            here->second->FoundDamaged(why);
          }
          --searches_;
          return;
        }
        const partition::Stamp stamp = row->origin.stamp;
        const bool needless = (stamp < next.min_stamp && middle <= next.aging_through) ||
                              (middle <= next.spare.through && stamp < next.spare.before);
        if (needless || row->offset < next.min_offset) {
          next.loses = !needless;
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
    searched_[search.place] = {search.high_stamp, search.spare};
    return;
  }
  command::Command command;
  command.mutable_trim_stream()->set_space(search.place.second);
  command.mutable_trim_stream()->set_through(search.high - 1);
  command.mutable_trim_stream()->set_offset(search.high_offset);
  found->second->Propose(&command, lifetime_.Guard([this, search](const Proposed& proposed) {
    env_.failing->NoteProposal("trim", search.place.first, proposed.code, proposed.message);
    if (proposed.code != api::OK) return;
    searched_[search.place] = {search.high_stamp, search.spare};
    ++env_.metrics->stream_trims;
    if (search.loses) ++env_.metrics->stream_early_trims;
  }));
}

}  // namespace fastpath::node
