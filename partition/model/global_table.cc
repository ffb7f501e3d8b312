#include "partition/model/global_table.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "partition/model/encoded.h"

namespace fastpath::model {
namespace {

constexpr size_t kCounterNameLimitBytes = 255;
constexpr size_t kRegionNameLimitBytes = 63;
constexpr size_t kRegionClusterIdLimitBytes = 64;

template <class... Parts>
absl::Status BadGlobalTable(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

absl::Status ValidateRegion(const api::Region& region) {
  if (region.name().empty() || region.name().size() > kRegionNameLimitBytes) {
    return BadGlobalTable("a region's name has 1 to ", kRegionNameLimitBytes, " bytes");
  }
  if (region.cluster_id().empty() || region.cluster_id().size() > kRegionClusterIdLimitBytes ||
      region.space() == 0) {
    return BadGlobalTable("region ", region.name(), " needs a cluster's id and a table's space");
  }
  return absl::OkStatus();
}

}  // namespace

bool SameRegion(const api::Region& a, const api::Region& b) {
  return a.id() == b.id() && a.name() == b.name() && a.cluster_id() == b.cluster_id() &&
         a.space() == b.space();
}

bool SameRegions(const RegionList& a, const RegionList& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), SameRegion);
}

const api::Region* FindRegion(const api::Membership& regions, std::string_view name) {
  for (const api::Region& member : regions.members()) {
    if (member.name() == name) return &member;
  }
  return nullptr;
}

const api::Region* FindRegion(const api::Membership& regions, uint32_t id) {
  for (const api::Region& member : regions.members()) {
    if (member.id() == id) return &member;
  }
  return nullptr;
}

std::string NamesOfRegions(const RegionList& members) {
  std::string names;
  for (const api::Region& member : members) {
    absl::StrAppend(&names, names.empty() ? "" : ", ", member.name());
  }
  return names.empty() ? "none" : names;
}

int CountGlobalTables(const api::Map& map) {
  return static_cast<int>(std::count_if(map.tables().begin(), map.tables().end(),
                                        [](const api::Table& one) { return one.has_regions(); }));
}

absl::Status CheckMayBeGlobal(const api::Table& table) {
  if (table.name().starts_with("fastpath_")) {
    return BadGlobalTable("a table whose name begins with fastpath_ cannot be global");
  }
  if (table.fence_space() != 0 || !table.fresh_pair().empty()) {
    return BadGlobalTable(kGlobalWithFences);
  }
  if (table.has_write_behind()) {
    return BadGlobalTable("a table cannot both be global and write behind to another store");
  }
  return absl::OkStatus();
}

bool GoesToAllRegions(const api::UpdateTableRequest& change) {
  return change.has_add_index() || change.has_remove_index() || change.has_ttl() ||
         change.has_counters();
}

bool DeletesCopy(const api::UpdateTableRequest& change) {
  return change.regions().next().leaving() && change.regions().next().members().empty();
}

absl::Status ValidateMembership(const api::Membership& regions) {
  if (regions.members_size() < 2 || regions.members_size() > kTableRegionsLimit) {
    return BadGlobalTable("a global table has 2 to ", kTableRegionsLimit, " regions");
  }
  if (regions.last_id() > kLastRegionId) {
    return BadGlobalTable("at most ", kLastRegionId, " regions can ever join one global table");
  }
  uint32_t id = 0;
  std::set<std::string_view> names;
  std::set<std::string_view> clusters;
  for (const api::Region& member : regions.members()) {
    if (absl::Status valid = ValidateRegion(member); !valid.ok()) return valid;
    if (member.id() <= id || member.id() > regions.last_id()) {
      return BadGlobalTable("the regions' ids must ascend from 1, up to the last issued one");
    }
    id = member.id();
    if (!names.insert(member.name()).second || !clusters.insert(member.cluster_id()).second) {
      return BadGlobalTable("region ", member.name(), " has the name or cluster of another member");
    }
  }
  if (FindRegion(regions, regions.own()) == nullptr) {
    return BadGlobalTable("the table's own region is not among its members");
  }
  return absl::OkStatus();
}

absl::Status ValidateCounters(const api::Table& table) {
  if (table.counters_size() > kTableCountersLimit) {
    return BadGlobalTable("a table has at most ", kTableCountersLimit, " counters");
  }
  for (const std::string& name : table.counters()) {
    if (name.empty() || name.size() > kCounterNameLimitBytes || !IsUtf8(name)) {
      return BadGlobalTable("a counter's name has 1 to ", kCounterNameLimitBytes,
                            " bytes of UTF-8");
    }
    if (name == table.partition_key().name() || name == table.sort_key().name()) {
      return BadGlobalTable("attribute ", name, " cannot be both a key and a counter");
    }
    if (name == table.ttl_attribute()) {
      return BadGlobalTable("attribute ", name, " cannot be both the TTL attribute and a counter");
    }
  }
  return absl::OkStatus();
}

absl::Status AddCounters(const google::protobuf::RepeatedPtrField<std::string>& names,
                         api::Table& table) {
  std::set<std::string> all(names.begin(), names.end());
  all.insert(table.counters().begin(), table.counters().end());
  table.mutable_counters()->Assign(all.begin(), all.end());
  return ValidateCounters(table);
}

}  // namespace fastpath::model
