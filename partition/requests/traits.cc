#include "partition/requests/traits.h"

#include <algorithm>
#include <string>

#include "partition/requests/fresh.h"

// A request without a case, or a description without a member, must not compile.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
#pragma GCC diagnostic error "-Wmissing-field-initializers"

namespace fastpath::requests {
namespace {

constexpr Effect kOnlyReads{.writes = false};
constexpr Effect kMayWrite{.writes = true};

constexpr Serving kByLeader{.by = Serving::By::kLeader};
constexpr Serving kByAskedReplica{.by = Serving::By::kAskedReplica};
constexpr Serving kByAskedNode{.by = Serving::By::kAskedNode};

Serving ServingOfRead(bool eventual, void (*set_min_stamp)(api::Request&, uint64_t)) {
  if (!eventual) return kByLeader;
  return {.by = Serving::By::kAnyReplica, .set_min_stamp = set_min_stamp};
}

// A follower cannot tell whether a partitioned index has the client's own writes.
template <class Request>
bool AnyReplicaServes(const Request& request) {
  return request.eventual() && (!request.index().partitioned() || request.index().async());
}

constexpr Route InGroup(uint32_t group) { return {Route::By::kGroup, group, {}}; }
constexpr Route ByKey(std::string_view partition) { return {Route::By::kKey, 0, partition}; }
constexpr Route kInMeta = InGroup(0);
constexpr Route kByTableSpace{Route::By::kTableSpace, 0, {}};
constexpr Route kByScanStart{Route::By::kScanStart, 0, {}};
constexpr Route kNoRoute{Route::By::kNothing, 0, {}};

// `Write` is api::WriteRequest or api::TransactItem.
template <class Write>
Route RouteOfWrite(const Write& write) {
  if (write.has_update()) return ByKey(write.update().key().partition());
  if (write.has_delete_()) return ByKey(write.delete_().key().partition());
  if (write.has_project()) return ByKey(write.project().key().partition());
  return {Route::By::kItem, 0, write.put().item()};
}

Route RouteOfTransaction(const api::TransactWriteRequest& request) {
  if (!request.token().empty()) return {Route::By::kToken, 0, request.token()};
  return request.items().empty() ? kNoRoute : RouteOf(request.items(0));
}

template <class Transaction>
std::string_view FirstTableOf(const Transaction& request) {
  return request.items().empty() ? std::string_view() : request.items(0).table();
}

// ----------------------------------------------------------------------- items

RequestTraits DescribeRequest(const api::WriteRequest& request) {
  const auto session = [](api::Request& whole) { return whole.mutable_write()->mutable_session(); };
  return {.op = Op::kWrite,
          .effect = {.writes = true, .session = session},
          .table = request.table(),
          .route = RouteOfWrite(request),
          .serving = kByLeader,
          .access = Access::kWrite};
}

RequestTraits DescribeRequest(const api::GetRequest& request) {
  const auto set_min_stamp = [](api::Request& whole, uint64_t stamp) {
    whole.mutable_get()->set_min_stamp(stamp);
  };
  return {.op = request.eventual() ? Op::kEventualGet : Op::kGet,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = ByKey(request.key().partition()),
          .serving = ServingOfRead(request.eventual(), set_min_stamp),
          .access = Access::kGet};
}

RequestTraits DescribeRequest(const api::QueryRequest& request) {
  const auto set_min_stamp = [](api::Request& whole, uint64_t stamp) {
    whole.mutable_query()->set_min_stamp(stamp);
  };
  return {.op = Op::kQuery,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = ByKey(request.partition()),
          .serving = ServingOfRead(AnyReplicaServes(request), set_min_stamp),
          .access = Access::kQuery};
}

RequestTraits DescribeRequest(const api::ScanRequest& request) {
  const auto set_min_stamp = [](api::Request& whole, uint64_t stamp) {
    whole.mutable_scan()->set_min_stamp(stamp);
  };
  return {.op = Op::kScan,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = kByScanStart,
          .serving = ServingOfRead(AnyReplicaServes(request), set_min_stamp),
          .access = Access::kReadTable};
}

RequestTraits DescribeRequest(const api::TransactWriteRequest& request) {
  const auto session = [](api::Request& whole) {
    return whole.mutable_transact_write()->mutable_session();
  };
  return {.op = Op::kTransactWrite,
          .effect = {.writes = true, .session = session},
          .table = FirstTableOf(request),
          .route = RouteOfTransaction(request),
          .serving = kByLeader,
          .access = Access::kTransaction};
}

RequestTraits DescribeRequest(const api::TransactGetRequest& request) {
  return {.op = Op::kTransactGet,
          .effect = kOnlyReads,
          .table = FirstTableOf(request),
          .route = request.items().empty() ? kNoRoute : ByKey(request.items(0).key().partition()),
          .serving = kByLeader,
          .access = Access::kTransaction};
}

RequestTraits DescribeRequest(const api::ExportRequest& request) {
  return {.op = Op::kExport,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = kByAskedReplica,
          .access = Access::kReadTable};
}

// --------------------------------------------------------------------- changes

RequestTraits DescribeRequest(const api::ReadStreamRequest& request) {
  Serving serving = ServingOfRead(request.eventual(), nullptr);
  serving.wait_us = int64_t{request.wait_ms()} * 1000;
  return {.op = Op::kReadStream,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = serving,
          .access = Access::kReadTable};
}

RequestTraits DescribeRequest(const api::ReadOwedRequest& request) {
  return {.op = Op::kReadOwed,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = request.has_key() ? ByKey(request.key().partition()) : InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kReadTable};
}

// A witness tells no more than the stamps in other answers.
RequestTraits DescribeRequest(const api::HistoryRequest& request) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kAnyCaller};
}

// It needs no session: a receipt names a version, so a repeat changes nothing.
RequestTraits DescribeRequest(const api::SettleOwedRequest& request) {
  return {.op = Op::kSettleOwed,
          .effect = kMayWrite,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kChangeSource};
}

// It needs no session: a floor only rises, so a repeat changes nothing.
RequestTraits DescribeRequest(const api::RaiseFloorRequest& request) {
  return {.op = Op::kTable,
          .effect = kMayWrite,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kChangeSource};
}

// ----------------------------------------------------------------- fresh reads

RequestTraits DescribeRequest(const api::BarrierRequest& request) {
  return {.op = Op::kBarrier,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = {Route::By::kToken, 0, request.table()},
          .serving = {.by = Serving::By::kLeader, .wait_us = kRelayWait_us},
          .access = Access::kReadInPart};
}

// It changes only the relay's memory.
RequestTraits DescribeRequest(const api::RelayRequest& request) {
  return {.op = Op::kRelay,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = {Route::By::kToken, 0, request.table()},
          .serving = {.by = Serving::By::kLeader, .wait_us = int64_t{request.wait_ms()} * 1000},
          .access = Access::kChangeSource};
}

// --------------------------------------------------------------------- regions

RequestTraits DescribeRequest(const api::ReadStatesRequest& request) {
  const int64_t wait_us = int64_t{request.follow().wait_ms()} * 1000;
  return {.op = Op::kReadStates,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = {.by = Serving::By::kLeader, .wait_us = wait_us},
          .access = Access::kReadTable};
}

// A verification shows keys, so it needs `read`. A change needs no session: a repeat completes it.
RequestTraits DescribeRequest(const api::RegionRequest& request) {
  const bool changes = request.has_add() || request.has_remove() || request.has_cancel_removal() ||
                       request.has_update() || request.has_rejoin() || request.has_dismiss() ||
                       request.has_review();
  return {.op = Op::kRegion,
          .effect = changes ? kMayWrite : kOnlyReads,
          .table = request.table(),
          .route = kInMeta,
          .serving = {.by = Serving::By::kLeader, .wait_us = kRegionWait_us},
          .access = changes                                         ? Access::kManageTable
                    : request.has_verify() || request.has_salvage() ? Access::kReadTable
                    : request.table().empty()                       ? Access::kView
                                                                    : Access::kDescribeInPart};
}

// ---------------------------------------------------------------------- tables

RequestTraits DescribeRequest(const api::CreateTableRequest& request) {
  return {.op = Op::kTable,
          .effect = kMayWrite,
          .table = request.table().name(),
          .route = kInMeta,
          .serving = kByLeader,
          .access = Access::kManageTable};
}

RequestTraits DescribeRequest(const api::DeleteTableRequest& request) {
  return {.op = Op::kTable,
          .effect = kMayWrite,
          .table = request.name(),
          .route = kByTableSpace,
          .serving = kByLeader,
          .access = Access::kManageTable};
}

RequestTraits DescribeRequest(const api::UpdateTableRequest& request) {
  return {.op = Op::kTable,
          .effect = kMayWrite,
          .table = request.name(),
          .route = kByTableSpace,
          .serving = kByLeader,
          .access = Access::kManageTable};
}

RequestTraits DescribeRequest(const api::DescribeTableRequest& request) {
  return {.op = Op::kTable,
          .effect = kOnlyReads,
          .table = request.name(),
          .route = kInMeta,
          .serving = kByLeader,
          .access = Access::kDescribeInPart};
}

// The size of a whole table tells about other callers' items.
RequestTraits DescribeRequest(const api::TableSizeRequest& request) {
  const bool whole = request.partition().empty();
  return {.op = Op::kTable,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = whole ? InGroup(request.group()) : ByKey(request.partition()),
          .serving = kByAskedReplica,
          .access = whole ? Access::kDescribeTable : Access::kReadPartition};
}

RequestTraits DescribeRequest(const api::VerifyIndexRequest& request) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = kByAskedReplica,
          .access = Access::kReadTable};
}

// A backup's cut delays the answers for all tables. A restore only fills its own.
RequestTraits DescribeRequest(const api::BackupRequest& request) {
  return {.op = Op::kExport,
          .effect = request.has_read() ? kOnlyReads : kMayWrite,
          .table = request.table(),
          .route = InGroup(request.group()),
          .serving = request.has_read() ? kByAskedReplica : kByLeader,
          .access = request.has_load()   ? Access::kRestoreTable
                    : request.has_read() ? Access::kBackUpTable
                                         : Access::kManageAllTables};
}

// It needs no session: a change names the memo's serial, so a repeat is refused.
RequestTraits DescribeRequest(const api::MemosRequest& request) {
  // The other memos describe jobs that nodes resume with all rights.
  const auto of_archives = [](const std::string& name) { return name.starts_with("archive"); };
  const bool open = std::ranges::all_of(request.prefixes(), of_archives) &&
                    (!request.has_set() || of_archives(request.set().name()));
  return {.op = Op::kAdmin,
          .effect = request.has_set() ? kMayWrite : kOnlyReads,
          .table = {},
          .route = kInMeta,
          .serving = kByLeader,
          .access = !open               ? Access::kAdmin
                    : request.has_set() ? Access::kOperate
                                        : Access::kView};
}

// --------------------------------------------------------------------- cluster

// Every client routes by the map, so any caller may read it.
RequestTraits DescribeRequest(const api::MapRequest& request) {
  return {.op = Op::kMap,
          .effect = kOnlyReads,
          .table = {},
          .route = request.of_leader() ? kInMeta : kNoRoute,
          .serving = request.of_leader() ? kByLeader : kByAskedNode,
          .access = Access::kAnyCaller};
}

RequestTraits DescribeRequest(const api::StatusRequest& request) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = kNoRoute,
          .serving = kByAskedNode,
          .access = request.region_only() ? Access::kAnyCaller : Access::kView};
}

// A digest point is an entry of the log, but it changes no state.
RequestTraits DescribeRequest(const api::DigestRequest& request) {
  const bool touches_rows = request.has_rows() || request.source_node() != 0;
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = InGroup(request.group()),
          .serving = request.index() == 0 ? kByLeader : kByAskedReplica,
          .access = touches_rows ? Access::kAdmin : Access::kView};
}

RequestTraits DescribeRequest(const api::TransferRequest& request) {
  return {.op = Op::kAdmin,
          .effect = kMayWrite,
          .table = {},
          .route = InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kOperate};
}

RequestTraits DescribeRequest(const api::ClusterRequest& request) {
  const bool changes =
      request.change_case() != api::ClusterRequest::CHANGE_NOT_SET && !request.dry_run();
  return {.op = Op::kAdmin,
          .effect = changes ? kMayWrite : kOnlyReads,
          .table = {},
          .route = kInMeta,
          .serving = kByLeader,
          .access = request.has_hold_tables() ? Access::kManageAllTables
                    : !changes                ? Access::kView
                                              : Access::kOperate};
}

RequestTraits DescribeRequest(const api::HotRequest&) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = kNoRoute,
          .serving = kByAskedNode,
          .access = Access::kView};
}

RequestTraits DescribeRequest(const api::RestartRequest&) {
  return {.op = Op::kAdmin,
          .effect = kMayWrite,
          .table = {},
          .route = kNoRoute,
          .serving = kByAskedNode,
          .access = Access::kOperate};
}

RequestTraits DescribeRequest(const api::LeftoversRequest& request) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = InGroup(request.group()),
          .serving = kByLeader,
          .access = Access::kAdmin};
}

// It changes nothing that a request can read.
RequestTraits DescribeRequest(const api::ScrubRequest&) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = kNoRoute,
          .serving = kByAskedNode,
          .access = Access::kAdmin};
}

// ---------------------------------------------------------------------- access

// The server answers it before it asks for rights.
RequestTraits DescribeRequest(const api::SignInRequest&) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = kNoRoute,
          .serving = kByAskedNode,
          .access = Access::kAdmin};
}

RequestTraits DescribeRequest(const api::KeysRequest& request) {
  const bool changes = request.change_case() != api::KeysRequest::CHANGE_NOT_SET;
  return {.op = Op::kAdmin,
          .effect = changes ? kMayWrite : kOnlyReads,
          .table = {},
          .route = kInMeta,
          .serving = {.by = Serving::By::kLeader, .wait_us = changes ? kKeyChangeWait_us : 0},
          .access = Access::kAdmin};
}

RequestTraits DescribeRequest(const api::AuditRequest&) {
  return {.op = Op::kAdmin,
          .effect = kOnlyReads,
          .table = {},
          .route = kInMeta,
          .serving = kByLeader,
          .access = Access::kAdmin};
}

// A newer client may send a request that this program does not know.
constexpr RequestTraits kRefusedQuery{.op = Op::kQuery,
                                      .effect = kOnlyReads,
                                      .table = {},
                                      .route = kNoRoute,
                                      .serving = kByAskedNode,
                                      .access = Access::kAnyCaller};

constexpr RequestTraits kUnknownRequest{.op = Op::kUnknown,
                                        .effect = kOnlyReads,
                                        .table = {},
                                        .route = kNoRoute,
                                        .serving = kByAskedNode,
                                        .access = Access::kAdmin};

}  // namespace

Route RouteOf(const api::TransactItem& item) {
  return item.has_check() ? ByKey(item.check().key().partition()) : RouteOfWrite(item);
}

RequestTraits TraitsOf(const api::Request& request) {
  switch (request.op_case()) {
    case api::Request::kWrite:
      return DescribeRequest(request.write());
    case api::Request::kGet:
      return DescribeRequest(request.get());
    case api::Request::kQuery:
      return DescribeRequest(request.query());
    case api::Request::kScan:
      return DescribeRequest(request.scan());
    case api::Request::kTransactWrite:
      return DescribeRequest(request.transact_write());
    case api::Request::kTransactGet:
      return DescribeRequest(request.transact_get());
    case api::Request::kExport:
      return DescribeRequest(request.export_());
    case api::Request::kReadStream:
      return DescribeRequest(request.read_stream());
    case api::Request::kReadOwed:
      return DescribeRequest(request.read_owed());
    case api::Request::kHistory:
      return DescribeRequest(request.history());
    case api::Request::kSettleOwed:
      return DescribeRequest(request.settle_owed());
    case api::Request::kRaiseFloor:
      return DescribeRequest(request.raise_floor());
    case api::Request::kBarrier:
      return DescribeRequest(request.barrier());
    case api::Request::kRelay:
      return DescribeRequest(request.relay());
    case api::Request::kReadStates:
      return DescribeRequest(request.read_states());
    case api::Request::kRegion:
      return DescribeRequest(request.region());
    case api::Request::kCreateTable:
      return DescribeRequest(request.create_table());
    case api::Request::kDeleteTable:
      return DescribeRequest(request.delete_table());
    case api::Request::kUpdateTable:
      return DescribeRequest(request.update_table());
    case api::Request::kDescribeTable:
      return DescribeRequest(request.describe_table());
    case api::Request::kTableSize:
      return DescribeRequest(request.table_size());
    case api::Request::kVerifyIndex:
      return DescribeRequest(request.verify_index());
    case api::Request::kBackup:
      return DescribeRequest(request.backup());
    case api::Request::kMemos:
      return DescribeRequest(request.memos());
    case api::Request::kMap:
      return DescribeRequest(request.map());
    case api::Request::kStatus:
      return DescribeRequest(request.status());
    case api::Request::kDigest:
      return DescribeRequest(request.digest());
    case api::Request::kTransfer:
      return DescribeRequest(request.transfer());
    case api::Request::kCluster:
      return DescribeRequest(request.cluster());
    case api::Request::kHot:
      return DescribeRequest(request.hot());
    case api::Request::kRestart:
      return DescribeRequest(request.restart());
    case api::Request::kLeftovers:
      return DescribeRequest(request.leftovers());
    case api::Request::kScrub:
      return DescribeRequest(request.scrub());
    case api::Request::kSignIn:
      return DescribeRequest(request.sign_in());
    case api::Request::kKeys:
      return DescribeRequest(request.keys());
    case api::Request::kAudit:
      return DescribeRequest(request.audit());
    case api::Request::kOldLayoutQuery:
      return kRefusedQuery;
    case api::Request::OP_NOT_SET:
      break;
  }
  return kUnknownRequest;
}

}  // namespace fastpath::requests

#pragma GCC diagnostic pop
