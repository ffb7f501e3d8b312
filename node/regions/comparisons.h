// Compares all global tables with their other regions, in turn and one step at a time (DESIGN.md
// "Comparing in the background"). It runs on meta's leader, for one term.
//
// Threads: the shard's executor. The sites outlive it. Every call requires their LeadingMeta.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "node/regions/comparison.h"
#include "node/regions/memo_mirror.h"
#include "node/regions/region_job.h"

namespace fastpath::node {

class Comparisons {
 public:
  explicit Comparisons(RegionSites* sites);

  void Tick();
  // An operator's verification counts like a pass. Requires a reply with OK.
  void NoteVerified(const api::RegionRequest& request, const api::Reply& reply);
  std::map<std::string, api::RegionComparison> Shown();  // By the tables' names.
  void AddWarnings(api::StatusResult& status);

 private:
  struct Compared {
    std::string name;
    TableComparison passes;
    std::optional<api::Table> seen = std::nullopt;  // In the last map.
  };

  TableComparison::Now Now() const;
  void FollowMap();
  void BeginStep();
  void EndStep(const api::Reply& reply);
  void Changed(const Compared& table, const api::RegionComparison& before);
  void Save();

  RegionSites* const sites_;
  MemoMirror memos_;
  // By the space of a table's clock rows, which is new whenever a table becomes global.
  std::map<uint32_t, Compared> tables_;
  uint64_t map_version_ = 0;
  uint32_t turn_ = 0;  // The table of the last step.
  std::shared_ptr<RegionJob> step_;
  Micros due_ = 0;  // The next step begins then, or the one under way is given up.
  Micros next_save_ = 0;
  bool unsaved_ = false;
};

}  // namespace fastpath::node
