// Keeps the hazards of all global tables on meta's leader, for one term (DESIGN.md "Hazards"). It
// takes those of writes from the nodes' reports, and inspects the tables' items.
//
// Threads: the shard's executor. `sites` outlives it. Every call requires that this node leads
// meta.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/regions/hazard_list.h"
#include "node/regions/memo_mirror.h"
#include "node/regions/sites.h"

namespace fastpath::node {

class HazardWatch {
 public:
  // On any node: puts the result of HazardNotes::Send into a report.
  static void Fill(const std::map<uint32_t, partition::HazardNames>& notes, peer::Report& report);

  explicit HazardWatch(RegionSites* sites);

  void Tick();
  void Take(const peer::Report& report);
  void Review(const api::RegionRequest& request, const api::AuditEntry& audit, ReplyDone done);
  void Describe(api::RegionResult& result);  // Completes the tables that it has.
  void AddWarnings(api::StatusResult& status);
  std::map<std::string, size_t> CountOpen();  // By the tables' names.

 private:
  struct Watched {
    HazardList list;
    api::Table table;
    // Reports of writes from before the table was global, or was reviewed, arrive until then.
    Micros gathering_until = 0;
    Micros forgetting_until = 0;
    Micros paused_until = 0;
    partition::HazardNames logged;
  };

  Micros Now() const { return sites_->env().clock->Monotonic(); }
  int64_t UnixSeconds() const { return sites_->env().clock->Wall() / 1'000'000; }
  void FollowMap();
  Watched* Find(const std::string& table);
  std::vector<HazardList::Hazard> Shown(Watched& watched) const;
  void Changed(Watched& watched);
  void Save();
  void ReadNext();
  void TakePage(Watched& watched, const api::Reply& reply);

  RegionSites* const sites_;
  MemoMirror memos_;
  std::map<uint32_t, Watched> tables_;  // By clock space, which is new when a table becomes global.
  uint64_t map_version_ = 0;
  uint32_t turn_ = 0;   // The table of the last page.
  uint64_t epoch_ = 0;  // A page is dropped if the map has changed or a review has begun meanwhile.
  bool reading_ = false;
  Micros next_save_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
