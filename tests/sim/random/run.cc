#include "tests/sim/random/run.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iostream>

#include "tests/sim/random/laws.h"

namespace fastpath::sim::mix {
namespace {

constexpr Micros kStepLimit = 30 * kMinute;
constexpr Micros kAbandonedWritesEnd = 15 * kSecond;
constexpr Micros kProvokedWithin = 30'000;

// Names the work that is under way, for a failure or a hang.
struct Step {
  std::string name;
  Micros began = 0;
};

class Round {
 public:
  Round(Stage& stage, const Names& parts, Step& step)
      : stage_(stage),
        step_(step),
        laws_(stage),
        random_(HashBytes("round", stage.plan.seed + stage.round)) {
    for (const std::string& name : parts) {
      const PartKind& kind = AllKinds().at(name);
      Part* part = parts_.emplace_back(kind.make(stage, kind)).get();
      kind.is_fault ? faults_.push_back(static_cast<Fault*>(part))
                    : workloads_.push_back(static_cast<Workload*>(part));
    }
    workloads_.push_back(&laws_);
  }

  // Returns the name of the disaster that has ended the round, if any.
  std::optional<std::string> Play(Totals& totals) {
    stage_.disturbed = stage_.hurt = false;
    Each(faults_, "the set-up", &Part::SetUp);
    Each(workloads_, "the set-up", &Part::SetUp);
    totals.busy += BeBusy();
    stage_.home().nemesis().HealAll();
    Each(faults_, "the end", &Part::Join);
    Mend();
    Each(workloads_, "the end", &Part::Join);
    stage_.world().RunFor(kAbandonedWritesEnd);
    Each(workloads_, "the check", &Workload::Check);
    std::optional<std::string> disaster = SufferDisaster();
    for (const auto& part : parts_) {
      if (part->has_acted()) acted_.insert(part->kind().name);
    }
    return disaster;
  }

  const Names& acted() const { return acted_; }

 private:
  void Each(const auto& parts, const std::string& step, const auto& action) {
    for (auto* part : parts) {
      step_ = {step + " of " + part->kind().name, stage_.world().loop().Now()};
      std::invoke(action, *part);
      for (const std::string& problem : stage_.home().problems()) ADD_FAILURE() << problem;
      stage_.world().RunUntil([] { return !::testing::Test::HasFailure(); });
    }
  }

  Micros BeBusy() {
    const Scenario& scenario = stage_.region().scenario();
    step_.name = "the busy time";
    stage_.busy = true;
    stage_.provoke = [this] { Provoke(); };
    for (Workload* workload : workloads_) workload->Spawn([workload] { workload->Run(); });
    for (Fault* fault : faults_) {
      fault->Spawn([this, fault, &scenario] {
        const Micros every = scenario.fault_every * std::ssize(faults_);
        for (Micros pause = std::min(every, scenario.faults_for); fault->PauseWhileBusy(pause);
             pause = 2 * every) {
          Strike(*fault);
        }
      });
    }
    stage_.world().RunFor(scenario.faults_for * stage_.pace);
    stage_.busy = false;
    return scenario.faults_for * stage_.pace;
  }

  void Strike(Fault& fault) {
    if (fault.StrikeIsFelt()) {
      stage_.disturbed = true;
      stage_.hurt = stage_.hurt || !fault.kind().gentle;
    }
    fault.Strike();
  }

  // Faults at random moments would rarely meet work that takes only a few messages.
  void Provoke() {
    if (faults_.empty() || !stage_.busy) return;
    Fault* fault = faults_[random_.Below(faults_.size())];
    if (fault->kind().gentle) return;
    fault->Spawn([this, fault] {
      if (fault->PauseWhileBusy(kProvokedWithin)) Strike(*fault);
    });
  }

  // The steps run beside each other, since one may wait for another.
  void Mend() {
    for (Fault* fault : faults_) fault->Spawn([fault] { fault->Mend(); });
    Each(faults_, "the mending", &Part::Join);
    laws_.AwaitRest();
  }

  std::optional<std::string> SufferDisaster() {
    for (Fault* fault : faults_) {
      const std::string& name = step_.name = fault->kind().name;
      const std::optional<Disaster> disaster = fault->Befall();
      if (!disaster) continue;
      const std::string step = "after " + name + ", the check";
      Mend();
      Each(workloads_, step, [&](Workload& workload) { workload.Survive(*disaster); });
      laws_.DropTables();
      return fault->kind().name;
    }
    return std::nullopt;
  }

  Stage& stage_;
  Step& step_;
  Laws laws_;
  testing::SimRandom random_;
  std::vector<std::unique_ptr<Part>> parts_;
  std::vector<Workload*> workloads_;
  std::vector<Fault*> faults_;
  Names acted_;
};

// A disaster is followed by another round. It also meets the parts of that one.
void PlayRounds(Stage& stage, Step& step, Totals& totals) {
  for (Names parts = stage.plan.parts, suffered;; ++stage.round) {
    Round round(stage, parts, step);
    const std::optional<std::string> disaster = round.Play(totals);
    Names acted = round.acted();
    acted.insert(suffered.begin(), suffered.end());
    for (auto one = acted.begin(); one != acted.end(); ++one) {
      for (auto other = std::next(one); other != acted.end(); ++other)
        totals.met.emplace(*one, *other);
    }
    if (!disaster) return;
    suffered.insert(parts.extract(*disaster));
  }
}

void EndIfFailed(Stage& stage, const Step& step) {
  const Micros now = stage.world().loop().Now();
  EXPECT_LT(now, step.began + kStepLimit) << "it does not end";
  for (SimRegion& region : stage.world().regions()) {
    for (const std::string& why : region.cluster().failures())
      ADD_FAILURE() << region.name() << ": " << why;
  }
  if (!::testing::Test::HasFailure()) return;
  for (SimRegion& region : stage.world().regions()) {
    if (!stage.plan.Has("global")) break;
    std::cout << region.AskMeta(RequestOf("region {}"), kSecond).reply.ShortDebugString() << "\n";
  }
  std::cout << sim::Describe(stage.region().scenario()) << "\n"
            << stage.region().cluster().Describe() << "FAILED in round " << stage.round << " at "
            << now << " us, in " << step.name << "\n"
            << stage.plan.Line() << std::endl;
  std::filesystem::remove_all(stage.temporary.path());
  std::_Exit(1);
}

}  // namespace

uint64_t RunPlan(const Plan& plan, Totals& totals) {
  std::cout << plan.Line() << std::endl;
  Stage stage(plan);
  Step step{"the start"};
  bool ended = false;
  stage.world().Spawn([&] {
    PlayRounds(stage, step, totals);
    ended = true;
  });
  while (!ended) {
    stage.world().RunFor(kSecond / 10);
    EndIfFailed(stage, step);
  }
  ++totals.runs;
  totals.events += stage.world().loop().events_run();
  const NodeCounts nodes = stage.region().cluster().counts();
  stage.tally["nodes: snapshots"] = nodes.snapshots_installed;
  stage.tally["nodes: purged items"] = nodes.purged_items;
  stage.tally["nodes: items of fills"] = nodes.index_filled_items;
  for (const auto& [event, count] : stage.tally) totals.tally[event] += count;
  return stage.world().Hash();
}

}  // namespace fastpath::sim::mix
