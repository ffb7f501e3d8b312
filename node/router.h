// Passes a client's request to the replica that can serve it, or answers where
// to send it instead: NOT_LEADER and WRONG_GROUP carry the newest descriptor
// that this node has, with its leader. A request without the right gets neither.
// Requests and replies name groups by their ids (node/id_gate.h).
//
// Threads: the shard's executor.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/types/span.h"
#include "node/cluster/directory.h"
#include "node/cluster/meta_driver.h"
#include "node/cluster/settings_watch.h"
#include "node/cluster/traffic.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/group_queries.h"
#include "node/id_gate.h"
#include "node/index_router.h"
#include "node/shard/shard.h"
#include "node/short_pages.h"
#include "node/transactions/transact_get.h"
#include "node/transactions/transactions.h"
#include "partition/requests/traits.h"

namespace fastpath::node {

class Deliveries;
class KeyAdmin;
class KeyStore;
class LagWatch;
class Pass;
class Rebuilder;
class RegionLinks;
class RegionMembers;
class RegionPeers;
class RegionWatch;
class Reporter;
class Standing;
class Throttle;
class Timekeeper;

class Router {
 public:
  // The parts that serve operators.
  struct Management {
    MetaDriver* meta = nullptr;
    Traffic* traffic = nullptr;
    const KeyStore* keys = nullptr;
    KeyAdmin* key_admin = nullptr;
    const Standing* standing = nullptr;
    const Timekeeper* timekeeper = nullptr;
    std::function<void()> restart;  // Null: the node cannot restart itself.
    std::function<void(std::function<void(absl::Status)>)> check_restart;  // See Node::Callbacks.
    const Rebuilder* rebuilder = nullptr;
    const LagWatch* lag_watch = nullptr;
    const Deliveries* deliveries = nullptr;
    Throttle* throttle = nullptr;
    Reporter* reporter = nullptr;
    RegionWatch* region_watch = nullptr;
    RegionPeers* region_peers = nullptr;
    RegionLinks* region_links = nullptr;
    const SettingsWatch* settings = nullptr;
  };
  Router(const Environment& environment, Shard* shard, Directory* directory,
         Transactions* transactions, TransactGets* transact_gets, Management management);
  ~Router();

  // `request` and its `traits` are read during the call only. `done` runs once, maybe inline, or
  // never if the replica is destroyed: then the server answers at the deadline.
  void Serve(const api::Request& request, const requests::RequestTraits& traits,
             const std::shared_ptr<Pass>& pass, ReplyDone done);
  // For each request, the engine's key of the row that it gets; empty for all others. The engine
  // begins to fetch these rows together. The keys are valid until the next call.
  absl::Span<const std::string> Locate(absl::Span<const api::Request* const> requests);
  // Serves a Get that needs no waiting and is not refused, which is most of them. `row_key` is from
  // Locate, and `now` was read after the request arrived. The reply is valid until the next call.
  // Null: call Serve.
  api::Reply* ServeAtOnce(const api::Request& request, const requests::RequestTraits& traits,
                          const std::string& row_key, Pass& pass, Micros now);
  // The caller of Serve passes each reply through this before it sends it.
  void UseIds(api::Reply& reply) const { ids_.Translate(reply); }
  // Meta's state or role changed: table changes that requests wait for may be complete.
  void MetaChanged();
  void StartDraining() { draining_ = true; }  // New writes are refused from now on.
  void FillStatus(api::StatusResult* status) const;
  // All groups known here have a known leader.
  bool LeadersKnown() const;
  IndexRouter& indexes() { return indexes_; }
  RegionMembers& regions() { return *regions_; }

 private:
  struct TableWaiter {
    api::Table table;  // As it was when the change began.
    bool deleting = false;
    ReplyDone done;
  };

  // Calls Route, unless a budget refuses the request.
  void RouteWithinBudgets(const api::Request& request, const requests::RequestTraits& traits,
                          const Pass& pass, ReplyDone done);
  // If the answer shows a table that enforces its budget, it waits for the nodes to learn of that.
  ReplyDone OnceBudgetIsKnown(ReplyDone done);
  void Route(const api::Request& request, const requests::RequestTraits& traits, const Pass& pass,
             ReplyDone done);
  void Write(const api::Request& request, const Pass& pass, ReplyDone done);
  void ReadPage(const api::Request& request, ReplyDone done);  // For a query, scan or export.
  void Query(uint32_t id, const api::QueryRequest& query, ReplyDone done);
  void Scan(uint32_t id, const api::ScanRequest& scan, ReplyDone done);
  void ReadStream(const api::Request& request, ReplyDone done);
  void ReadStates(const api::Request& request, ReplyDone done);
  Micros WaitOf(const api::Request& request, uint32_t wait_ms) const;  // Of a long poll.
  void TransactWrite(const api::Request& request, const Pass& pass, ReplyDone done);
  Micros DeadlineOf(const api::Request& request) const;
  void CreateOrDelete(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void UpdateTable(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  // DeleteTable and UpdateTable: of the table that has the name now; or only of the one with the
  // given id.
  void ChangeNamed(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  // The same, but it spares the other regions of a global table.
  void ChangeHere(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void Region(const api::Request& request, const Pass& pass, ReplyDone done);
  void ChangeThat(const api::Request& request, const api::AuditEntry& audit, ReplyDone done);
  void TableChanged(const Proposed& proposed, ReplyDone done);
  void DescribeTable(const api::DescribeTableRequest& describe, ReplyDone done);
  void ServeMemos(const api::Request& request, const Pass& pass, ReplyDone done);
  // The local meta replica. If it does not lead, refuses the request and returns null.
  Replica* RequireMeta(ReplyDone& done);
  // Calls `answer` with meta's state after confirming leadership, as for a strong read.
  using MetaAnswer = absl::AnyInvocable<void(const Replica&, ReplyDone&)>;
  void FromMeta(ReplyDone done, MetaAnswer answer);
  void TableProposed(const Proposed& proposed, bool deleting, ReplyDone done);
  void AnswerOnceSettled(const api::Table& table, bool deleting, ReplyDone done);
  void Map(const api::MapRequest& request, ReplyDone done);
  void KnownMap(uint64_t newer_than, ReplyDone& done) const;
  void Status(const api::Request& request, const Pass& pass, ReplyDone done);
  void Manage(const api::Request& request, const Pass& pass, ReplyDone done);
  void ManageCluster(const api::Request& request, const Pass& pass, ReplyDone done);
  api::HotResult Hot() const;
  void CheckAndRestart(uint64_t boot, api::AuditEntry audit, ReplyDone done);
  void Restart(api::AuditEntry audit);
  void Access(const api::Request& request, const Pass& pass, ReplyDone done);
  void Transfer(const api::TransferRequest& request, ReplyDone done);
  // If this node has no replica of the group, refuses the request and returns null.
  Replica* Require(uint32_t id, ReplyDone& done);
  void RefuseNotLeader(raft::GroupId group, ReplyDone& done) const;

  const Environment env_;
  Shard* shard_;
  Directory* directory_;
  Transactions* transactions_;
  TransactGets* transact_gets_;
  const Management management_;
  IdGate ids_;
  IndexRouter indexes_;
  GroupQueries group_queries_;
  ShortPages short_pages_;
  const std::unique_ptr<RegionMembers> regions_;
  bool draining_ = false;
  Micros started_ = 0;
  std::vector<TableWaiter> table_waiters_;
  // These two are kept for their memory.
  api::Reply at_once_;
  std::vector<std::string> row_keys_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
