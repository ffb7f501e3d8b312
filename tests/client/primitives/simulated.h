// Real Client objects in a simulated cluster. simulated.cc replaces client/internal/io/loop.cc, so
// that the core of a Client runs on simulated time and network. Do not call Wait(): time passes
// only in Run().
//
// Threads: one. A simulation outlives its clients. Only one simulation at a time can have clients.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/client.h"
#include "client/primitives/log_clock.h"
#include "tests/sim/scripted.h"

namespace fastpath::client {

// A program with a client and clocks of its own.
struct Program {
  Program(sim::Simulation& simulation, const std::string& name, Milliseconds deadline);

  // The error of its wall clock, in microseconds.
  int64_t wall_offset = 0;
  sim::ClientHost* host = nullptr;
  std::optional<Client> client;
  LogClockPtr clock;
};

class SimulatedCluster {
 public:
  // Starts three nodes, and creates the tables "items" (for primitives) and "counters".
  explicit SimulatedCluster(uint64_t seed, uint32_t groups = 2);
  ~SimulatedCluster();

  // `deadline`: the default of its client's operations.
  Program& Add(const std::string& name, Milliseconds deadline = std::chrono::seconds(30));
  sim::Simulation& simulation() { return simulation_; }
  testing::SimRandom& random() { return random_; }
  // The true time, which correct wall clocks show.
  int64_t Now() { return simulation_.loop().Now(); }
  int64_t TrueWall() { return testing::SimClock::kEpoch + Now(); }
  void RunFor(Micros duration) { simulation_.RunFor(duration); }

  // Runs the operation to its end, in simulated time.
  template <class T>
  Result<T> Run(Operation<T> operation) {
    std::optional<Result<T>> result;
    std::move(operation).Then([&result](Result<T> r) { result = std::move(r); });
    simulation_.loop().RunUntil([&] { return result.has_value(); });
    return *std::move(result);
  }

  // Splits every data group, and waits until the map shows that. It does not force the splits.
  void SplitAll();
  // For this time, kills and restarts the leaders of random groups.
  void KillLeadersFor(Micros duration);
  uint64_t kills() const { return kills_; }
  // Heals the cluster, then checks that the replicas agree and that the clients in the background
  // got true answers.
  void ExpectAllIsWell() { sim::ExpectAllIsWell(simulation_); }

 private:
  const uint32_t groups_;
  sim::Simulation simulation_;
  testing::SimRandom random_;
  std::deque<Program> programs_;
  uint64_t kills_ = 0;
};

// Repeats an action in a program until it is told to finish. It must outlive the operations that it
// has begun: the cluster's Finish waits for them.
class Busy {
 public:
  Busy(SimulatedCluster& cluster, Program& program) : cluster_(cluster), program_(program) {}
  virtual ~Busy() = default;
  void Begin() { Later(0); }
  void Finish() { finishing_ = true; }
  bool idle() const { return idle_; }

 protected:
  virtual void Act() = 0;  // Must call Later in the end.
  void Later(Micros pause) {
    program_.host->executor().At(program_.host->Now() + pause, [this] {
      if (!finishing_) return Act();
      idle_ = true;
    });
  }
  Micros LaterThan(Micros least, Micros most) {
    return least +
           static_cast<Micros>(cluster_.random().Below(static_cast<uint64_t>(most - least)));
  }

  SimulatedCluster& cluster_;
  Program& program_;

 private:
  bool finishing_ = false;
  bool idle_ = false;
};

template <class Actors>
void Begin(Actors& actors) {
  for (auto& actor : actors) actor.Begin();
}
template <class Actors>
void Finish(SimulatedCluster& cluster, Actors& actors) {
  for (auto& actor : actors) actor.Finish();
  const auto idle = [&] {
    return std::all_of(actors.begin(), actors.end(),
                       [](const auto& actor) { return actor.idle(); });
  };
  EXPECT_TRUE(cluster.simulation().WaitFor(idle, 60 * sim::kSecond));
}

inline constexpr char kItems[] = "items";
inline constexpr char kCounters[] = "counters";

inline constexpr Micros kHour = 3'600 * sim::kSecond;

// For a parameterized suite: SeedCount(count) seeds from FASTPATH_SEED on, or from 1.
std::vector<uint64_t> SuiteSeeds(size_t count);

}  // namespace fastpath::client
