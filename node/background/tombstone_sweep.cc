#include "node/background/tombstone_sweep.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/replica/replica.h"
#include "partition/regions/clock_row.h"

namespace fastpath::node {
namespace {

constexpr Micros kTombstoneLook_us = 1'000'000;
constexpr Micros kTombstonePause_us = 10'000'000;  // At least, before each walk of a table.
constexpr Micros kTombstonePausePerRow_us = 5'000;

struct TombstoneCount {
  uint64_t rows = 0;  // All that stay.
  uint64_t kept = 0;  // The tombstones among them.
  partition::Stamp oldest = UINT64_MAX;

  void Add(const TombstoneCount& more) {
    rows += more.rows;
    kept += more.kept;
    oldest = std::min(oldest, more.oldest);
  }
};

class TombstoneWalk final : public TableWalker::Walk {
 public:
  TombstoneWalk(storage::SpaceId table, std::function<partition::Stamp()> floor, Metrics* metrics,
                std::function<void()> on_end)
      : table_(table), floor_(std::move(floor)), metrics_(metrics), on_end_(std::move(on_end)) {}

  bool ended() const { return ended_; }
  const TombstoneCount& count() const { return count_; }

  bool MakeCommand(const storage::ScanResult& page, command::Command& command) override {
    if (ended_) return false;
    command::DropTombstones& drop = *command.mutable_drop_tombstones();
    drop.set_space(table_);
    const partition::Stamp floor = floor_();
    page_ = {};
    last_page_ = !page.more;
    for (const auto& [key, value] : page.rows) {
      const auto row = partition::regions::DecodeClockRow(value);
      if (!row.ok() || row->MayGo(floor)) {  // Apply reports the damage.
        drop.add_keys(key);
      } else if (row->tombstone) {
        page_.Add({.rows = 1, .kept = 1, .oldest = row->changed});
      } else {
        ++page_.rows;
      }
    }
    if (drop.keys().empty()) EndPage();
    return !drop.keys().empty();
  }

  bool Applied(const command::Command& command) override {
    metrics_->tombstones_dropped += static_cast<uint64_t>(command.drop_tombstones().keys_size());
    EndPage();
    return !ended_;
  }

 private:
  // A page is read again if its command fails, so it counts only here.
  void EndPage() {
    count_.Add(page_);
    ended_ = last_page_;
    if (ended_) on_end_();
  }

  const storage::SpaceId table_;
  const std::function<partition::Stamp()> floor_;
  Metrics* const metrics_;
  const std::function<void()> on_end_;
  TombstoneCount count_;
  TombstoneCount page_;
  bool last_page_ = false;
  bool ended_ = false;
};

// The last walk over one table's clock rows.
struct SweptTable {
  storage::SpaceId table = 0;
  bool counted = false;
  TombstoneCount count;
  uint64_t journal_end = 0;  // When the walk began.
  Micros ended_at = 0;

  // A walk reads every clock row, so it waits for as many changes, or else for a time that grows
  // with the rows. An idle table is not walked again.
  bool Due(uint64_t journal_now, partition::Stamp floor, Micros now, KeyShare share) const {
    if (now - ended_at < kTombstonePause_us) return false;
    if (!counted || journal_now < journal_end) return true;
    const uint64_t work = journal_now - journal_end + (floor >= count.oldest ? count.kept : 0);
    return work > 0 &&
           (work >= count.rows || (now - ended_at) * share.Scale(Micros{1}) >=
                                      static_cast<Micros>(count.rows) * kTombstonePausePerRow_us);
  }
};

}  // namespace

struct TombstoneSweep::LedTables {
  std::map<storage::SpaceId, SweptTable> tables;  // By clock space.
  storage::SpaceId walked = 0;                    // The clock space of the latest walk.
};

TombstoneSweep::TombstoneSweep(const Environment& environment, TableWalker::Find find)
    : env_(environment), find_(std::move(find)), walker_(environment, find_, "tombstones") {}

TombstoneSweep::~TombstoneSweep() = default;

void TombstoneSweep::Changed(raft::GroupId group) {
  const Replica* replica = find_(group);
  const auto before = groups_.extract(group);
  auto led = std::make_unique<LedTables>();
  if (!before.empty()) led->walked = before.mapped()->walked;
  if (replica != nullptr && replica->serving() && group != raft::kMetaGroup) {
    for (const api::Table& table : replica->machine()->tables()) {
      if (!table.has_regions()) continue;
      const storage::SpaceId clocks = table.regions().clock_space();
      const bool known = !before.empty() && before.mapped()->tables.contains(clocks);
      led->tables[clocks] =
          known ? before.mapped()->tables.at(clocks)
                : SweptTable{.table = table.space(), .ended_at = env_.clock->Monotonic()};
    }
  }
  if (!led->tables.contains(led->walked)) walker_.Stop(group);
  if (led->tables.empty()) return;
  groups_[group] = std::move(led);
  Wake();
}

uint64_t TombstoneSweep::Kept(raft::GroupId group, storage::SpaceId table) const {
  const auto led = groups_.find(group);
  if (led == groups_.end()) return 0;
  for (const auto& [clocks, swept] : led->second->tables) {
    if (swept.table == table) return swept.count.kept;
  }
  return 0;
}

void TombstoneSweep::Wake() {
  if (waking_ || groups_.empty()) return;
  waking_ = true;
  env_.executor->At(env_.clock->Monotonic() + kTombstoneLook_us, lifetime_.Guard([this] {
    waking_ = false;
    for (const auto& [group, led] : groups_) Advance(group, *led);
    Wake();
  }));
}

// Takes the result of a walk that has ended, and begins the walk that has waited longest.
void TombstoneSweep::Advance(raft::GroupId group, LedTables& led) {
  const Micros now = env_.clock->Monotonic();
  if (const auto* walk = static_cast<const TombstoneWalk*>(walker_.WalkOf(group))) {
    if (!walk->ended()) return;
    SweptTable& swept = led.tables.at(led.walked);
    swept.counted = true;
    swept.count = walk->count();
    swept.ended_at = now;
    walker_.Stop(group);
  }
  const Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving()) return;
  const partition::StateMachine& machine = *replica->machine();
  SweptTable* next = nullptr;
  uint64_t next_end = 0;
  for (const api::Table& table : machine.tables()) {
    const auto found = led.tables.find(table.regions().clock_space());
    if (found == led.tables.end()) continue;
    SweptTable& swept = found->second;
    const uint64_t end = partition::TallyOf(machine.tallies(), table.journal().space()).last();
    if (!swept.Due(end, machine.links(table.space()).floor(), now, replica->key_share())) continue;
    if (next != nullptr && next->ended_at <= swept.ended_at) continue;
    next = &swept;
    next_end = end;
    led.walked = found->first;
  }
  if (next == nullptr) return;
  next->journal_end = next_end;
  StartWalk(group, machine.DataRange(led.walked), next->table);
}

void TombstoneSweep::StartWalk(raft::GroupId group, storage::KeyRange clocks,
                               storage::SpaceId table) {
  const auto floor = [this, group, table]() -> partition::Stamp {
    const Replica* replica = find_(group);
    return replica != nullptr && replica->serving() ? replica->machine()->links(table).floor() : 0;
  };
  const auto on_end = [this, group] {
    env_.executor->Post(lifetime_.Guard([this, group] {
      if (const auto led = groups_.find(group); led != groups_.end()) Advance(group, *led->second);
    }));
  };
  walker_.Start(group, std::move(clocks),
                std::make_unique<TombstoneWalk>(table, floor, env_.metrics, on_end));
}

}  // namespace fastpath::node
