// The workload of every run. It checks the laws of README.md, with a table of its own that only
// faults of the nodes can touch.
//
// Threads: one.
#pragma once

#include <optional>
#include <string>

#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {

inline constexpr char kBystander[] = "bystander";  // The last table that a set-up creates.

class Laws final : public Workload {
 public:
  explicit Laws(Stage& stage);

  void SetUp() override;
  void Run() override;
  void Check() override;
  void Survive(const Disaster& disaster) override;

  void AwaitRest();   // Until no table changes, and no replica moves.
  void DropTables();  // All but the global one, so that the next round makes them again.

 private:
  void WriteAndRead(ClientHost& host, bool mended);
  void ExpectEntries(const Disaster& disaster);
  void ExpectService();
  void ExpectCleanCluster();
  std::string Warnings(bool also_passing);
  std::string Leftovers();
  std::string Imbalance();

  Attempts entries_;
  std::optional<PlacementWatch> watch_;  // From the busy time until the check.
};

}  // namespace fastpath::sim::mix
