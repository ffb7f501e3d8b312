// Helpers for global tables: one group stands for each region, and the test carries their states.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "partition/regions/clock.h"
#include "partition/regions/clock_row.h"
#include "partition/regions/links_row.h"
#include "tests/partition/changes/fixture.h"
#include "tests/partition/transact_fixture.h"

namespace fastpath::partition::testing {

inline constexpr uint32_t kClockSpace = 63;

inline api::Region RegionWithId(uint32_t id) {
  api::Region region;
  region.set_id(id);
  region.set_name("region" + std::to_string(id));
  region.set_cluster_id("cluster" + std::to_string(id));
  region.set_space(kSpace);
  return region;
}

// Table "items" with the counter "n", a stream of both images, and a journal of keys.
inline api::Table GlobalItems(uint32_t own, const std::vector<uint32_t>& ids = {1, 2},
                              uint64_t revision = 1) {
  api::Table table = TableOf(kTable, kSpace);
  table.set_revision(revision);
  *table.mutable_stream() = WatchedTable().stream();
  table.mutable_journal()->set_space(kJournalSpace);
  table.add_counters("n");
  table.mutable_regions()->set_own(own);
  table.mutable_regions()->set_clock_space(kClockSpace);
  for (const uint32_t id : ids) *table.mutable_regions()->add_members() = RegionWithId(id);
  return table;
}

// An empty item makes a tombstone.
inline api::ItemState StateOfKey(const std::string& key, const model::Item& item,
                                 const regions::Clock& clock) {
  api::ItemState state;
  *state.mutable_key() = K(S(key));
  state.set_item(model::EncodeItem(item));
  state.set_clock(regions::EncodeClock(clock));
  return state;
}

// It suits a group with all buckets, as the next command of `log`.
inline command::Command MergeAfter(const Log& log, uint32_t region, uint64_t merges,
                                   const std::vector<api::ItemState>& states) {
  command::Command command;
  command::Merge& merge = *command.mutable_merge();
  merge.set_space(kSpace);
  merge.set_region(region);
  merge.mutable_buckets()->set_last(UINT16_MAX);
  merge.set_merges(merges);
  merge.set_sender_stamp(log.stamp);
  merge.mutable_states()->Add(states.begin(), states.end());
  return command;
}

inline command::Command DropTombstonesOf(const std::vector<std::string>& keys) {
  command::Command command;
  command.mutable_drop_tombstones()->set_space(kSpace);
  for (const std::string& key : keys) {
    command.mutable_drop_tombstones()->add_keys(DataKeyOf(kClockSpace, S(key)));
  }
  return command;
}

// One region's copy of the table, in a group with all buckets.
struct RegionCopy : Group {
  explicit RegionCopy(uint32_t id, const std::vector<uint32_t>& ids = {1, 2}) : Group(1), own(id) {
    EXPECT_EQ(Change(GlobalItems(id, ids)), api::OK);
  }

  // Gives the table the next revision.
  api::Code Change(api::Table table) {
    table.set_revision(++revision);
    log.SetTable(table);
    return replica->Apply(log).code();
  }
  const command::Links& links() const { return replica->machine().links(kSpace); }
  command::Link LinkTo(uint32_t region) const {
    const command::Link* link = regions::FindLink(links(), region);
    return link != nullptr ? *link : command::Link();
  }
  command::Command MergeOf(uint32_t region, const std::vector<api::ItemState>& states) const {
    command::Command command = MergeAfter(log, region, LinkTo(region).merges(), states);
    command.mutable_merge()->mutable_buckets()->set_first(replica->machine().buckets().first);
    command.mutable_merge()->mutable_buckets()->set_last(replica->machine().buckets().last);
    return command;
  }

  api::ReadStatesRequest RequestBy(uint32_t asker) const {
    api::ReadStatesRequest request;
    request.set_table(kTable);
    *request.mutable_source() = RegionWithId(own);
    *request.mutable_asker() = RegionWithId(asker);
    return request;
  }
  StatesAnswer Read(const api::ReadStatesRequest& request) {
    std::optional<StatesAnswer> page;
    replica->machine().ReadStates(request, [&](auto answer) { page = answer.value(); });
    replica->Wait([&] { return page.has_value(); });
    return *page;
  }
  StatesAnswer Follow(uint32_t asker, uint64_t after, uint32_t limit = 0, uint32_t id = 0) {
    api::ReadStatesRequest request = RequestBy(asker);
    request.set_group(id);
    request.set_limit(limit);
    request.mutable_follow()->set_journal(kJournalSpace);
    request.mutable_follow()->set_after(after);
    return Read(request);
  }
  // The states of all pages of a scan.
  std::vector<api::ItemState> States(uint32_t limit = 0) {
    api::ReadStatesRequest request = RequestBy(own);
    request.set_limit(limit);
    request.mutable_scan();
    std::vector<api::ItemState> states;
    do {
      const api::ReadStatesResult page = Read(request).result;
      states.insert(states.end(), page.states().begin(), page.states().end());
      request.mutable_scan()->set_after(page.scan_after());
    } while (!request.scan().after().empty());
    return states;
  }
  // The winner's stamp is 0 if the key has no state.
  regions::Clock ClockOf(const std::string& key) {
    api::ReadStatesRequest request = RequestBy(own);
    *request.mutable_keys()->add_keys() = K(S(key));
    const api::ReadStatesResult page = Read(request).result;
    return page.states().empty() ? regions::Clock()
                                 : regions::DecodeClock(page.states(0).clock()).value();
  }
  std::vector<storage::KeyValue> ClockRows() {
    return replica->Rows(
        {storage::DataKey(kClockSpace, 0, {}, {}), storage::DataKey(kClockSpace + 1, 0, {}, {})});
  }

  // Merges the next page of the peer's journal, as a link would.
  command::Outcome Pull(RegionCopy& peer, uint32_t limit = 0) {
    const std::string position = LinkTo(peer.own).position();
    const api::ReadStatesResult page =
        peer.Follow(own, position.empty() ? 0 : std::stoull(position), limit).result;
    log.stamp = std::max(log.stamp, page.stamp());
    command::Command command = MergeOf(peer.own, {page.states().begin(), page.states().end()});
    command.mutable_merge()->set_position(std::to_string(page.after()));
    if (page.after() == page.last()) {
      command.mutable_merge()->set_mark(page.report().stamp());
      command.mutable_merge()->set_acknowledged(page.report().mark());
    }
    const command::Outcome outcome = Run(std::move(command));
    EXPECT_EQ(outcome.code(), api::OK) << outcome.message();
    return outcome;
  }

  const uint32_t own;
  uint64_t revision = 0;
};

}  // namespace fastpath::partition::testing
