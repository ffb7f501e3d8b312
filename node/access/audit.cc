#include "node/access/audit.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "node/replica/replica.h"
#include "partition/auth/keys.h"
#include "partition/meta/meta_access.h"
#include "partition/model/global_table.h"
#include "raft/check.h"

namespace fastpath::node {
namespace {

constexpr size_t kNameLimitBytes = 255;
constexpr size_t kActionLimitBytes = 2500;  // Has room for a key's longest rights.
constexpr int kAuditPageEntries = 1000;
constexpr size_t kAuditPageBytes = 1u << 20;

std::string EndInWords(uint64_t expires) {
  if (expires == 0) return "no end";
  return absl::FormatTime("until %FT%TZ", absl::FromUnixMicros(static_cast<int64_t>(expires)),
                          absl::UTCTimeZone());
}

std::string BudgetAction(const api::KeysRequest& request) {
  std::string action;
  const auto add = [&action](bool named, uint64_t units, const char* kind) {
    if (!named) return;
    absl::StrAppend(&action, "; ", units == 0 ? "unlimited" : absl::StrCat(units), kind);
  };
  const api::Budget& created = request.create().budget();
  add(created.read_units() != 0, created.read_units(), " read units");
  add(created.write_units() != 0, created.write_units(), " write units");
  add(request.limit().has_read_units(), request.limit().read_units(), " read units");
  add(request.limit().has_write_units(), request.limit().write_units(), " write units");
  return action;
}

std::string KeyAction(const api::KeysRequest& request) {
  const std::string& id = auth::ChangedKey(request);
  const api::KeysRequest::Limit& limit = request.limit();
  switch (request.change_case()) {
    case api::KeysRequest::kCreate:
      return absl::StrCat("create key ", id, ": ", EndInWords(request.create().expires()), "; ",
                          auth::InWords(request.create().rights()), BudgetAction(request));
    case api::KeysRequest::kLimit:
      return absl::StrCat("limit key ", id, ": ",
                          limit.has_expires() ? EndInWords(limit.expires()) : "same end", "; ",
                          limit.has_rights() ? auth::InWords(limit.rights()) : "same rights",
                          BudgetAction(request));
    case api::KeysRequest::kReplace:
      return absl::StrCat("replace the secret of key ", id, "; the old one lasts ",
                          request.replace().keep_old_seconds(), " s");
    case api::KeysRequest::kRevoke:
      return absl::StrCat("revoke key ", id);
    case api::KeysRequest::kRequire:
      return request.require() ? "require keys" : "make keys optional";
    case api::KeysRequest::CHANGE_NOT_SET:
      break;
  }
  return "";
}

std::string UpdateAction(const std::string& table, api::UpdateTableRequest change) {
  if (model::DeletesCopy(change)) return "delete table " + table + ", which leaves its regions";
  if (change.has_regions()) {
    const api::Membership& next = change.regions().next();
    return absl::StrCat("set the regions of table ", table, ": ",
                        model::NamesOfRegions(next.members()), next.waiting() ? "; waiting" : "",
                        next.leaving() ? "; leaving" : "", next.diverged() ? "; diverged" : "");
  }
  change.clear_name();
  return absl::StrCat("update table ", table, ": ", change.ShortDebugString());
}

std::string RegionAction(const api::RegionRequest& request) {
  if (request.has_review()) {
    std::string action = "review the hazards of table " + request.table();
    for (const std::string& name : request.review().accept()) action += ", accept " + name;
    for (const std::string& name : request.review().revoke()) action += ", revoke " + name;
    return action;
  }
  if (request.has_dismiss()) return "dismiss the lost global table " + request.table();
  if (request.has_rejoin()) {
    return absl::StrCat("replace the copy of table ", request.table(), " in region ",
                        request.rejoin().name(), request.rejoin().force() ? ", forced" : "");
  }
  if (request.has_add()) {
    return absl::StrCat("add region ", request.add(), " to table ", request.table());
  }
  if (request.has_update()) return UpdateAction(request.table(), request.update());
  if (request.has_cancel_removal()) {
    return absl::StrCat("cancel the removal of region ", request.cancel_removal(), " from table ",
                        request.table());
  }
  if (!request.has_remove()) return "";
  return absl::StrCat("remove region ", request.remove().name(), " from table ", request.table(),
                      request.remove().force() ? ", forced" : "",
                      request.remove().delete_copy() ? ", and delete its copy" : "");
}

std::string TableAction(const api::Request& request) {
  if (request.has_region()) return RegionAction(request.region());
  if (request.has_create_table()) return "create table " + request.create_table().table().name();
  if (request.has_delete_table()) return "delete table " + request.delete_table().name();
  FASTPATH_CHECK(request.has_update_table(), "every audited request has its own words");
  return UpdateAction(request.update_table().name(), request.update_table());
}

std::string NodeStateAction(const api::ClusterRequest::SetState& request) {
  const api::NodeSettings::State state = request.state();
  std::string action = state == api::NodeSettings::SERVING    ? "undrain node"
                       : state == api::NodeSettings::DRAINING ? "drain node"
                                                              : "remove node";
  for (const uint32_t node : request.nodes()) absl::StrAppend(&action, " ", node);
  return action;
}

std::string LeadersAction(const api::ClusterRequest::SetLeaders& request) {
  std::string action = request.allowed() ? "allow leaders on node" : "keep leaders off node";
  for (const uint32_t node : request.nodes()) absl::StrAppend(&action, " ", node);
  return action;
}

std::string SplitAction(const api::ClusterRequest::Split& request) {
  if (request.resume()) return "resume splits";
  std::string action = request.force() ? "force a split of group" : "split group";
  for (const uint32_t group : request.groups()) absl::StrAppend(&action, " ", group);
  return action;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
std::string ClusterAction(const api::ClusterRequest& request) {
  switch (request.change_case()) {
    case api::ClusterRequest::kSetState:
      return NodeStateAction(request.set_state());
    case api::ClusterRequest::kSetLeaders:
      return LeadersAction(request.set_leaders());
    case api::ClusterRequest::kPause:
      return request.pause() ? "pause balancing" : "resume balancing";
    case api::ClusterRequest::kHoldTables:
      return request.hold_tables() ? "hold all tables" : "release all tables";
    case api::ClusterRequest::kRepairTime:
      return request.repair_time().forward() ? "repair log time, also forward" : "repair log time";
    case api::ClusterRequest::kSplit:
      return SplitAction(request.split());
    case api::ClusterRequest::CHANGE_NOT_SET:
      break;
  }
  return "";
}
#pragma GCC diagnostic pop

api::AuditEntry EntryOf(api::AuditEntry::Subject subject, std::string action) {
  if (action.size() > kActionLimitBytes) action.replace(kActionLimitBytes, action.size(), "...");
  for (char& c : action) c = absl::ascii_isprint(c) ? c : '?';
  api::AuditEntry entry;
  entry.set_subject(subject);
  entry.set_action(std::move(action));
  return entry;
}

}  // namespace

std::string Printable(std::string_view text) {
  return absl::CHexEscape(std::string(text.substr(0, kNameLimitBytes)));
}

api::AuditEntry DescribeChange(const api::Request& request) {
  if (request.has_keys()) return EntryOf(api::AuditEntry::KEYS, KeyAction(request.keys()));
  if (request.has_restart()) return EntryOf(api::AuditEntry::MEMBERS, "restart node");
  if (request.has_scrub()) return EntryOf(api::AuditEntry::TABLES, "erase deleted values on node");
  if (request.has_digest()) {
    return EntryOf(api::AuditEntry::MEMBERS,
                   absl::StrCat("reconcile group ", request.digest().group(), " from node ",
                                request.digest().source_node()));
  }
  if (request.has_memos()) {
    return EntryOf(api::AuditEntry::TABLES, "backups: " + request.memos().action());
  }
  if (request.has_cluster()) {
    const bool of_tables = request.cluster().has_hold_tables();
    return EntryOf(of_tables ? api::AuditEntry::TABLES : api::AuditEntry::MEMBERS,
                   ClusterAction(request.cluster()));
  }
  return EntryOf(api::AuditEntry::TABLES, TableAction(request));
}

api::AuditEntry DescribeJoin(const api::Node& node) {
  api::AuditEntry entry = EntryOf(api::AuditEntry::MEMBERS, "join as a new node");
  entry.set_from(Printable(node.peer_address()));
  return entry;
}

api::AuditResult ReadAudit(const Replica& meta, uint64_t after) {
  api::AuditResult page;
  size_t bytes = 0;
  for (const auto& entry : meta.machine()->access().audit_log()) {
    if (page.entries_size() == kAuditPageEntries || bytes >= kAuditPageBytes) break;
    if (entry->sequence() > after) bytes += (*page.add_entries() = *entry).ByteSizeLong();
  }
  return page;
}

}  // namespace fastpath::node
