#include "partition/apply/clocks.h"

#include <string>
#include <utility>

#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/regions/clock_row.h"
#include "partition/regions/merge.h"
#include "partition/rows/ttl.h"

namespace fastpath::partition {
namespace {

absl::StatusOr<regions::ClockRow> ClockRowIn(Cell& row) {
  return regions::DecodeClockBody(row.header().version, row.Encoded());
}

}  // namespace

absl::StatusOr<regions::Clock> ClockAt(const api::Table& table, Cell& item, Stamp stamp) {
  Require(item.clock() != nullptr && item.clock()->asked(), "a clock row is read with its item");
  Cell& stored = *item.clock();
  const absl::StatusOr<regions::ClockRow> row =
      stored.present() ? ClockRowIn(stored) : regions::ClockRow();
  if (!row.ok()) return row.status();
  return regions::ClockOfRows(table, row->clock, item.present() ? &item.header() : nullptr, stamp);
}

void StoreClock(Cell& item, const regions::Clock& clock, bool tombstone, Stamp stamp) {
  item.clock()->ReplaceOwned(regions::EncodeClockBody(tombstone, regions::EncodeClock(clock)),
                             {stamp, 0});
}

std::optional<regions::Increments> TryGlobalWrite(const api::Table& table,
                                                  const command::Write* write, Stamp stamp,
                                                  Cell& item, Cell& after,
                                                  command::Outcome& outcome) {
  const bool updates = write != nullptr && write->has_update();
  const bool checks = write != nullptr && write->has_check();
  if (outcome.code() != api::OK || checks || (updates && !after.present())) return std::nullopt;
  absl::StatusOr<regions::Increments> increments =
      regions::FindIncrements(table, updates ? &write->update().update() : nullptr,
                              item.EncodedAt(stamp), after.EncodedIfPresent());
  if (increments.ok()) return *std::move(increments);
  outcome.Clear();
  Refuse(outcome, api::INVALID, ToStd(increments.status().message()));
  return std::nullopt;
}

absl::Status AdvanceClock(const GroupState& state, const api::Table& table, Cell& item,
                          std::string_view after, regions::Increments increments, Stamp stamp) {
  absl::StatusOr<regions::Clock> clock = ClockAt(table, item, stamp);
  if (!clock.ok()) return clock.status();
  const bool expired =
      increments.only && ValueHeader{stamp, ExpirySeconds(table, after, stamp)}.ExpiredAt(stamp);
  const regions::LocalWrite write{.id = {stamp, table.regions().own()},
                                  .before = item.EncodedAt(stamp),
                                  .after = after,
                                  .increments = std::move(increments),
                                  .floor = regions::LinksOf(state.links, table.space()).floor(),
                                  .may_yield = state.catalog.version() >= kYieldingVersion,
                                  .expired = expired};
  StoreClock(item, regions::Written(*std::move(clock), write), after.empty(), stamp);
  return absl::OkStatus();
}

absl::Status ExpireClock(const api::Table& table, Cell& item, Stamp stamp) {
  const absl::StatusOr<regions::Clock> clock = ClockAt(table, item, stamp);
  if (clock.ok()) StoreClock(item, *clock, /*tombstone=*/true, stamp);
  return clock.status();
}

void LocateDropTombstones(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::DropTombstones& drop = step.command->drop_tombstones();
  const api::Table* table = state.catalog.FindSpace(drop.space());
  if (table == nullptr || !table->has_regions()) return;
  for (const std::string& key : drop.keys()) {
    const std::optional<storage::DataKeyParts> parts = storage::ParseDataKey(key);
    if (parts.has_value() && parts->space == table->regions().clock_space() &&
        state.catalog.Owns(storage::BucketOf(parts->hash))) {
      step.named.push_back(chunk.overlay.Touch(key));
    }
  }
}

absl::Status EvaluateDropTombstones(const GroupState& state, ChunkStep& step) {
  const Stamp floor =
      regions::LinksOf(state.links, step.command->drop_tombstones().space()).floor();
  for (Cell* cell : step.named) {
    if (!cell->present()) continue;
    const absl::StatusOr<regions::ClockRow> row = ClockRowIn(*cell);
    if (!row.ok()) return row.status();
    if (!row->MayGo(floor)) continue;
    cell->Remove();
    step.outcome->set_purged(step.outcome->purged() + 1);
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
