#include "partition/protocol/region_problems.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "partition/protocol/map.h"

namespace fastpath {
namespace {

using RegionCopy = api::RegionResult::Copy;

// This region's own copy is the one without a link.
bool IsCopyingAnew(const api::RegionResult::GlobalTable& table, const RegionCopy& copy) {
  const auto joins_here = [](const RegionCopy& one) {
    return !one.has_link() && one.state() == RegionCopy::JOINING;
  };
  return copy.state() == RegionCopy::JOINING || std::ranges::any_of(table.copies(), joins_here);
}

}  // namespace

std::string ProblemOfDiverged(const std::string& table, const std::string& region) {
  return absl::StrCat("the copy in region ", region,
                      " has diverged, as on older or cloned disks; to replace it, and keep its "
                      "unsent writes only in files, run `fastpath region rejoin ",
                      table, " ", region, "` in a sound region");
}

std::string ProblemOfCopy(const api::RegionResult::GlobalTable& table, const RegionCopy& copy,
                          uint64_t lag_limit_ms) {
  const api::LinkStatus& link = copy.link();
  if (!link.problem().empty()) return link.problem();
  if (copy.state() == RegionCopy::UNKNOWN) return "the region does not answer";
  if (copy.state() == RegionCopy::DIVERGED)
    return ProblemOfDiverged(table.name(), copy.region().name());
  if (copy.state() == RegionCopy::LEAVING) return "its removal is not complete";
  if (!copy.has_link()) return "";
  if (link.state() > api::LinkStatus::COPYING) {
    return absl::StrCat("its link is in the state ", api::LinkStatus::State_Name(link.state()));
  }
  if (IsCopyingAnew(table, copy)) return "";
  if (link.buckets() < kBuckets) return "some groups of this region do not report their links";
  if (link.lag_ms() <= lag_limit_ms) return "";
  return absl::StrCat("its writes arrive ", link.lag_ms() / 1000, ".", link.lag_ms() / 100 % 10,
                      " s late");
}

std::string ProblemOfComparison(const api::RegionComparison& comparison) {
  constexpr char kAdvice[] = ". See 'Regions differ' in the runbook (RUNBOOK.md)";
  if (comparison.differs_s() != 0) {
    return absl::StrCat("differs from its copy in ", comparison.difference(), kAdvice);
  }
  if (!comparison.stuck()) return "";
  return absl::StrCat("cannot be compared with its other regions: ", comparison.failure(), kAdvice);
}

}  // namespace fastpath
