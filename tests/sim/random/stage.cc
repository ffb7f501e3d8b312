#include "tests/sim/random/stage.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "partition/commands/command_version.h"
#include "partition/placement/growth.h"

namespace fastpath::sim::mix {
namespace {

constexpr uint32_t kReleasedVersions[] = {28, 29};
constexpr size_t kSharedHosts = 3;
constexpr Micros kSlowPace = 8;  // Such rounds outlast the generations of sessions and answers.

uint32_t Most(const Plan& plan, uint32_t PartKind::*field) {
  uint32_t most = 0;
  for (const std::string& part : plan.parts) most = std::max(most, AllKinds().at(part).*field);
  return most;
}

}  // namespace

Stage::Stage(Plan chosen) : plan(std::move(chosen)), random_(HashBytes("stage", plan.seed)) {
  if (random_.OneIn(12)) pace = kSlowPace;
  std::vector<Shape> shapes = {DrawShape(/*is_home=*/true)};
  const uint32_t released = kReleasedVersions[random_.Below(std::size(kReleasedVersions))];
  programs.assign(shapes[0].nodes, plan.Has("upgrade") ? released : partition::kCommandVersion);
  for (size_t node = 0; plan.Has("hosts") && node < shapes[0].nodes; ++node) {
    hosts.push_back(absl::StrCat("host", node % kSharedHosts));
  }
  if (plan.Has("global")) {
    for (uint64_t more = 1 + random_.Below(1 + random_.Below(4)); more > 0; --more) {
      shapes.push_back(DrawShape(/*is_home=*/false));
    }
    const size_t members = 2 + random_.Below(shapes.size() - 1);
    world_ = trial_ = std::make_shared<Trial>(plan.seed, shapes, members, DrawFabric());
  } else {
    world_ = std::make_shared<World>(plan.seed, shapes, DrawFabric());
  }
  if (plan.Has("stretched")) SpreadZones();
  std::filesystem::create_directory(folder.name());
  store->fate = [this](const std::string&, const backup::FilePath&) { return FateOfStorage(); };
  RenewHome();
}

void Stage::RenewHome() {
  Scenario scenario = region().scenario();
  scenario.seed = random_.Next();
  scenario.clients = 0;
  region().RenewClient();
  home_ = std::make_unique<Simulation>(scenario, world_.get(), &region().cluster());
}

void Stage::AddClient(HostId host) {
  clients.insert(host);
  home_->nemesis().AddClient(host);
  if (plan.Has("stretched"))
    world_->fabric().PutInPlace(host, PlaceOfZone(random_.Below(kStretchedRegions)));
}

// The manual allows 150 ms of round trip, and the fabric adds its own latency.
void Stage::SpreadZones() {
  Fabric& fabric = world_->fabric();
  for (size_t node = 0; node < region().cluster().size(); ++node)
    fabric.PutInPlace(region().cluster().host(node), PlaceOfZone(node % kStretchedRegions));
  for (size_t zone = 1; zone < kStretchedRegions; ++zone) {
    for (PlaceId other = 0; other < PlaceOfZone(zone); ++other)
      fabric.SetDistance(PlaceOfZone(zone), other, static_cast<Micros>(random_.Below(55'000)));
  }
  region().Restart();  // Running nodes would rightly say that their links have become slow.
}

Shape Stage::DrawShape(bool is_home) {
  const Scenario drawn = Draw(random_.Next());
  Shape shape{.nodes = random_.OneIn(3) ? 3u : 1u, .groups = drawn.groups};
  if (is_home) shape.nodes = std::max(drawn.nodes, Most(plan, &PartKind::nodes));
  if (is_home && random_.OneIn(20) && !plan.Has("global")) shape.groups = 16;
  uint32_t replicas = drawn.replication_factor;
  if (is_home && plan.Has("stretched")) {
    replicas = random_.OneIn(3) ? 5 : 3;
    shape.nodes += replicas - 3 + random_.Below(shape.nodes == 3 ? 3 : 1);
  }
  if (is_home && plan.Has("grow")) shape.spares = shape.nodes - replicas;
  shape.edit = [this, drawn, shape, replicas, is_home](Scenario& scenario) {
    const Scenario given = std::exchange(scenario, drawn);
    scenario.host_prefix = given.host_prefix;
    scenario.configure = given.configure;
    scenario.nodes = shape.nodes;
    scenario.groups = shape.groups;
    scenario.replication_factor = replicas;
    DrawLimits(scenario, is_home);
    if (is_home && plan.Has("stretched")) Stretch(scenario);
  };
  return shape;
}

// Small limits make rare paths common. Draw has already chosen those of the log and of Raft.
void Stage::DrawLimits(Scenario& scenario, bool is_home) {
  testing::SimRandom dice(scenario.seed);
  if (dice.OneIn(3)) scenario.replace_after = 3 * kSecond;
  if (dice.OneIn(3)) scenario.move_bytes_per_second = 256 << 10;
  // Many faults then outlast that time, so nodes come back to groups that have left them.
  if (plan.Has("grow") || plan.Has("zone-loss")) {
    scenario.replace_after = 3 * kSecond;
    scenario.fault_max += 3 * kSecond;
  }
  if (plan.Has("short-journals")) scenario.stream_bytes = 4 << 10;
  // Such a cluster also splits by itself when its spare nodes join.
  const bool grows = is_home && plan.Has("grow") && plan.Has("split") && !plan.Has("upgrade") &&
                     !plan.Has("global") && scenario.replication_factor == 3;
  if (grows) {
    scenario.groups = placement::kFirstGroups;
    scenario.split.lasting_s = 1;
    scenario.split.postpone = kSecond;
  }
  scenario.configure = [this, dice, is_home, grows, named = scenario.configure](
                           size_t node, node::NodeOptions& options) {
    testing::SimRandom again = dice;
    if (plan.Has("global")) named(node, options);
    if (is_home) options.command_version = programs[node];
    if (is_home && !hosts.empty()) options.host = hosts[node];
    if (grows) options.groups.reset();
    if (is_home) options.suspects = suspects;
    if (again.OneIn(3)) options.limits.snapshots_in = 1 + again.Below(2);
    if (again.OneIn(3)) options.limits.snapshots_out = 1 + again.Below(2);
    if (again.OneIn(3)) options.limits.snapshot_window = 1;
    if (again.OneIn(3)) options.journal_time_every = kSecond;
    options.limits.follow_key_share = !again.OneIn(3);
  };
}

FabricOptions Stage::DrawFabric() const {
  FabricOptions fabric = Draw(plan.seed).fabric;
  if (!plan.Has("lossy")) {
    fabric.late_ppm = fabric.break_ppm = fabric.vanish_ppm = fabric.duplicate_ppm =
        fabric.reorder_ppm = 0;
  }
  return fabric;
}

WatchedStore::Fate Stage::FateOfStorage() {
  if (storage_delay > 0) world_->RunFor(static_cast<Micros>(random_.Below(storage_delay)));
  if (storage_fails_one_in == 0 || !random_.OneIn(storage_fails_one_in))
    return WatchedStore::kWorks;
  return random_.OneIn(2) ? WatchedStore::kFails : WatchedStore::kLosesAnswer;
}

}  // namespace fastpath::sim::mix
