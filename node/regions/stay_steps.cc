// The step that cancels a removal. It needs only the leaver, so it also works during a cut.
#include "absl/strings/str_cat.h"
#include "node/regions/member_steps.h"
#include "partition/model/global_table.h"

namespace fastpath::node {
namespace {

// A forced removal may have skipped the member while it was away.
bool IsDelistedSomewhere(const RegionSurvey& survey, const api::Region& member) {
  for (const api::Region& other : survey.own_table().regions().members()) {
    const api::Table* table = survey.TableOf(other);
    if (table == nullptr || !table->restoring().empty() || table->regions().diverged()) continue;
    if (model::FindRegion(table->regions(), member.id()) == nullptr) return true;
  }
  return false;
}

}  // namespace

MemberStep NextStayStep(const RegionSurvey& survey, const std::string& region) {
  const api::Membership& own = survey.own_table().regions();
  const api::Region* member = model::FindRegion(own, region);
  if (member == nullptr) {
    return MemberStep::Refuse(
        api::INVALID, absl::StrCat("region ", region, " is no member of table ", survey.table));
  }
  if (const std::string& problem = survey.of(region).problem; !problem.empty()) {
    return MemberStep::Refuse(api::TABLE_BUSY, problem + "; cancel the removal in that region");
  }
  const api::Table* copy = survey.CopyOf(*member);
  if (copy != nullptr && copy->regions().diverged()) {
    return MemberStep::Refuse(api::INVALID, survey.Divergence(region));
  }
  if (copy == nullptr || IsDelistedSomewhere(survey, *member) ||
      (copy->regions().leaving() && !copy->regions().may_stay())) {
    return MemberStep::Refuse(
        api::INVALID,
        absl::StrCat("the removal of region ", region, " cannot be cancelled: it has gone too far,",
                     " or began before all regions were upgraded. Finish it with `fastpath region",
                     " remove ", survey.table, " ", region, "`"));
  }
  if (model::FindRegion(copy->regions(), own.own()) == nullptr) {
    return RefuseForOtherList(survey, region);
  }
  if (!copy->regions().leaving()) {
    return copy->writes_change() ? MemberStep::AwaitGroups(region) : MemberStep();
  }
  api::Membership next = copy->regions();
  next.clear_leaving();
  next.clear_may_stay();
  return MemberStep::List(region, *copy, next, "open the table to writes");
}

}  // namespace fastpath::node
