#include "partition/auth/needs.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace fastpath::auth {
namespace {

// Collects the first right that the caller lacks.
struct Needs {
  void Add(Right right, std::string_view table) {
    if (lacking.empty() && !permit.May(right, table)) lacking = Lacks(right, table);
  }
  void Add(api::Rights::Cluster level) {
    if (lacking.empty() && !permit.May(level)) lacking = Lacks(level);
  }

  const Permit& permit;
  std::string lacking;
};

template <class Change>
bool ReturnsItem(const Change& change) {
  return change.return_values() != api::NONE || change.return_item_on_failure();
}

// For api::WriteRequest and api::TransactItem.
template <class Write>
void AddWrite(const Write& write, Needs& needs) {
  needs.Add(Right::kWrite, write.table());
  if (ReturnsItem(write.put()) || ReturnsItem(write.update()) || ReturnsItem(write.delete_())) {
    needs.Add(Right::kRead, write.table());
  }
}

void AddTransaction(const api::Request& request, Needs& needs) {
  for (const api::TransactItem& item : request.transact_write().items()) {
    item.has_check() ? needs.Add(Right::kRead, item.table()) : AddWrite(item, needs);
  }
  for (const api::TransactGetItem& item : request.transact_get().items()) {
    needs.Add(Right::kRead, item.table());
  }
}

void AddClusterChange(const api::ClusterRequest& request, Needs& needs) {
  if (request.has_hold_tables()) return needs.Add(Right::kManage, "*");
  const bool looks =
      request.dry_run() || request.change_case() == api::ClusterRequest::CHANGE_NOT_SET;
  needs.Add(looks ? api::Rights::VIEW : api::Rights::OPERATE);
}

// A backup's cut delays the answers for all tables. A restore only fills its own.
void AddBackupStep(const api::BackupRequest& request, Needs& needs) {
  needs.Add(Right::kManage, request.has_load() ? request.table() : "*");
  if (request.has_load()) needs.Add(Right::kWrite, request.table());
  if (request.has_read()) needs.Add(Right::kRead, request.table());
}

// Without `default`, so that the compiler asks for the rule of a new request.
void AddRequest(const api::Request& request, Needs& needs) {
  using Request = api::Request;
  switch (request.op_case()) {
    case Request::kGet:
      return needs.Add(Right::kRead, request.get().table());
    case Request::kQuery:
      return needs.Add(Right::kRead, request.query().table());
    case Request::kQueryGroups:
      return needs.Add(Right::kRead, request.query_groups().query().table());
    case Request::kScan:
      return needs.Add(Right::kRead, request.scan().table());
    case Request::kExport:
      return needs.Add(Right::kRead, request.export_().table());
    case Request::kReadStream:
      return needs.Add(Right::kRead, request.read_stream().table());
    case Request::kReadOwed:
      return needs.Add(Right::kRead, request.read_owed().table());
    case Request::kVerifyIndex:
      return needs.Add(Right::kRead, request.verify_index().table());
    case Request::kWrite:
      return AddWrite(request.write(), needs);
    case Request::kSettleOwed:
      return needs.Add(Right::kWrite, request.settle_owed().table());
    case Request::kRaiseFloor:
      return needs.Add(Right::kWrite, request.raise_floor().table());
    case Request::kTransactWrite:
    case Request::kTransactGet:
      return AddTransaction(request, needs);
    case Request::kCreateTable:
      return needs.Add(Right::kManage, request.create_table().table().name());
    case Request::kDeleteTable:
      return needs.Add(Right::kManage, request.delete_table().name());
    case Request::kUpdateTable:
      return needs.Add(Right::kManage, request.update_table().name());
    case Request::kDescribeTable:
      return needs.Add(Right::kDescribe, request.describe_table().name());
    case Request::kTableSize:
      return needs.Add(request.table_size().partition().empty() ? Right::kDescribe : Right::kRead,
                       request.table_size().table());
    case Request::kBackup:
      return AddBackupStep(request.backup(), needs);
    case Request::kMap:
      return needs.Add(api::Rights::NONE);  // Every client routes by it.
    case Request::kStatus:
    case Request::kDigest:
    case Request::kHot:
      return needs.Add(api::Rights::VIEW);
    case Request::kCluster:
      return AddClusterChange(request.cluster(), needs);
    case Request::kTransfer:
    case Request::kRestart:
      return needs.Add(api::Rights::OPERATE);
    case Request::kKeys:
    case Request::kAudit:
    case Request::kSignIn:  // The server takes it before it asks for rights.
    case Request::OP_NOT_SET:
      break;
  }
  needs.Add(api::Rights::ADMIN);
}

}  // namespace

std::string WhyDenied(const Permit& permit, const api::Request& request) {
  Needs needs{permit};
  AddRequest(request, needs);
  return std::move(needs.lacking);
}

void HideUnreadable(const Permit& permit, api::HotResult& hot) {
  const auto hidden = [&permit](const api::HotResult::HotKey& key) {
    return !permit.May(Right::kRead, key.table());
  };
  for (api::HotResult::Group& group : *hot.mutable_groups()) {
    auto& keys = *group.mutable_keys();
    keys.erase(std::remove_if(keys.begin(), keys.end(), hidden), keys.end());
  }
}

}  // namespace fastpath::auth
