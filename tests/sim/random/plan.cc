#include "tests/sim/random/plan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/sim/trace.h"
#include "tests/support/sim_executor.h"

namespace fastpath::sim::mix {
namespace {

// Each kind has its own dice, so a new kind hardly changes the plans of known seeds.
void DrawParts(Plan& plan, const std::function<bool(const PartKind&)>& eligible) {
  std::map<std::pair<bool, uint64_t>, std::string> drawn;  // The needed kinds come first.
  for (const auto& [name, kind] : AllKinds()) {
    testing::SimRandom dice(HashBytes(name, plan.seed));
    if (eligible(kind) && dice.Below(100) < kind.percent)
      drawn[{!kind.needs.empty(), dice.Next()}] = name;
  }
  for (const auto& [order, name] : drawn) {
    const std::string& needed = AllKinds().at(name).needs;
    plan.parts.insert(name);
    if (!IsLegal(plan.parts) || (!needed.empty() && !plan.Has(needed))) plan.parts.erase(name);
  }
}

}  // namespace

std::map<std::string, PartKind>& AllKinds() {
  static std::map<std::string, PartKind> kinds;
  return kinds;
}

bool IsLegal(const Names& parts) {
  Plan whole;
  for (const std::string& part : parts) {
    if (!AllKinds().contains(part)) return false;
    whole.Add(part);
  }
  return std::ranges::none_of(whole.parts, [&](const std::string& part) {
    return std::ranges::any_of(AllKinds().at(part).excludes,
                               [&](const std::string& other) { return whole.Has(other); });
  });
}

void Plan::Add(const std::string& part) {
  parts.insert(part);
  if (const std::string& needed = AllKinds().at(part).needs; !needed.empty()) Add(needed);
}

std::string Plan::Line() const {
  return absl::StrCat("FASTPATH_SEED=", seed, " FASTPATH_PARTS=", absl::StrJoin(parts, ","),
                      " .build/release/bin/sim_random");
}

// One run in sixteen has no faults, and two have only gentle ones.
Plan DrawPlan(uint64_t seed) {
  Plan plan{seed};
  DrawParts(plan, [](const PartKind& kind) { return !kind.is_fault; });
  if (seed % 16 == 0) return plan;
  DrawParts(plan,
            [&](const PartKind& kind) { return kind.is_fault && (kind.gentle || seed % 8 != 4); });
  return plan;
}

Plan DrawPlanFor(uint64_t seed, const std::string& workload) {
  Plan plan{seed, {workload}};
  DrawParts(plan, [](const PartKind& kind) { return kind.is_fault; });
  return plan;
}

Plan DrawPlanWith(uint64_t seed, const Names& parts) {
  Plan plan{seed};
  for (const std::string& part : parts) plan.Add(part);
  DrawParts(plan, [&](const PartKind& kind) { return !plan.Has(kind.name); });
  return plan;
}

}  // namespace fastpath::sim::mix
