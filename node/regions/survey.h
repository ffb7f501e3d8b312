// The copies of one table, as their regions have just described them. Changes of members and
// verifications decide from a survey alone, so they keep nothing that a failover could lose.
//
// Thread-compatible values.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "partition/api.pb.h"

namespace fastpath::node {

struct RegionSurvey {
  struct View {
    std::string problem;  // Why the region has not answered. Empty: it has.
    api::RegionResult result;
  };

  // Requires that the region was asked. The own region always has answered.
  const View& of(const std::string& region) const { return views.at(region); }
  const api::RegionResult::Site& site(const std::string& region) const {
    return of(region).result.site();
  }
  const api::Table& own_table() const { return site(own).table(); }
  // The table that has the member's cluster and space. Null: it is gone, or its region is silent.
  const api::Table* TableOf(const api::Region& member) const;
  // The same, but also null unless the table still is that member.
  const api::Table* CopyOf(const api::Region& member) const;
  bool ListsOwnTable(const api::Table& copy) const;
  // Whether the region's copy lists the own one, or the reverse. On older disks only one may.
  bool SharesTable(const std::string& region) const;
  // Null: the region's groups do not cover the bucket.
  const api::GroupDescriptor* GroupAt(const std::string& region, uint32_t bucket) const;
  // The links into `region` from the member with this id. Null: the region has told of none.
  const api::LinkStatus* LinkOf(const std::string& region, uint32_t from) const;
  // Why a change cannot count on the member. Empty: it has answered, and has a sound copy.
  std::string ProblemOf(const api::Region& member) const;
  std::string Divergence(const std::string& region) const;  // That problem, for a diverged copy.
  // A clause for each region with full disks, each after a semicolon.
  std::string FullDisks() const;
  // The own region's description, with the states that the others have told.
  api::RegionResult Summary() const;

  std::string table;
  std::string own;  // The own region's name.
  std::map<std::string, View> views;
};

// Whether all groups have the table's settings. An index may still be filled.
inline bool AllGroupsHave(const api::Table& table) {
  return table.state() == api::ACTIVE || table.only_indexes_change();
}
// Whether the table is a hidden copy that has not finished its join.
bool IsJoining(const api::Table& table);

// A change that brings one setting of a copy nearer to that of another.
struct SettingGap {
  api::UpdateTableRequest change;  // Without the table's name.
  std::string words;               // They continue "The copy ...".
};
// Compares indexes, the TTL attribute and counters. A counter that only `copy` has is no gap,
// because it cannot be removed.
std::vector<SettingGap> SettingGaps(const api::Table& wanted, const api::Table& copy);

}  // namespace fastpath::node
