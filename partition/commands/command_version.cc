#include "partition/commands/command_version.h"

#include "partition/expression/evaluate.h"

namespace fastpath::partition {

static_assert(kExpressionVersion == expression::kExpressionVersion);

uint32_t VersionOfKeys(const api::KeysRequest& request) {
  const api::Rights& rights =
      request.has_create() ? request.create().rights() : request.limit().rights();
  if (!rights.replicate().empty() || request.create().copying_needs_read()) {
    return kReplicateVersion;
  }
  if (request.create().has_budget() || request.limit().has_read_units() ||
      request.limit().has_write_units()) {
    return kBudgetVersion;
  }
  return rights.partitions().empty() && rights.project().empty() ? kAccessVersion
                                                                 : kFineRightsVersion;
}

bool ChangesWrites(const api::UpdateTableRequest& change) {
  return change.has_stream() || change.has_write_behind() || change.has_read_only() ||
         change.has_restored() || change.has_needs_project_right() || change.has_recovery_days() ||
         change.has_regions() || change.has_counters() || change.has_drop_earlier_streams() ||
         change.has_fresh_pair() || change.has_sql_copy() || change.has_left_pair() ||
         change.has_entity_rules();
}

bool ChangesIndexes(const api::UpdateTableRequest& change) {
  return change.has_add_index() || change.has_remove_index() || change.has_index_throughput();
}

}  // namespace fastpath::partition
