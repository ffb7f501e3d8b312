#include "tests/sim/regions/random_run.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <vector>

#include "node/node.h"
#include "partition/protocol/group_id.h"
#include "tests/sim/regions/writers.h"

namespace fastpath::sim {
namespace {

constexpr int kRoundsOfARun = 4;
constexpr Micros kQuietLimit = 3 * kHour;
constexpr Micros kSmallEffort = 10;
constexpr int kGroupsOfARegionLimit = 7;

// Takes the sizes of buffers and the speeds of disks from the runs of a single cluster.
void DrawStorage(Scenario& scenario) {
  const Scenario drawn = Draw(scenario.seed);
  scenario.disk_max = std::min<Micros>(drawn.disk_max, 5'000);
  scenario.torn_percent = drawn.torn_percent;
  scenario.segment_bytes = drawn.segment_bytes;
  scenario.flush_log_bytes = drawn.flush_log_bytes;
  scenario.late_read_one_in = drawn.late_read_one_in;
  scenario.stall_one_in = drawn.stall_one_in;
  scenario.raft_memory_bytes = drawn.raft_memory_bytes;
  scenario.catchup_bytes = drawn.catchup_bytes;
}

std::vector<Shape> DrawShapes(testing::SimRandom& random) {
  std::vector<Shape> shapes(random.OneIn(3) ? 4 + random.Below(2) : 2 + random.Below(2));
  for (Shape& shape : shapes) {
    shape.nodes = random.OneIn(3) ? 3 : 1;
    shape.groups = 1 + static_cast<uint32_t>(random.Below(3));
    if (random.OneIn(3)) shape.stream_bytes = 4 << 10;
    shape.edit = DrawStorage;
  }
  return shapes;
}

FabricOptions DrawLosses(uint64_t seed) {
  FabricOptions fabric = Draw(seed).fabric;
  fabric.latency_max = std::min<Micros>(fabric.latency_max, fabric.latency_min + 3'000);
  fabric.break_ppm /= 10;
  return fabric;
}

class RegionsRun {
 public:
  explicit RegionsRun(uint64_t seed)
      : random_(HashBytes("regions", seed)),
        shapes_(DrawShapes(random_)),
        trial_(seed, shapes_, 2 + random_.Below(shapes_.size() - 1), DrawLosses(seed)),
        skews_(random_.OneIn(2)) {
    for (SimRegion& region : trial_.regions()) {
      writers_.emplace_back(&trial_, &region, random_.Next());
      operators_.push_back(region.NewClient());
      nemeses_.emplace_back(region.scenario(), &trial_.loop(), &region.cluster(), &trial_.fabric(),
                            std::vector<HostId>(), &trial_.trace());
      for (PlaceId other = 0; other < region.place(); ++other) {
        trial_.fabric().SetDistance(region.place(), other, Upto(100'000));
      }
    }
  }

  RegionsReport Run(bool brief) {
    for (int round = 0; round < (brief ? 1 : kRoundsOfARun) && !Failed(); ++round) {
      PlayRound();
      if (!brief && !Failed()) BeQuiet();
    }
    if (!Failed()) AwaitComparisons();
    if (!Failed()) trial_.Finish();
    if (!brief && !Failed()) AwaitSweep();
    for (const Written& write : trial_.ledger().writes()) {
      if (write.possible()) ++report_.counts[write.state == Written::kDone ? "writes" : "unknown"];
    }
    for (const SimRegion* region : trial_.members()) {
      report_.counts["conflicts"] += trial_.stream(*region).conflicts();
    }
    report_.hash = trial_.Hash();
    return report_;
  }

 private:
  static bool Failed() { return ::testing::Test::HasFailure(); }
  Micros Upto(Micros limit) { return static_cast<Micros>(random_.Below(limit)); }
  SimRegion& AnyMember() { return *trial_.members()[random_.Below(trial_.members().size())]; }
  void Note(const char* what) {
    ++report_.counts[what];
    trial_.trace().Event(trial_.loop().Now(), what, 0);
  }

  void Pass(Micros duration, bool busy) {
    trial_.RunFor(duration);
    ExpectNoFalseAlarm();
    const Micros spent = duration * static_cast<Micros>(trial_.members().size());
    report_.cluster_time += spent;
    report_.busy_time += busy ? spent : 0;
  }

  // A node's count ends with its process, so this runs before every fault.
  void ExpectNoFalseAlarm(bool after_rollback = false) {
    for (SimRegion* region : trial_.members()) {
      for (size_t place = 0; place < region->cluster().size(); ++place) {
        const node::Node* process = region->cluster().process(place);
        if (process == nullptr) continue;
        EXPECT_EQ(process->metrics().region_differences, 0u) << region->name();
        const uint64_t alarms = process->built() ? process->region_links().alarms() : 0;
        const uint64_t before = std::exchange(alarms_[region->cluster().host(place)], alarms);
        EXPECT_TRUE(after_rollback || alarms <= before)
            << region->name() << " has met another history";
      }
    }
  }

  // No member may take itself for lost, either.
  void AwaitComparisons() {
    const int64_t from_s = trial_.InSeconds(kSkewLimit / kSecond);
    for (SimRegion* region : trial_.members()) {
      const auto equal = [&] { return region->Comparison(kShared).equal_s() > from_s; };
      EXPECT_TRUE(trial_.members().size() == 1 || trial_.WaitFor(equal))
          << region->name() << ": " << region->Comparison(kShared).ShortDebugString();
      api::Request request;
      request.mutable_region();
      EXPECT_EQ(region->AskMeta(request).reply.region().lost_size(), 0) << region->name();
    }
    ExpectNoFalseAlarm();
  }

  void StartWriters(uint32_t lanes, Micros pause) {
    for (const SimRegion* region : trial_.members()) writers_[region->place()].Start(lanes, pause);
  }

  void Settle() {
    for (Writers& writers : writers_) writers.Stop();
    if (!Failed()) trial_.Settle();
  }

  // Members change in the middle of the faults, and the change is completed after them.
  void PlayRound() {
    StartWriters(1 + static_cast<uint32_t>(random_.Below(2)), 50'000 + Upto(400'000));
    InflictFor(2 * kSecond + Upto(8 * kSecond));
    const std::function<void()> complete = BeginChangeOfMembers();
    InflictFor(2 * kSecond + Upto(8 * kSecond));
    trial_.Heal();
    complete();
    if (Failed()) return;
    StartWriters(1, 300'000);
    Pass(2 * kSecond, /*busy=*/true);
    Settle();
  }

  // Roughly the processor time of a quiet second, as a number of idle nodes. Large worlds get short
  // quiet phases.
  Micros Effort() {
    size_t nodes = 0;
    for (const Shape& shape : shapes_) nodes += shape.nodes;
    size_t links = 0;
    for (SimRegion* region : trial_.members()) {
      links += static_cast<size_t>(region->Map().groups_size()) * (trial_.members().size() - 1);
    }
    return static_cast<Micros>(1 + nodes + links / 4);
  }

  // A few writes go on. Often a region is away meanwhile, so the others must keep their tombstones.
  void BeQuiet() {
    const Micros effort = Effort();
    StartWriters(1, 30 * kSecond);
    if (random_.OneIn(effort > kSmallEffort ? 4 : 2)) {
      Note("absences");
      trial_.Isolate(AnyMember());
      Pass(Upto(6 * kMinute), /*busy=*/false);
      trial_.Heal();
    }
    Pass(Upto(std::min(kQuietLimit, 600 * kHour / (effort * effort * effort))), /*busy=*/false);
    Settle();
  }

  // Items that expire leave new tombstones, so it first outlasts them.
  void AwaitSweep() {
    Pass(kLongestLife_s * kSecond, /*busy=*/false);
    trial_.AwaitNoTombstones();
    Settle();
  }

  // ----------------------------------------------------------------------- faults

  void InflictFor(Micros duration) {
    for (const Micros end = trial_.loop().Now() + duration; trial_.loop().Now() < end;) {
      Pass(Upto(2 * kSecond), /*busy=*/true);
      SimRegion& region = AnyMember();
      const uint64_t roll = random_.Below(10);
      if (roll < 4) {
        ChangeLinks(region, trial_[random_.Below(shapes_.size())]);
      } else if (roll < 8) {
        HurtNodes(region);
      } else if (roll == 8) {
        OrderSplit(region);
      } else if (skews_) {
        Note("skews");
        const Micros limit = random_.OneIn(3) ? kSkewLimit : kSkewLimit / 10;
        region.Skew(Upto(2 * limit) - limit);
      }
    }
  }

  void ChangeLinks(const SimRegion& region, const SimRegion& other) {
    if (random_.OneIn(3)) return trial_.Heal(region, other);
    if (&region != &other && random_.OneIn(3)) {
      Note("narrowings");
      return trial_.fabric().SetBandwidth(region.place(), other.place(),
                                          32'000 << random_.Below(6));
    }
    Note("cuts");
    if (&region == &other) return trial_.Isolate(region);
    if (random_.OneIn(2)) return trial_.Cut(region, other);
    trial_.fabric().BlockPlaces(region.place(), other.place());
  }

  void HurtNodes(const SimRegion& region) {
    static constexpr Fault kKinds[] = {Fault::kCrashLeader, Fault::kCrash,   Fault::kPowerCut,
                                       Fault::kPowerCutAll, Fault::kIsolate, Fault::kSlowDisk,
                                       Fault::kPause,       Fault::kReset,   Fault::kHalfOpen};
    const Fault fault = kKinds[random_.Below(std::size(kKinds))];
    if (nemeses_[region.place()].Inflict(fault, Upto(4 * kSecond))) Note("node faults");
  }

  // These calls do not wait, and may fail. So their work meets the next faults.
  void Order(const SimRegion& region, api::Request request, client::internal::Core::Done done) {
    operators_[region.place()]->core().Call(
        std::move(request), SimRegion::Target::Group(kMetaGroup), 5 * kSecond, std::move(done));
  }

  void OrderSplit(const SimRegion& region) {
    api::Request request;
    request.mutable_map();
    Order(region, request, [this, &region](const SimRegion::Answer& answer) {
      const auto& groups = answer.reply.map().groups();
      if (groups.size() < 2 || groups.size() > kGroupsOfARegionLimit) return;
      api::Request order;
      const int chosen = 1 + static_cast<int>(random_.Below(groups.size() - 1));
      order.mutable_cluster()->mutable_split()->add_groups(groups[chosen].group());
      Order(region, order, [this](const SimRegion::Answer& ordered) {
        if (Ok(ordered)) Note("splits");
      });
    });
  }

  // ---------------------------------------------------------------------- members

  // Returns the function that completes the change.
  std::function<void()> BeginChangeOfMembers() {
    const std::vector<SimRegion*>& members = trial_.members();
    for (SimRegion& region : trial_.regions()) {
      const bool spare = std::ranges::count(members, &region) == 0;
      if (spare && (members.size() == 1 || random_.OneIn(2))) return BeginJoin(region);
    }
    if (random_.OneIn(3)) return BeginRollback(AnyMember());
    if (random_.OneIn(2)) return [] {};
    return random_.OneIn(2) ? BeginLeave(AnyMember()) : BeginDeath(AnyMember());
  }

  void OrderChange(const std::function<void(api::RegionRequest&)>& fill) {
    api::Request request;
    request.mutable_region()->set_table(kShared);
    fill(*request.mutable_region());
    Order(*trial_.members()[0], request, [](const SimRegion::Answer&) {});
  }

  std::function<void()> BeginJoin(SimRegion& region) {
    Note("joins");
    if (random_.OneIn(2)) trial_.Heal();
    OrderChange([&](api::RegionRequest& request) { request.set_add(region.name()); });
    return [this, &region] { trial_.Admit(region); };
  }

  std::function<void()> BeginLeave(SimRegion& region) {
    Note("leaves");
    trial_.Leaves(region);
    OrderChange(
        [&](api::RegionRequest& request) { request.mutable_remove()->set_name(region.name()); });
    return [this, &region] {
      trial_.Expel(region, /*force=*/false);
      writers_[region.place()].Stop();
      const auto deleted = [&] {
        const SimRegion::Answer answer = region.DeleteTable(kShared);
        return Ok(answer) || answer.reply.code() == api::TABLE_NOT_FOUND;
      };
      EXPECT_TRUE(trial_.WaitFor(deleted)) << region.name() << " keeps its table";
    };
  }

  // A new cluster takes the addresses of the dead one, before or after its removal.
  std::function<void()> BeginDeath(SimRegion& region) {
    Note("deaths");
    trial_.Dies(region);
    writers_[region.place()].Stop();
    region.Destroy();
    SetAbsent(region, true);  // A fault that ends must not start a node.
    return [this, &region] {
      const bool returns_first = random_.OneIn(2);
      if (!returns_first) trial_.Expel(region, /*force=*/true);
      Pass(5 * kSecond, /*busy=*/true);
      SetAbsent(region, false);
      region.Start();
      old_operators_.push_back(std::exchange(operators_[region.place()], region.NewClient()));
      if (returns_first) trial_.Expel(region, /*force=*/true);
    };
  }

  // The disks are saved in the middle of the faults. The region's writers go on after its return.
  std::function<void()> BeginRollback(SimRegion& region) {
    Note("rollbacks");
    region.SaveDisks();
    return [this, &region] {
      Pass(8 * kSecond, /*busy=*/true);  // A silent peer could not show its witnesses.
      const Written& lost = trial_.Write(region, {Change::kPut, "rolled back"});
      trial_.Dies(region);
      SimRegion& sound = *trial_.members()[0];
      trial_.AwaitWriter(sound, lost);
      region.RollBack();
      old_operators_.push_back(std::exchange(operators_[region.place()], region.NewClient()));
      ASSERT_TRUE(trial_.WaitFor([&] { return region.Diverged(kShared); })) << region.name();
      writers_[region.place()].Stop();
      trial_.RunFor(5 * kSecond);  // Their last writes must not reach the new copy.
      api::RegionResult::Salvaged saved;
      ASSERT_TRUE(trial_.WaitFor([&] { return Ok(sound.DiscardCopy(kShared, region, saved)); }));
      trial_.Admit(region);
      ExpectNoFalseAlarm(/*after_rollback=*/true);
    };
  }

  static void SetAbsent(SimRegion& region, bool absent) {
    for (size_t node = 0; node < region.cluster().size(); ++node) {
      region.cluster().SetAbsent(node, absent);
    }
  }

  testing::SimRandom random_;
  const std::vector<Shape> shapes_;
  Trial trial_;
  const bool skews_;
  // These three are by place.
  std::deque<Writers> writers_;
  std::deque<Nemesis> nemeses_;
  std::vector<std::unique_ptr<ClientHost>> operators_;
  std::vector<std::unique_ptr<ClientHost>> old_operators_;
  std::map<HostId, uint64_t> alarms_;  // At the last look.
  RegionsReport report_;
};

}  // namespace

RegionsReport RunRandomRegions(uint64_t seed, bool brief) { return RegionsRun(seed).Run(brief); }

}  // namespace fastpath::sim
