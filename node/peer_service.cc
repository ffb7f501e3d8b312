#include "node/peer_service.h"

#include <string>
#include <utility>

#include "node/access/key_admin.h"
#include "node/budgets/budgets.h"
#include "node/checks/checks.h"
#include "node/cluster/meta_driver.h"
#include "node/cluster/meta_orders.h"
#include "node/cluster/rebuilder.h"
#include "node/cluster/settings_watch.h"
#include "node/cluster/standing.h"
#include "node/cluster/strays.h"
#include "node/deliveries/deliveries.h"
#include "node/health/health.h"
#include "node/index_router.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/members.h"
#include "node/regions/region_watch.h"
#include "node/transactions/transact_get.h"
#include "node/transactions/transactions.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node {

void PeerService::Serve(raft::NodeId from, const peer::Call& call, Answerer answer) {
  if (call.has_join() && !parts_.standing->Refusal().empty()) {
    return AnswerCall(answer, peer::UNAVAILABLE, std::string(parts_.standing->Refusal()));
  }
  if (call.has_join() || call.has_report())
    answer = parts_.key_admin->WithKeyring(call, std::move(answer));
  if (call.op_case() == peer::Call::kJoin) return parts_.meta->Join(call.join(), std::move(answer));
  if (from == 0) {
    return AnswerCall(answer, peer::UNAVAILABLE, "a node outside the cluster may only ask to join");
  }
  switch (call.op_case()) {
    case peer::Call::kReport:
      return parts_.meta->Report(from, call.report(),
                                 WithGrants(from, call.report(), std::move(answer)));
    case peer::Call::kPing:
      return std::move(answer)(parts_.health->Take(from, call.ping()));
    case peer::Call::kAudit:
      return parts_.key_admin->Record(call.audit(), std::move(answer));
    case peer::Call::kAddReplica:
      return parts_.orders->AddReplica(call.add_replica(), std::move(answer));
    case peer::Call::kMembers:
      return parts_.strays->Answer(call.members(), std::move(answer));
    case peer::Call::kRebuild:
      return parts_.rebuilder->Answer(from, call.rebuild(),
                                      WithLeader(call.rebuild().group(), std::move(answer)));
    case peer::Call::kMoveLeader:
      return parts_.orders->MoveLeader(call.move_leader(), std::move(answer));
    case peer::Call::kProposeTable:
      return parts_.orders->ProposeTable(call.propose_table(),
                                         UnderId(call.propose_table().group(), std::move(answer)));
    case peer::Call::kSplitGroup:
      return shard_->Split(call.split_group(),
                           WithLeader(NumberOfId(call.split_group().group()), std::move(answer)));
    case peer::Call::kSnapshotBegin:
      return shard_->snapshots_in().Begin(call.snapshot_begin(), std::move(answer));
    case peer::Call::kTransactStep:
      return parts_.transactions->Step(call.transact_step(),
                                       WithLeader(call.transact_step().group(), std::move(answer)));
    case peer::Call::kTransactState:
      return parts_.transactions->settler().Answer(
          call.transact_state(), WithLeader(call.transact_state().group(), std::move(answer)));
    case peer::Call::kTransactRead:
      return parts_.transact_gets->Read(
          call.transact_read(), WithLeader(call.transact_read().group(), std::move(answer)));
    case peer::Call::kDeliverRows:
      return parts_.deliveries->Receive(call.deliver_rows(),
                                        WithLeader(call.deliver_rows().group(), std::move(answer)));
    case peer::Call::kAwaitIndexes:
      return parts_.deliveries->Await(call.await_indexes(),
                                      WithLeader(call.await_indexes().group(), std::move(answer)));
    case peer::Call::kReadRows:
      return parts_.indexes->Answer(call.read_rows(),
                                    WithLeader(call.read_rows().group(), std::move(answer)));
    case peer::Call::kForwardScan:
      return parts_.indexes->Answer(call.forward_scan(),
                                    WithLeader(call.forward_scan().group(), std::move(answer)));
    case peer::Call::kDescribeTable:
      return parts_.indexes->Answer(call.describe_table(),
                                    WithLeader(raft::kMetaGroup, std::move(answer)));
    case peer::Call::kReadStates: {
      const uint32_t id = call.read_states().group();
      return parts_.regions->Answer(call.read_states(),
                                    UnderId(id, WithLeader(NumberOfId(id), std::move(answer))));
    }
    case peer::Call::kSnapshotChunk:
      return shard_->snapshots_in().Chunk(call.snapshot_chunk(), std::move(answer));
    case peer::Call::kShareCheck:
      return parts_.checks->Answer(call.share_check(), std::move(answer));
    case peer::Call::kReadDigest:
      return parts_.checks->Answer(call.read_digest(), std::move(answer));
    default:
      return AnswerCall(answer, peer::REFUSED, "this node does not know the call");
  }
}

Answerer PeerService::WithLeader(raft::GroupId group, Answerer answer) {
  return lifetime_.Guard([this, group, answer = std::move(answer)](peer::Answer reply) mutable {
    if (reply.status() == peer::NOT_LEADER) reply.set_leader_node(directory_->LeaderOf(group));
    std::move(answer)(std::move(reply));
  });
}

Answerer PeerService::UnderId(uint32_t id, Answerer answer) {
  return lifetime_.Guard([this, id, answer = std::move(answer)](peer::Answer reply) mutable {
    const Replica* replica = shard_->FindById(id);
    const bool same =
        replica != nullptr && replica->machine() != nullptr && replica->applied_id() == id;
    if (reply.status() == peer::OK && !same) reply.set_status(peer::OUTDATED);
    std::move(answer)(std::move(reply));
  });
}

Answerer PeerService::WithGrants(raft::NodeId from, const peer::Report& report, Answerer answer) {
  // MetaDriver answers during the call, so the report outlives this.
  return lifetime_.Guard(
      [this, from, &report, answer = std::move(answer)](peer::Answer reply) mutable {
        if (reply.has_report()) {
          parts_.budgets->Answer(from, report.budgets(), *reply.mutable_report());
          parts_.region_watch->Answer(report, *reply.mutable_report());
          parts_.settings->Answer(report, *reply.mutable_report());
          if (HazardWatch* hazards = parts_.regions->hazards()) hazards->Take(report);
        }
        std::move(answer)(std::move(reply));
      });
}

}  // namespace fastpath::node
