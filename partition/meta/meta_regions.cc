// The meta group's rules for the members of a global table. They protect this copy from a wrong or
// late request. Agreement between regions is the work of node/regions/.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/meta/meta.h"
#include "partition/model/cluster_limit.h"
#include "partition/model/global_table.h"
#include "partition/regions/clock.h"
#include "partition/rows/require.h"

namespace fastpath::partition {
namespace {

static_assert(model::kLastRegionId == regions::kRegionIdLimit);
static_assert(size_t{model::kTableRegionsLimit} == regions::kMembersLimit);
static_assert(size_t{model::kTableCountersLimit} == regions::kCountersLimit);

// Clocks keep the ids of departed regions, so an id must never mean another copy.
absl::Status CheckSuccession(const api::Membership& known, const api::Membership& next) {
  if (next.own() != known.own() || next.last_id() < known.last_id()) {
    return absl::InvalidArgumentError("a copy keeps its id, and the last issued id never falls");
  }
  for (const api::Region& member : next.members()) {
    const api::Region* before = model::FindRegion(known, member.id());
    if (before != nullptr ? !model::SameRegion(*before, member) : member.id() <= known.last_id()) {
      return absl::InvalidArgumentError(absl::StrCat("the id ", member.id(), " of region ",
                                                     member.name(), " has been used before"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckFirstMembers(const api::Table& table, const api::Map& map) {
  if (table.restoring() == model::kAbandonedJoin) {
    return absl::InvalidArgumentError(
        "the table is left over from an earlier join; delete it, which loses only the unfinished "
        "copy");
  }
  if (model::CountGlobalTables(map) >= model::kGlobalTablesLimit) {
    return absl::InvalidArgumentError(
        absl::StrCat(model::kClusterLimitWords, model::kGlobalTablesLimit, " global tables"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Meta::SetRegions(const api::UpdateTableRequest::Regions& change,
                              api::Table& now) const {
  const api::Membership known = now.regions();
  if (!model::SameRegions(known.members(), change.expected()) &&
      !model::SameRegions(known.members(), change.next().members())) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the regions of table ", now.name(), " are: ", model::NamesOfRegions(known.members())));
  }
  if (!change.has_next()) {
    // Without their clocks, the copied items would count as new writes of a later join.
    if (now.has_regions() && now.restoring().starts_with(model::kJoinPrefix)) {
      now.set_restoring(model::kAbandonedJoin);
    }
    now.clear_regions();
    return absl::OkStatus();
  }
  api::Membership next = change.next();
  absl::Status valid = model::ValidateMembership(next);
  valid.Update(now.has_regions() ? CheckSuccession(known, next) : CheckFirstMembers(now, map_));
  if (!valid.ok()) return valid;
  const api::Region& own = *model::FindRegion(next, next.own());
  if (own.cluster_id() != map_.cluster_id() || own.space() != now.space()) {
    return absl::InvalidArgumentError(
        absl::StrCat("region ", own.name(), " is another cluster, or another table of this name"));
  }
  if (known.diverged()) next.set_diverged(true);
  next.set_clock_space(known.clock_space());
  if (now.has_regions() && !known.waiting()) next.clear_waiting();  // A late request stops no link.
  *now.mutable_regions() = std::move(next);
  return absl::OkStatus();
}

bool Meta::DeleteCopy(const api::UpdateTableRequest& change, storage::WriteBatch& batch,
                      command::Outcome& outcome) {
  api::Table* table = FindTable(change.name());
  if (table == nullptr || !table->has_regions() || table->revision() != change.if_revision()) {
    Refuse(outcome, api::CONDITION_FAILED, "the table is not global, or at another revision");
    return false;
  }
  const api::Table known = *table;
  table->clear_regions();
  table->set_revision(known.revision() + 1);
  if (table->recovery_days() == 0) table->clear_journal();
  if (DeleteTable(change.name(), batch, outcome)) return true;
  *outcome.mutable_table() = *table = known;
  return false;
}

}  // namespace fastpath::partition
