#include "node/router.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/pass.h"
#include "node/admin/node_admin.h"
#include "node/admin/table_admin.h"
#include "node/budgets/throttle.h"
#include "node/cluster/standing.h"
#include "node/cluster/traffic.h"
#include "node/regions/links.h"
#include "node/regions/probes.h"
#include "node/regions/sites.h"
#include "node/replica/refusal.h"
#include "partition/apply/activity.h"
#include "partition/apply/write_behind.h"
#include "partition/auth/credentials.h"
#include "partition/auth/needs.h"
#include "partition/model/changes.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/map.h"
#include "partition/requests/fresh.h"
#include "partition/state/admission.h"

namespace fastpath::node {
namespace {

// A write is admitted in the same turn by the same tables, so they cannot change in between. Only
// a query may go by a follower's tables, because it names its index's space.
Pass::Verdict JudgeHere(const Shard& shard, const api::Request& request,
                        const requests::RequestTraits& traits, Pass& pass) {
  return pass.Judge(request, [&](std::string_view name) -> const api::Table* {
    const Replica* replica = shard.FindById(requests::GroupOf(request, traits.route));
    if (replica == nullptr || replica->machine() == nullptr) return nullptr;
    if (traits.route.by == requests::Route::By::kTableSpace) {
      return replica->serving() ? TableNamed(replica->machine()->map(), std::string(name))
                                : nullptr;
    }
    const bool query = traits.access == requests::Access::kQuery;
    return query || replica->serving() ? replica->machine()->FindTable(name) : nullptr;
  });
}

// Whether the read is for a later table than the one that has its name in this replica.
bool HasEarlierTable(const Replica* replica, const api::Request& request,
                     const requests::RequestTraits& traits) {
  if (request.table_space() == 0 || traits.serving.by == requests::Serving::By::kLeader ||
      replica == nullptr || replica->machine() == nullptr) {
    return false;
  }
  const api::Table* table = replica->machine()->FindTable(traits.table);
  return table != nullptr && table->space() < request.table_space();
}

// A new leader serves a read once it has caught up. Only then may it know the table's setting.
auto CheckingBarriersAgain(Shard* shard, raft::GroupId group, const api::Request& request,
                           ReplyDone done) {
  return [shard, group, request, done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() != api::OK) return std::move(done)(reply);
    Replica* replica = shard->Find(group);
    if (replica == nullptr) return Refuse(done, api::NOT_READY, "the replica has moved");
    const api::Table* table = FindTableNotPassed(*replica, request);
    table == nullptr ? std::move(done)(reply) : RefuseNotPassed(*replica, *table, std::move(done));
  };
}

// Only a serving leader has applied every acknowledged write. If the group cannot elect one, any
// replica answers, so that its tables can still be described.
bool MayTellSizes(const Replica& replica, const Directory& directory) {
  if (replica.serving()) return true;
  const std::optional<api::GroupDescriptor> group = directory.Describe(replica.group());
  return !group || directory.IsLeaderless(*group);
}

}  // namespace

Router::Router(const Environment& environment, Shard* shard, Directory* directory,
               const Redirects* redirects, Parts parts)
    : env_(environment),
      shard_(shard),
      directory_(directory),
      redirects_(redirects),
      parts_(parts),
      ids_(environment, shard, directory, parts.reporter),
      indexes_(environment, shard, directory, &parts.transactions->calls()),
      short_pages_(&parts.transactions->calls(), &indexes_,
                   std::bind_front(&Router::ReadPage, this)),
      relay_(environment, shard, redirects) {}

void Router::Serve(const api::Request& request, const requests::RequestTraits& traits,
                   const std::shared_ptr<Pass>& pass, ReplyDone done) {
  const partition::ActivityScope activity({OpName(traits.op), NumberOfId(request.group())});
  // The code sends a client to its other endpoints. Tools may still ask which node is here.
  if (const auto why = parts_.standing->Refusal(); !why.empty() && !request.has_status()) {
    return Refuse(done, api::NOT_READY, std::string(why));
  }
  if (const Pass::Verdict verdict = JudgeHere(*shard_, request, traits, *pass);
      verdict.code != api::OK) {
    if (verdict.code != api::TABLE_NOT_FOUND && verdict.code != api::INVALID) {
      return Refuse(done, verdict.code, verdict.message);
    }
    // Only the group's leader can say that a table or index does not exist.
    Replica* replica = redirects_->Require(requests::GroupOf(request, traits.route), done);
    if (replica == nullptr || replica->RefusedUnlessServing(done)) return;
    return RefuseByState(*replica, {verdict.code, verdict.message}, std::move(done));
  }
  if (!ids_.Admit(request, traits, *pass, done)) return;
  if (RefusedForHealth(request, traits, done)) return;
  if (Replica* replica = shard_->FindById(requests::GroupOf(request, traits.route));
      HasEarlierTable(replica, request, traits)) {
    return ServeOnceConfirmed(*replica, request, pass, std::move(done));
  }
  if (requests::FreshOf(request) != api::FRESH_NO) {
    Replica* replica = redirects_->Require(requests::GroupOf(request, traits.route), done);
    if (replica == nullptr) return;
    if (const api::Table* table = FindTableNotPassed(*replica, request)) {
      return RefuseNotPassed(*replica, *table, std::move(done));
    }
    if (!replica->serving()) {
      done = lifetime_.Guard(
          CheckingBarriersAgain(shard_, replica->group(), request, std::move(done)));
    }
  }
  if (request.fresh_conditions() && RefusedAsStale(request, traits, pass, done)) return;
  if (ConsumesUnits(request)) return RouteWithinBudgets(request, traits, *pass, std::move(done));
  if (traits.serving.wait_us == 0 || traits.effect.writes) {
    return Route(request, traits, *pass, std::move(done));
  }
  // A long poll must not bring records that were written after its key was revoked.
  Route(request, traits, *pass,
        lifetime_.Guard([this, request, pass, done = std::move(done)](api::Reply& reply) mutable {
          const Pass::Verdict verdict =
              JudgeHere(*shard_, request, requests::TraitsOf(request), *pass);
          // A former leader finds no tables, and its redirect must get through.
          const bool redirects = reply.code() != api::OK && verdict.code == api::TABLE_NOT_FOUND;
          verdict.code == api::OK || redirects ? std::move(done)(reply)
                                               : Refuse(done, verdict.code, verdict.message);
        }));
}

// A follower redirects the request. A confirmed leader has the group's present tables.
void Router::ServeOnceConfirmed(Replica& replica, api::Request request,
                                const std::shared_ptr<Pass>& pass, ReplyDone done) {
  request.clear_table_space();
  replica.Confirm(lifetime_.Guard([this, request = std::move(request), pass,
                                   done = std::move(done)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK) return std::move(done)(confirmed);
    Serve(request, requests::TraitsOf(request), pass, std::move(done));
  }));
}

bool Router::RefusedForHealth(const api::Request& request, const requests::RequestTraits& traits,
                              ReplyDone& done) {
  if (traits.effect.writes) {
    const Micros now = env_.clock->Monotonic();
    const bool at_gateway = parts_.health->pings().MayBeAbandoned(request.caller(), now);
    if (!at_gateway && !parts_.health->JustWoke(now)) return false;
    // A sender that still waits may try again, but only the SDK knows whether a gateway's caller
    // does.
    Refuse(done, at_gateway ? api::SESSION_EXPIRED : api::NOT_READY,
           client::internal::kMayBeAbandoned);
    return true;
  }
  if (!avoided() || traits.serving.by != requests::Serving::By::kAnyReplica) return false;
  const Replica* replica = shard_->FindById(requests::GroupOf(request, traits.route));
  if (replica == nullptr || replica->leader() || !directory_->HearsLeader(*replica)) return false;
  replica->NotLeader(done);
  return true;
}

absl::Span<const std::string> Router::Locate(absl::Span<const api::Request* const> requests) {
  row_keys_.clear();
  for (const api::Request* request : requests) {
    const Replica* replica = request->has_get() ? shard_->FindById(request->group()) : nullptr;
    const bool here = replica != nullptr && replica->machine() != nullptr;
    row_keys_.push_back(here ? replica->machine()->RowKeyOf(request->get()) : std::string());
  }
  if (requests.size() > 1) env_.engine->Prefetch(row_keys_);
  return row_keys_;
}

api::Reply* Router::ServeAtOnce(const api::Request& request, const requests::RequestTraits& traits,
                                const std::string& row_key, Pass& pass, Micros now) {
  Replica* replica = row_key.empty() ? nullptr : shard_->FindById(request.group());
  if (replica == nullptr || replica->machine() == nullptr ||
      replica->applied_id() != request.group() || !parts_.standing->Refusal().empty() ||
      JudgeHere(*shard_, request, traits, pass).code != api::OK ||
      HasEarlierTable(replica, request, traits)) {
    return nullptr;
  }
  const api::GetRequest& get = request.get();
  if (get.fresh() != api::FRESH_NO && FindTableNotPassed(*replica, request) != nullptr) {
    return nullptr;
  }
  Meter* meter = parts_.throttle->Unlimited(get.table(), pass.KeyOf(request), /*write=*/false);
  if (meter == nullptr || !replica->GetAtOnce(get, row_key, now, at_once_)) return nullptr;
  meter->consumed_half_units += CostOfGet(at_once_.get(), get.eventual());
  parts_.traffic->Count(request);
  return &at_once_;
}

void Router::TakeReceipt(uint64_t receipt) const { parts_.throttle->TakeReceipt(receipt); }

// A write that has run goes on, because it only fetches its stored answer. Any replica but a
// serving leader refuses the write anyway.
bool Router::RefusedAsStale(const api::Request& request, const requests::RequestTraits& traits,
                            const std::shared_ptr<Pass>& pass, ReplyDone& done) {
  Replica* replica = shard_->FindById(requests::GroupOf(request, traits.route));
  if (replica == nullptr || !replica->serving()) return false;
  const api::Table* table = FindTableOfStaleCondition(*replica, request);
  if (table == nullptr) return false;
  api::Reply refusal = requests::NotFreshReply(table->name(), api::NotFresh::NO_BARRIER,
                                               "the condition has not passed its barrier");
  if (request.has_transact_write()) {
    TransactWrite(request, *pass, std::move(done),
                  std::make_unique<api::Reply>(std::move(refusal)));
  } else if (!IsSdkWrite(request) && !request.maybe_executed()) {
    std::move(done)(refusal);
  } else {
    auto looked = [this, request, pass, done = std::move(done)](api::Reply& reply) mutable {
      const bool has_run = reply.code() == api::UNKNOWN && reply.has_not_fresh();
      has_run ? Write(request, *pass, std::move(done)) : std::move(done)(reply);
    };
    replica->RefuseUnlessAnswered(request.write(), pass->IdsOf(request, request.write().session()),
                                  std::move(refusal), lifetime_.Guard(std::move(looked)));
  }
  return true;
}

void Router::RouteWithinBudgets(const api::Request& request, const requests::RequestTraits& traits,
                                const Pass& pass, ReplyDone done) {
  Replica* replica = shard_->FindById(requests::GroupOf(request, traits.route));
  // A node that cannot serve the request redirects it, whatever its own share of the budget is.
  if (replica == nullptr || replica->machine() == nullptr ||
      (traits.serving.by == requests::Serving::By::kLeader && !replica->leader())) {
    return Route(request, traits, pass, std::move(done));
  }
  Throttle& throttle = *parts_.throttle;
  const std::string& key = pass.KeyOf(request);
  if (request.has_write() && !request.write().return_capacity()) {
    Meter* meter = throttle.Unlimited(request.write().table(), key, /*write=*/true);
    // After a throttle, Admit must look for late copies of SDKs' tries.
    if (meter != nullptr &&
        (meter->throttled_by_table + meter->throttled_by_key == 0 || !IsSdkWrite(request))) {
      meter->consumed_half_units += LeastCostOfWrite(request.write());
      return Route(request, traits, pass, std::move(done));
    }
  }
  const auto permit = [&] { return pass.PermitFor(request); };
  switch (throttle.Admit({request, traits.op, key, *replica->machine(), permit}, done)) {
    case Throttle::Verdict::kThrottled: {
      parts_.traffic->CountThrottled(request);
      api::Reply refusal = throttle.TakeRefusal();
      if (request.has_transact_write()) {
        return TransactWrite(request, pass, std::move(done),
                             std::make_unique<api::Reply>(std::move(refusal)));
      }
      if (refusal.code() == api::UNKNOWN || !IsSdkWrite(request)) return std::move(done)(refusal);
      const api::WriteRequest& write = request.write();
      return replica->RefuseUnlessAnswered(write, pass.IdsOf(request, write.session()),
                                           std::move(refusal), std::move(done));
    }
    case Throttle::Verdict::kServe:
      return Route(request, traits, pass, std::move(done));
    case Throttle::Verdict::kServeWithCapacity:
      return Route(AskingForCapacity(request), traits, pass, std::move(done));
    case Throttle::Verdict::kServeShortPage:
      parts_.traffic->Count(request);
      return short_pages_.Serve(request, throttle.ReadUnitsFor(request, key), std::move(done));
  }
}

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
void Router::Route(const api::Request& request, const requests::RequestTraits& traits,
                   const Pass& pass, ReplyDone done) {
  parts_.traffic->Count(request);
  const uint32_t group = requests::GroupOf(request, traits.route);
  const auto on_replica = [&](auto serve, const auto& asked) {
    if (Replica* replica = redirects_->Require(group, done))
      (replica->*serve)(asked, std::move(done));
  };
  const auto as_command = [&](auto admit, const auto& asked) {
    on_replica(&Replica::ProposeAdmitted,
               [&](const partition::Catalog& catalog, command::Command* out) {
                 return admit(catalog, asked, out);
               });
  };
  switch (request.op_case()) {
    case api::Request::kWrite:
      return Write(request, pass, std::move(done));
    case api::Request::kGet:
      if (Replica* replica = redirects_->Require(group, done)) {
        replica->reads().Get(request.get(), std::move(done));
      }
      return;
    case api::Request::kQuery:
    case api::Request::kScan:
    case api::Request::kExport:
      return ReadPage(request, std::move(done));
    case api::Request::kOldLayoutQuery:
      return Refuse(done, api::INVALID,
                    "Cannot read from backfilling global secondary index: it is being rebuilt");
    case api::Request::kTransactWrite:
      return TransactWrite(request, pass, std::move(done));
    case api::Request::kTransactGet:
      if (Replica* replica = redirects_->Require(group, done)) {
        parts_.transact_gets->Get(*replica, request.transact_get(),
                                  DeadlineOf(request, *env_.clock), std::move(done));
      }
      return;
    case api::Request::kCreateTable:
      return parts_.tables->Create(request, pass.AuditOf(request), std::move(done));
    case api::Request::kDeleteTable:
    case api::Request::kUpdateTable:
      return parts_.tables->Change(request, pass.AuditOf(request), std::move(done));
    case api::Request::kDescribeTable:
      return parts_.tables->DescribeTable(request.describe_table(), std::move(done));
    case api::Request::kRegion:
      return parts_.tables->Region(request, pass.AuditOf(request), std::move(done));
    case api::Request::kTableSize:
      if (Replica* replica = redirects_->Require(group, done)) {
        if (!MayTellSizes(*replica, *directory_)) return replica->NotLeader(done);
        replica->TableSize(request.table_size(), std::move(done));
      }
      return;
    case api::Request::kVerifyIndex:
      if (Replica* replica = redirects_->Require(group, done)) {
        indexes_.VerifyIndex(*replica, request.verify_index(), std::move(done));
      }
      return;
    case api::Request::kBackup:
      return on_replica(&Replica::Backup, request.backup());
    case api::Request::kRaiseFloor:
      return as_command(partition::AdmitFloor, request.raise_floor());
    case api::Request::kReadStream:
      return ReadStream(request, std::move(done));
    case api::Request::kReadStates:
      if (MayActAsPeer(pass.PermitFor(request), request.read_states().table())) {
        parts_.region_links->HearPeer(request.read_states());
      }
      return ReadStates(request, std::move(done));
    case api::Request::kReadOwed:
      return on_replica(&Replica::ReadOwed, request.read_owed());
    case api::Request::kSettleOwed:
      return as_command(partition::AdmitReceipts, request.settle_owed());
    case api::Request::kBarrier:
      if (Replica* replica = redirects_->Require(group, done)) {
        // A gateway keeps the answer to itself.
        const bool sees_all =
            request.has_caller() ||
            pass.PermitFor(request).May(auth::Right::kRead, request.barrier().table());
        relay_.Barrier(*replica, request.barrier(), sees_all, std::move(done));
      }
      return;
    case api::Request::kRelay:
      return ServeDaemon(request, std::move(done));
    case api::Request::kMap:
      return parts_.admin->Map(request.map(), std::move(done));
    case api::Request::kStatus:
      return parts_.admin->Status(request, pass, std::move(done));
    case api::Request::kDigest:
      return parts_.admin->Digest(request, pass, std::move(done));
    case api::Request::kTransfer:
      return parts_.admin->Transfer(request.transfer(), std::move(done));
    case api::Request::kCluster:
    case api::Request::kHot:
    case api::Request::kRestart:
      return parts_.admin->Manage(request, pass, std::move(done));
    case api::Request::kKeys:
    case api::Request::kAudit:
      return parts_.admin->Access(request, pass, std::move(done));
    case api::Request::kMemos:
      return parts_.admin->ServeMemos(request, pass, std::move(done));
    case api::Request::kHistory:
      return on_replica(&Replica::History, request.history());
    case api::Request::kLeftovers:
      return leftovers_.Serve(request.leftovers(), std::move(done));
    case api::Request::kScrub:
      return scrubber_.Serve(request.scrub(), pass.AuditOf(request), std::move(done));
    case api::Request::kSignIn:  // The server answers it.
    case api::Request::OP_NOT_SET:
      break;
  }
  Refuse(done, api::UNIMPLEMENTED, "this server does not know the operation");
}
#pragma GCC diagnostic pop

void Router::Write(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* replica = redirects_->Require(request.group(), done);
  if (replica == nullptr) return;
  // On the request's arena, if it has one: freed with its batch.
  auto* command = google::protobuf::Arena::CreateMessage<command::Command>(request.GetArena());
  replica->Write(request.write(), pass.IdsOf(request, request.write().session()), command,
                 std::move(done));
  if (request.GetArena() == nullptr) delete command;
}

void Router::ReadPage(const api::Request& request, ReplyDone done) {
  if (request.has_query()) return Query(request.group(), request.query(), std::move(done));
  if (request.has_scan()) return Scan(request.group(), request.scan(), std::move(done));
  if (Replica* replica = redirects_->Require(request.export_().group(), done)) {
    replica->Export(request.export_(), std::move(done));
  }
}

void Router::Query(uint32_t id, const api::QueryRequest& query, ReplyDone done) {
  Replica* replica = redirects_->Require(id, done);
  if (replica == nullptr) return;
  if (query.has_index()) return indexes_.Query(*replica, query, std::move(done));
  replica->reads().Query(query, std::move(done));
}

void Router::Scan(uint32_t id, const api::ScanRequest& scan, ReplyDone done) {
  Replica* replica = redirects_->Require(id, done);
  if (replica == nullptr) return;
  if (scan.has_index()) return indexes_.Scan(*replica, scan, std::move(done));
  replica->reads().Scan(scan, std::move(done));
}

void Router::ReadStream(const api::Request& request, ReplyDone done) {
  api::ReadStreamRequest read = request.read_stream();
  // Only a node can name this caller (access/pass.cc).
  if (request.caller().key() != auth::kNodeKey || !read.journal()) read.clear_archived();
  const Micros wait = WaitOf(request, read.wait_ms());
  if (draining_ && wait > 0) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  if (Replica* replica = redirects_->Require(NumberOfId(read.group()), done)) {
    replica->ReadStream(read, wait, request.follows_splits(), std::move(done));
  }
}

void Router::ReadStates(const api::Request& request, ReplyDone done) {
  const api::ReadStatesRequest& read = request.read_states();
  if (env_.identity->cluster_id.empty()) {
    return Refuse(done, api::NOT_READY, "this node does not know its cluster yet");
  }
  if (read.source().cluster_id() != env_.identity->cluster_id) {
    return Refuse(done, api::TABLE_NOT_FOUND,
                  absl::StrCat("another cluster answers for region ", read.source().name(),
                               ". A new or recovered cluster must join anew"));
  }
  const Micros wait = WaitOf(request, read.follow().wait_ms());
  if (draining_ && wait > 0) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  if (Replica* replica = redirects_->Require(read.group(), done)) {
    if (const auto refusal = parts_.region_links->AdmitRead(*replica, read)) {
      return Refuse(done, refusal->code, refusal->message);
    }
    replica->ReadStates(read, wait, std::move(done));
  }
}

void Router::ServeDaemon(const api::Request& request, ReplyDone done) {
  const Micros wait = WaitOf(request, request.relay().wait_ms());
  if (draining_ && wait > 0) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  if (Replica* replica = redirects_->Require(request.group(), done)) {
    relay_.Serve(*replica, request.relay(), wait, std::move(done));
  }
}

Micros Router::WaitOf(const api::Request& request, uint32_t wait_ms) const {
  const Micros asked = Micros{std::min(wait_ms, model::kStreamWaitLimit_ms)} * 1000;
  return std::min(asked, (DeadlineOf(request, *env_.clock) - env_.clock->Monotonic()) / 2);
}

void Router::TransactWrite(const api::Request& request, const Pass& pass, ReplyDone done,
                           std::unique_ptr<api::Reply> refusal) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  if (Replica* replica = redirects_->Require(request.group(), done)) {
    const api::TransactWriteRequest& write = request.transact_write();
    parts_.transactions->Write(*replica, write, pass.IdsOf(request, write.session()),
                               DeadlineOf(request, *env_.clock), request.age_us(),
                               std::move(refusal), std::move(done));
  }
}

}  // namespace fastpath::node
