#include "node/regions/region_health.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::node {

void RegionHealth::NoteLeaderless(std::optional<uint32_t> group) {
  const bool before = std::exchange(leaderless_, group.has_value());
  if (leaderless_) {
    problem_ = absl::StrCat("group ", *group, " has had no leader for five seconds");
  } else if (before) {
    problem_ = kNoNews;
  }
}

void RegionHealth::Heard(const peer::ReportResult& result, const api::Map& map) {
  if (problem_.empty() || leaderless_) return;
  if (result.has_region()) {
    const std::string& behind = result.region().behind();
    problem_ = behind.empty() ? "" : "this region has not caught up: " + behind;
  } else if (std::ranges::none_of(map.tables(), &api::Table::has_regions)) {
    problem_.clear();  // Meta's leader runs an older program.
  }
}

}  // namespace fastpath::node
