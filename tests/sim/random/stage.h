// The state that the workloads and faults of one run share. The first region is their home. There
// are further regions only in runs with the workload `global`.
//
// Threads: one.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "partition/apply/suspects.h"
#include "tests/sim/backup/archive_site.h"
#include "tests/sim/placement_watch.h"
#include "tests/sim/random/plan.h"
#include "tests/sim/regions/trial.h"

namespace fastpath::sim::mix {

using Tally = std::map<std::string, uint64_t>;  // How often each kind of event has happened.

class Stage {
 public:
  explicit Stage(Plan chosen);  // Draws sizes and limits, and starts the clusters.

  World& world() { return *world_; }
  Trial& trial() { return *trial_; }  // Requires the workload `global`.
  SimRegion& region() { return (*world_)[0]; }
  Simulation& home() { return *home_; }
  // Replaces the clients and the nemesis of the two above, as after a disaster.
  void RenewHome();
  void AddClient(HostId host);  // Cuts may then hit it. In a stretched cluster it gets any zone.
  // The first zone of a stretched cluster is the home region's place. The others follow all
  // regions.
  PlaceId PlaceOfZone(size_t zone) { return zone == 0 ? 0 : world_->regions().size() + zone; }

  const Plan plan;
  Micros pace = 1;                 // Pauses and rounds are so many times as long as usual.
  std::vector<uint32_t> programs;  // Each home machine's command version, from its next start on.
  std::vector<std::string> hosts;  // Likewise its `node.host`. Without the fault `hosts`: none.
  std::map<std::string, partition::Suspects>
      suspects;  // Likewise all machines' records of crashes.

  std::set<HostId> clients;  // See AddClient.
  uint64_t round = 0;
  bool busy = false;                      // Workloads and faults may begin new work.
  bool disturbed = false;                 // A fault of this round has begun.
  bool hurt = false;                      // The same for a fault that is not gentle.
  bool frozen = false;                    // A node is, perhaps for minutes after the busy time.
  std::function<void()> provoke = [] {};  // Lets a fault strike within a few messages.

  Names tables;  // Other workloads may add features to these.
  std::map<std::string, std::vector<std::string>> warnings;  // From jobs outside the nodes' logic.
  Tally tally;

  // The nodes' backup folder, and its faults.
  const testing::TempDirectory temporary;
  const std::shared_ptr<WatchedStore> store = std::make_shared<WatchedStore>();
  const backup::Location folder{backup::FilePath(temporary.path()) / "folder", store};
  Micros storage_delay = 0;
  uint64_t storage_fails_one_in = 0;

 private:
  Shape DrawShape(bool is_home);
  void SpreadZones();
  void DrawLimits(Scenario& scenario, bool is_home);
  FabricOptions DrawFabric() const;
  WatchedStore::Fate FateOfStorage();

  testing::SimRandom random_;
  std::shared_ptr<Trial> trial_;
  std::shared_ptr<World> world_;
  std::unique_ptr<Simulation> home_;
};

}  // namespace fastpath::sim::mix
