// Serves the requests that create, describe, change and delete tables, if this node leads meta.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <memory>
#include <vector>

#include "node/cluster/meta_driver.h"
#include "node/cluster/redirects.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "partition/commands/command_version.h"

namespace fastpath::node {

class RegionMembers;
struct RegionParts;

class TableAdmin {
 public:
  // It sets `parts.change_here` itself.
  TableAdmin(const Environment& environment, const Directory* directory, const Redirects* redirects,
             RegionParts parts);
  ~TableAdmin();

  // A request is read during the call only. `done` runs once, maybe inline, or never.
  void Create(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  // For a DeleteTable or UpdateTable.
  void Change(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void DescribeTable(const api::DescribeTableRequest& describe, ReplyDone done);
  void Region(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);

  // Meta's state or role changed: table changes that requests wait for may be complete.
  void MetaChanged();
  void StartDraining() { draining_ = true; }  // Changes are refused from now on.
  RegionMembers& regions() { return *regions_; }

 private:
  struct Feature {
    uint32_t version;
    const char* name;
  };
  static constexpr Feature kFreshTtl{partition::kFreshTtlVersion,
                                     "fresh reads of a table with a TTL"};
  static constexpr Feature kVectors{partition::kVectorVersion, "vector indexes"};
  static constexpr Feature kRowIds{partition::kRowIdVersion, "drafts with row ids"};

  struct TableWaiter {
    api::Table table;  // As it was when the change began.
    bool deleting = false;
    ReplyDone done;
  };

  void CreateOrDelete(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void UpdateTable(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  // Requires that the update deletes a copy whose own settings are not kept yet.
  void KeepSettingsAndUpdate(Replica& meta, const api::Request& request,
                             const api::AuditEntry& audit, ReplyDone done);
  // Deletes or updates the table that has the name now.
  void ChangeNamed(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  // The same, but it spares the other regions of a global table.
  void ChangeHere(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void ChangeThat(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  bool RefusedForArchive(const std::string& name, ReplyDone& done);
  bool RefusedUnlessAllKnow(const Feature& feature, ReplyDone& done);
  // If the answer shows a table that enforces its budget, it waits for the nodes to learn of that.
  ReplyDone OnceBudgetIsKnown(ReplyDone done);
  void TableProposed(const Proposed& proposed, bool deleting, ReplyDone done);
  void AnswerOnceSettled(const api::Table& table, bool deleting, ReplyDone done);

  const Environment env_;
  const Shard* const shard_;
  const Directory* const directory_;
  const Redirects* const redirects_;
  MetaDriver* const meta_;
  std::unique_ptr<RegionMembers> regions_;
  bool draining_ = false;
  std::vector<TableWaiter> table_waiters_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
