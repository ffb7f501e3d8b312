#include "node/router.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/audit.h"
#include "node/access/key_admin.h"
#include "node/access/pass.h"
#include "node/budgets/throttle.h"
#include "node/cluster/lag_watch.h"
#include "node/cluster/rebuilder.h"
#include "node/cluster/reporter.h"
#include "node/cluster/standing.h"
#include "node/cluster/timekeeper.h"
#include "node/config/version.h"
#include "node/deliveries/deliveries.h"
#include "node/regions/comparisons.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/links.h"
#include "node/regions/members.h"
#include "node/regions/own_settings.h"
#include "node/regions/probes.h"
#include "node/regions/region_watch.h"
#include "node/replica/refusal.h"
#include "partition/apply/write_behind.h"
#include "partition/auth/credentials.h"
#include "partition/auth/needs.h"
#include "partition/commands/known_fields.h"
#include "partition/commands/table_fields.h"
#include "partition/meta/memos.h"
#include "partition/meta/meta.h"
#include "partition/model/budget.h"
#include "partition/model/changes.h"
#include "partition/model/global_table.h"
#include "partition/protocol/group_id.h"
#include "partition/state/admission.h"

namespace fastpath::node {
namespace {

constexpr size_t kTableWaiterLimit = 1000;
constexpr Micros kRestartAudit_us = 1'000'000;
// In this time a node reports a call that postpones splits.
constexpr Micros kPostponementNews_us = 100'000;
constexpr Micros kBudgetSpread_us =
    600'000;  // Each node reports once in this time, and gets the map.
// A transaction holds its items no longer than this, whatever its client's deadline.
constexpr Micros kTransactDeadline_us = 10'000'000;

void Refuse(ReplyDone& done, api::Code code, const std::string& why) {
  api::Reply reply;
  reply.set_code(code);
  reply.set_message(why);
  std::move(done)(reply);
}

constexpr char kUnknownField[] = "the request has a field that this server does not know";
constexpr char kOlderVersion[] = "the cluster's command version does not know this yet";

// The table that a DeleteTable or UpdateTable means, or 0. Older clients send it as `epoch`.
uint64_t TableSpaceOf(const api::Request& request) {
  return request.table_space() != 0 ? request.table_space() : request.epoch();
}

bool Knows(const Replica& meta, uint32_t version) {
  return meta.machine() != nullptr && meta.machine()->version() >= version;
}

// An older version would store the tag that enforces a budget, and enforce nothing.
bool KnowsTags(const Replica& meta, const google::protobuf::RepeatedPtrField<api::Tag>& tags) {
  return !model::TagsEnforce(tags) || Knows(meta, partition::kBudgetVersion);
}

const api::Table* FindInMap(const api::Map& map, uint64_t space) {
  for (const api::Table& table : map.tables()) {
    if (table.space() == space) return &table;
  }
  return nullptr;
}

bool IsHidden(const api::Map& map, const api::HotResult::HotKey& key) {
  const auto table = std::ranges::find(map.tables(), key.table(), &api::Table::name);
  return table == map.tables().end() ||
         std::ranges::count(table->hidden_hot_keys(), key.index()) > 0;
}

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

}  // namespace

Router::Router(const Environment& environment, Shard* shard, Directory* directory,
               Transactions* transactions, TransactGets* transact_gets, Management management)
    : env_(environment),
      shard_(shard),
      directory_(directory),
      transactions_(transactions),
      transact_gets_(transact_gets),
      management_(std::move(management)),
      ids_(environment, shard, directory, management_.reporter),
      indexes_(environment, shard, directory, &transactions->calls()),
      group_queries_(environment, std::bind_front(&Router::Query, this)),
      short_pages_(&transactions->calls(), &indexes_, std::bind_front(&Router::ReadPage, this)),
      regions_(std::make_unique<RegionMembers>(
          environment,
          RegionParts{shard, &transactions->calls(), management_.meta, management_.region_peers,
                      management_.region_watch, std::bind_front(&Router::ChangeHere, this)})),
      started_(environment.clock->Monotonic()) {}

Router::~Router() = default;

void Router::Serve(const api::Request& request, const requests::RequestTraits& traits,
                   const std::shared_ptr<Pass>& pass, ReplyDone done) {
  // The code sends a client to its other endpoints. Tools may still ask which node is here.
  if (const auto why = management_.standing->Refusal(); !why.empty() && !request.has_status()) {
    return Refuse(done, api::NOT_READY, std::string(why));
  }
  if (const Pass::Verdict verdict = JudgeHere(*shard_, request, traits, *pass);
      verdict.code != api::OK) {
    if (verdict.code != api::TABLE_NOT_FOUND && verdict.code != api::INVALID) {
      return Refuse(done, verdict.code, verdict.message);
    }
    // Only the group's leader can say that a table or index does not exist.
    Replica* replica = Require(requests::GroupOf(request, traits.route), done);
    if (replica == nullptr || replica->RefusedUnlessServing(done)) return;
    return RefuseByState(*replica, {verdict.code, verdict.message}, std::move(done));
  }
  if (!ids_.Admit(request, traits, *pass, done)) return;
  if (ConsumesUnits(request)) return RouteWithinBudgets(request, traits, *pass, std::move(done));
  if (traits.serving.wait_us == 0 || traits.effect.writes) {
    return Route(request, traits, *pass, std::move(done));
  }
  // A long poll must not bring records that were written after its key was revoked.
  Route(request, traits, *pass,
        lifetime_.Guard([this, request, pass, done = std::move(done)](api::Reply& reply) mutable {
          const Pass::Verdict verdict =
              JudgeHere(*shard_, request, requests::TraitsOf(request), *pass);
          verdict.code == api::OK ? std::move(done)(reply)
                                  : Refuse(done, verdict.code, verdict.message);
        }));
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
      replica->applied_id() != request.group() || !management_.standing->Refusal().empty() ||
      JudgeHere(*shard_, request, traits, pass).code != api::OK) {
    return nullptr;
  }
  const api::GetRequest& get = request.get();
  Meter* meter = management_.throttle->Unlimited(get.table(), pass.KeyOf(request), /*write=*/false);
  if (meter == nullptr || !replica->GetAtOnce(get, row_key, now, at_once_)) return nullptr;
  meter->consumed_half_units += CostOfGet(at_once_.get(), get.eventual());
  management_.traffic->Count(request);
  return &at_once_;
}

void Router::RouteWithinBudgets(const api::Request& request, const requests::RequestTraits& traits,
                                const Pass& pass, ReplyDone done) {
  const Replica* replica = shard_->FindById(requests::GroupOf(request, traits.route));
  // A node that cannot serve the request redirects it, whatever its own share of the budget is.
  if (replica == nullptr || replica->machine() == nullptr ||
      (traits.serving.by == requests::Serving::By::kLeader && !replica->leader())) {
    return Route(request, traits, pass, std::move(done));
  }
  Throttle& throttle = *management_.throttle;
  const std::string& key = pass.KeyOf(request);
  if (request.has_write() && !request.write().return_capacity()) {
    if (Meter* meter = throttle.Unlimited(request.write().table(), key, /*write=*/true)) {
      meter->consumed_half_units += LeastCostOfWrite(request.write());
      return Route(request, traits, pass, std::move(done));
    }
  }
  const uint32_t first =
      request.has_query_groups() ? directory_->IdOf(directory_->GroupOf(0).value_or(0)) : 0;
  const auto permit = [&] { return pass.PermitFor(request); };
  switch (throttle.Admit({request, traits.op, key, *replica->machine(), first, permit}, done)) {
    case Throttle::Verdict::kThrottled:
      return management_.traffic->CountThrottled(request);
    case Throttle::Verdict::kServe:
      return Route(request, traits, pass, std::move(done));
    case Throttle::Verdict::kServeWithCapacity:
      return Route(AskingForCapacity(request), traits, pass, std::move(done));
    case Throttle::Verdict::kServeShortPage:
      management_.traffic->Count(request);
      return short_pages_.Serve(request, throttle.ReadUnitsFor(request, key), std::move(done));
  }
}

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
void Router::Route(const api::Request& request, const requests::RequestTraits& traits,
                   const Pass& pass, ReplyDone done) {
  management_.traffic->Count(request);
  const uint32_t group = requests::GroupOf(request, traits.route);
  const auto on_replica = [&](auto serve, const auto& asked) {
    if (Replica* replica = Require(group, done)) (replica->*serve)(asked, std::move(done));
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
      return on_replica(&Replica::Get, request.get());
    case api::Request::kQuery:
    case api::Request::kScan:
    case api::Request::kExport:
      return ReadPage(request, std::move(done));
    case api::Request::kQueryGroups:
      return group_queries_.Serve(request.query_groups(), DeadlineOf(request), std::move(done));
    case api::Request::kTransactWrite:
      return TransactWrite(request, pass, std::move(done));
    case api::Request::kTransactGet:
      if (Replica* replica = Require(group, done)) {
        transact_gets_->Get(*replica, request.transact_get(), DeadlineOf(request), std::move(done));
      }
      return;
    case api::Request::kCreateTable:
      return CreateOrDelete(request, pass.AuditOf(request), OnceBudgetIsKnown(std::move(done)));
    case api::Request::kDeleteTable:
    case api::Request::kUpdateTable:
      if (TableSpaceOf(request) != 0)
        return ChangeThat(request, pass.AuditOf(request), std::move(done));
      return ChangeNamed(request, pass.AuditOf(request), std::move(done));
    case api::Request::kDescribeTable:
      return DescribeTable(request.describe_table(), std::move(done));
    case api::Request::kRegion:
      return Region(request, pass, std::move(done));
    case api::Request::kTableSize:
      return on_replica(&Replica::TableSize, request.table_size());
    case api::Request::kVerifyIndex:
      if (Replica* replica = Require(group, done)) {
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
        management_.region_links->HearPeer(request.read_states());
      }
      return ReadStates(request, std::move(done));
    case api::Request::kReadOwed:
      return on_replica(&Replica::ReadOwed, request.read_owed());
    case api::Request::kSettleOwed:
      return as_command(partition::AdmitReceipts, request.settle_owed());
    case api::Request::kMap:
      return Map(request.map(), std::move(done));
    case api::Request::kStatus:
      return Status(request, pass, std::move(done));
    case api::Request::kDigest:
      return on_replica(&Replica::Digest, request.digest());
    case api::Request::kTransfer:
      return Transfer(request.transfer(), std::move(done));
    case api::Request::kCluster:
    case api::Request::kHot:
    case api::Request::kRestart:
      return Manage(request, pass, std::move(done));
    case api::Request::kKeys:
    case api::Request::kAudit:
      return Access(request, pass, std::move(done));
    case api::Request::kMemos:
      return ServeMemos(request, pass, std::move(done));
    case api::Request::kHistory:
      return on_replica(&Replica::History, request.history());
    case api::Request::kSignIn:  // The server answers it.
    case api::Request::OP_NOT_SET:
      break;
  }
  Refuse(done, api::UNIMPLEMENTED, "this server does not know the operation");
}
#pragma GCC diagnostic pop

Replica* Router::Require(uint32_t id, ReplyDone& done) {
  const raft::GroupId group = NumberOfId(id);
  Replica* replica = shard_->Find(group);
  if (replica != nullptr) return replica;
  if (const auto why = shard_->refused().find(group); why != shard_->refused().end()) {
    api::Reply reply;
    reply.set_code(api::NOT_LEADER);
    reply.set_message(absl::StrCat("this node's replica of group ", group, " is corrupt"));
    if (auto descriptor = directory_->Describe(group)) {
      *reply.mutable_redirect() = *std::move(descriptor);
    }
    std::move(done)(reply);
    return nullptr;
  }
  RefuseNotLeader(group, done);
  return nullptr;
}

void Router::RefuseNotLeader(raft::GroupId group, ReplyDone& done) const {
  api::Reply reply;
  auto descriptor = directory_->Describe(group);
  if (directory_->Base().groups_size() == 0) {
    reply.set_code(api::NOT_READY);
    reply.set_message("this node does not know its cluster yet");
  } else if (!descriptor) {
    reply.set_code(api::WRONG_GROUP);
    reply.set_message(absl::StrCat("no group ", group, " is known here"));
  } else {
    reply.set_code(api::NOT_LEADER);
    reply.set_message(absl::StrCat("group ", group, " is not led by this node"));
    *reply.mutable_redirect() = *std::move(descriptor);
  }
  std::move(done)(reply);
}

void Router::Write(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* replica = Require(request.group(), done);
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
  if (Replica* replica = Require(request.export_().group(), done)) {
    replica->Export(request.export_(), std::move(done));
  }
}

void Router::Query(uint32_t id, const api::QueryRequest& query, ReplyDone done) {
  const uint32_t shared_by = query.index().shared_by();
  if (shared_by != 0 && !ids_.AdmitShare(id, shared_by, done)) return;
  Replica* replica = Require(id, done);
  if (replica == nullptr) return;
  if (query.has_index()) return indexes_.Query(*replica, query, std::move(done));
  replica->Query(query, std::move(done));
}

void Router::Scan(uint32_t id, const api::ScanRequest& scan, ReplyDone done) {
  Replica* replica = Require(id, done);
  if (replica == nullptr) return;
  management_.traffic->NoteScan(*replica, scan);
  if (scan.has_index()) return indexes_.Scan(*replica, scan, std::move(done));
  replica->Scan(scan, std::move(done));
}

void Router::ReadStream(const api::Request& request, ReplyDone done) {
  api::ReadStreamRequest read = request.read_stream();
  // Only a node can name this caller (access/pass.cc).
  if (request.caller().key() != auth::kNodeKey || !read.journal()) read.clear_archived();
  const Micros wait = WaitOf(request, read.wait_ms());
  if (draining_ && wait > 0) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  // A gateway puts the witness into its iterator, which the gateway of an older node would refuse.
  const auto older = [this](const api::Node& node) {
    const uint32_t version = env_.transport->CommandVersion(node.id());
    return version != 0 && version < partition::kReignVersion;
  };
  if (request.has_caller() && !read.journal() &&
      std::ranges::any_of(directory_->Base().nodes(), older)) {
    done = [answer = std::move(done)](api::Reply& reply) mutable {
      if (reply.has_read_stream()) reply.mutable_read_stream()->clear_witness();
      std::move(answer)(reply);
    };
  }
  if (Replica* replica = Require(NumberOfId(read.group()), done)) {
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
  if (Replica* replica = Require(read.group(), done)) {
    if (const auto refusal = management_.region_links->AdmitRead(*replica, read)) {
      return Refuse(done, refusal->code, refusal->message);
    }
    replica->ReadStates(read, wait, management_.region_links->Screened(read, std::move(done)));
  }
}

Micros Router::WaitOf(const api::Request& request, uint32_t wait_ms) const {
  const Micros asked = Micros{std::min(wait_ms, model::kStreamWaitLimit_ms)} * 1000;
  return std::min(asked, (DeadlineOf(request) - env_.clock->Monotonic()) / 2);
}

void Router::TransactWrite(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  if (Replica* replica = Require(request.group(), done)) {
    const api::TransactWriteRequest& write = request.transact_write();
    transactions_->Write(*replica, write, pass.IdsOf(request, write.session()), DeadlineOf(request),
                         std::move(done));
  }
}

Micros Router::DeadlineOf(const api::Request& request) const {
  const Micros asked = static_cast<Micros>(request.deadline_ms()) * 1000;
  return env_.clock->Monotonic() +
         (asked == 0 ? kTransactDeadline_us : std::min(asked, kTransactDeadline_us));
}

// --------------------------------------------------------------------- tables

void Router::CreateOrDelete(const api::Request& request, const api::AuditEntry& audit,
                            ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* meta = RequireMeta(done);
  if (meta == nullptr) return;
  const api::Table& asked = request.create_table().table();
  if (!partition::FullyKnownTree(asked)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  command::Command command;
  const bool deleting = request.has_delete_table();
  if (deleting) {
    command.mutable_delete_table()->set_name(request.delete_table().name());
  } else {
    *command.mutable_create_table()->mutable_table() = partition::DefinitionOf(asked);
  }
  if (!Knows(*meta, partition::VersionOf(command.create_table().table())) ||
      !KnowsTags(*meta, asked.tags())) {
    return Refuse(done, api::UNIMPLEMENTED, kOlderVersion);
  }
  AddAudit(*meta, audit, command);
  meta->Propose(
      &command,
      lifetime_.Guard([this, deleting, done = std::move(done)](const Proposed& proposed) mutable {
        TableProposed(proposed, deleting, std::move(done));
      }));
}

Replica* Router::RequireMeta(ReplyDone& done) {
  Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta != nullptr && meta->leader()) return meta;
  RefuseNotLeader(raft::kMetaGroup, done);
  return nullptr;
}

void Router::ChangeNamed(const api::Request& request, const api::AuditEntry& audit,
                         ReplyDone done) {
  const std::optional<api::RegionRequest> part = regions_->PartOf(request);
  if (!part) return ChangeHere(request, audit, std::move(done));
  if (!partition::FullyKnownTree(*part)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  auto served = [this, request, audit, done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() != api::OK) return std::move(done)(reply);
    if (request.has_update_table()) {
      api::DescribeTableRequest describe;
      describe.set_name(request.update_table().name());
      return DescribeTable(describe, std::move(done));
    }
    // The removal has usually deleted the table, and this only waits until it is gone.
    api::Request deletion = request;
    deletion.set_table_space(reply.table().space());
    ChangeThat(deletion, audit, [gone = reply, done = std::move(done)](api::Reply& ended) mutable {
      std::move(done)(ended.code() == api::TABLE_NOT_FOUND ? gone : ended);
    });
  };
  regions_->ServePart(*part, audit, DeadlineOf(request), lifetime_.Guard(std::move(served)));
}

void Router::ChangeHere(const api::Request& request, const api::AuditEntry& audit, ReplyDone done) {
  if (request.has_delete_table()) return CreateOrDelete(request, audit, std::move(done));
  UpdateTable(request, audit, std::move(done));
}

void Router::Region(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (!partition::FullyKnownTree(request.region())) {
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  }
  FromMeta(std::move(done), [this, asked = request.region(), audit = pass.AuditOf(request),
                             deadline = DeadlineOf(request)](const Replica&, ReplyDone& then) {
    regions_->Serve(asked, audit, deadline, std::move(then));
  });
}

// Changes the table with the given id, never a newer one with the same name. The leader checks the
// id before it proposes, so the log's commands need not carry it. That is safe: the table is not
// DELETING in the state applied here, so its removal cannot have been proposed yet (MetaDriver),
// and it still has its name when this command is applied. The end of a DELETING table's journal is
// safe too: a newer table cannot have a journal by then.
void Router::ChangeThat(const api::Request& request, const api::AuditEntry& audit, ReplyDone done) {
  FromMeta(std::move(done), [this, request, audit](const Replica&, ReplyDone& done) {
    const Replica* meta = RequireMeta(done);
    if (meta == nullptr) return;
    const bool deleting = request.has_delete_table();
    const std::string& name =
        deleting ? request.delete_table().name() : request.update_table().name();
    const api::Table* table = FindInMap(meta->machine()->map(), TableSpaceOf(request));
    if (table == nullptr || table->name() != name) {
      return Refuse(done, api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(name));
    }
    if (table->state() != api::DELETING) return ChangeNamed(request, audit, std::move(done));
    if (deleting) return AnswerOnceSettled(*table, deleting, std::move(done));
    const api::UpdateTableRequest& update = request.update_table();
    if (table->recovery_days() != 0 && update.has_recovery_days() && update.recovery_days() == 0) {
      return UpdateTable(request, audit, std::move(done));
    }
    Refuse(done, api::TABLE_BUSY, absl::StrCat("Table is being deleted: ", name));
  });
}

// Answers once meta has the change: a table whose TTL attribute changes is UPDATING.
void Router::UpdateTable(const api::Request& request, const api::AuditEntry& audit,
                         ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* meta = RequireMeta(done);
  if (meta == nullptr) return;
  const api::UpdateTableRequest& update = request.update_table();
  if (!partition::FullyKnownTree(update)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  if (!Knows(*meta, requests::TraitsOf(request).version) ||
      !KnowsTags(*meta, update.tag().tags())) {
    return Refuse(done, api::UNIMPLEMENTED, kOlderVersion);
  }
  // A group of an older version would keep the table UPDATING. Only the first members need the
  // check, so a region can be removed while a group is down.
  if (update.has_counters() ||
      (update.regions().has_next() && update.regions().expected().empty())) {
    if (const auto refusal = management_.meta->CheckGroupsKnow(partition::kRegionVersion)) {
      return Refuse(done, refusal->code, refusal->message);
    }
  }
  if (update.has_throughput() || update.has_tuning() || update.enforce() ||
      model::TagsEnforce(update.tag().tags())) {
    done = OnceBudgetIsKnown(std::move(done));
  }
  if (update.has_read_only() && !update.read_only()) done = UnlessCopyIsClosed(std::move(done));
  if (model::DeletesCopy(update)) KeepOwnSettings(*meta, update.name());
  command::Command command;
  *command.mutable_update_table()->mutable_change() = update;
  command.mutable_update_table()->mutable_change()->clear_only_here();
  AddAudit(*meta, audit, command);
  meta->Propose(&command,
                lifetime_.Guard([this, done = std::move(done)](const Proposed& proposed) mutable {
                  TableChanged(proposed, std::move(done));
                }));
}

ReplyDone Router::OnceBudgetIsKnown(ReplyDone done) {
  return lifetime_.Guard([this, done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() != api::OK || !reply.table().enforce()) return std::move(done)(reply);
    env_.executor->At(env_.clock->Monotonic() + kBudgetSpread_us,
                      [reply, answer = std::move(done)]() mutable { std::move(answer)(reply); });
  });
}

void Router::TableChanged(const Proposed& proposed, ReplyDone done) {
  if (proposed.code == api::NOT_LEADER) return RefuseNotLeader(raft::kMetaGroup, done);
  if (proposed.code != api::OK) return Refuse(done, proposed.code, proposed.message);
  api::Reply reply;
  reply.set_code(proposed.outcome->code());
  reply.set_message(proposed.outcome->message());
  if (proposed.outcome->has_table()) *reply.mutable_table() = proposed.outcome->table();
  std::move(done)(reply);
}

void Router::FromMeta(ReplyDone done, MetaAnswer answer) {
  Replica* meta = RequireMeta(done);
  if (meta == nullptr) return;
  meta->Confirm(lifetime_.Guard(
      [this, done = std::move(done), answer = std::move(answer)](api::Reply& confirmed) mutable {
        const Replica* still = shard_->Find(raft::kMetaGroup);
        if (confirmed.code() != api::OK) return std::move(done)(confirmed);
        if (still == nullptr || still->machine() == nullptr) {
          return RefuseNotLeader(raft::kMetaGroup, done);
        }
        std::move(answer)(*still, done);
      }));
}

void Router::DescribeTable(const api::DescribeTableRequest& describe, ReplyDone done) {
  FromMeta(std::move(done), [name = describe.name()](const Replica& meta, ReplyDone& done) {
    for (const api::Table& table : meta.machine()->map().tables()) {
      if (table.name() != name) continue;
      api::Reply reply;
      *reply.mutable_table() = table;
      *reply.mutable_table()->mutable_tags() = meta.machine()->tags(table.space()).tags();
      return std::move(done)(reply);
    }
    Refuse(done, api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(name));
  });
}

void Router::ServeMemos(const api::Request& request, const Pass& pass, ReplyDone done) {
  constexpr int kPrefixesLimit = 16;
  const api::MemosRequest& asked = request.memos();
  if (!partition::FullyKnownTree(asked)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  if (asked.prefixes_size() > kPrefixesLimit) {
    return Refuse(done, api::INVALID, absl::StrCat("more than ", kPrefixesLimit, " prefixes"));
  }
  auto read = [asked](const Replica& meta, ReplyDone& then) {
    if (!Knows(meta, partition::kMemoVersion)) {
      return Refuse(then, api::UNIMPLEMENTED, kOlderVersion);
    }
    api::Reply reply;
    *reply.mutable_memos() = meta.machine()->memos().Read(asked);
    std::move(then)(reply);
  };
  if (!asked.has_set()) return FromMeta(std::move(done), read);
  Replica* meta = RequireMeta(done);
  if (meta == nullptr || meta->RefusedUnlessServing(done)) return;
  if (!Knows(*meta, partition::kMemoVersion)) return read(*meta, done);
  command::Command command;
  *command.mutable_set_memo() = asked.set();
  if (!asked.action().empty()) AddAudit(*meta, pass.AuditOf(request), command);
  auto applied = [this, read, done = std::move(done)](const Proposed& proposed) mutable {
    const bool made = proposed.code == api::OK && proposed.outcome->code() == api::OK;
    made ? FromMeta(std::move(done), read) : TableChanged(proposed, std::move(done));
  };
  meta->Propose(&command, lifetime_.Guard(std::move(applied)));
}

void Router::TableProposed(const Proposed& proposed, bool deleting, ReplyDone done) {
  const bool begun = proposed.code == api::OK && proposed.outcome->code() == api::OK;
  if (!begun) return TableChanged(proposed, std::move(done));
  AnswerOnceSettled(proposed.outcome->table(), deleting, std::move(done));
}

// Answers when every group has the table, or when none has it any more. A deletion that waits for
// the table's archive can outlast a request, so its client watches the map instead.
void Router::AnswerOnceSettled(const api::Table& table, bool deleting, ReplyDone done) {
  if (table_waiters_.size() < kTableWaiterLimit && !(deleting && table.recovery_days() != 0)) {
    table_waiters_.push_back({table, deleting, std::move(done)});
    return;
  }
  api::Reply reply;
  *reply.mutable_table() = table;
  std::move(done)(reply);
}

void Router::MetaChanged() {
  if (table_waiters_.empty()) return;
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  const bool leads = meta != nullptr && meta->leader();
  for (TableWaiter& waiter : std::exchange(table_waiters_, {})) {
    const api::Table* table = FindInMap(directory_->Base(), waiter.table.space());
    const bool usable =
        table != nullptr && (table->state() == api::ACTIVE || table->state() == api::UPDATING);
    const bool settled = table == nullptr || (!waiter.deleting && usable);
    // If leadership is lost, the next leader completes the change.
    if (!settled && leads) {
      table_waiters_.push_back(std::move(waiter));
      continue;
    }
    api::Reply reply;
    if (table != nullptr || waiter.deleting) {
      *reply.mutable_table() = table != nullptr ? *table : waiter.table;
    }
    if (table == nullptr && !waiter.deleting) {
      reply.set_code(api::TABLE_NOT_FOUND);
      reply.set_message("the table was deleted meanwhile");
    }
    std::move(waiter.done)(reply);
  }
}

// ---------------------------------------------------------------------- admin

void Router::Map(const api::MapRequest& request, ReplyDone done) {
  if (!request.of_leader()) return KnownMap(request.newer_than(), done);
  FromMeta(std::move(done), [this, newer_than = request.newer_than()](
                                const Replica&, ReplyDone& done) { KnownMap(newer_than, done); });
}

void Router::KnownMap(uint64_t newer_than, ReplyDone& done) const {
  api::Reply reply;
  if (newer_than == 0 || directory_->version() > newer_than) {
    *reply.mutable_map() = directory_->Compose();
    fastpath::UseIds(*reply.mutable_map());
  }
  // This node's own clock may be wrong. A group's log time follows the median of its replicas'
  // clocks.
  for (const auto& [group, replica] : shard_->replicas()) {
    if (replica->machine() == nullptr) continue;
    reply.set_log_time(replica->LogNow());
    break;
  }
  std::move(done)(reply);
}

void Router::FillStatus(api::StatusResult* status) const {
  status->set_node(env_.identity->node);
  status->set_cluster_id(env_.identity->cluster_id);
  status->set_version(kVersion);
  *status->mutable_tls() = env_.metrics->tls;
  status->set_keys_required(management_.keys->keys()->required());
  status->set_storage_encrypted(env_.options->storage_encrypted);
  status->set_boot(env_.transport->boot());
  status->set_uptime_ms(static_cast<uint64_t>(env_.clock->Monotonic() - started_) / 1000);
  for (const auto& [group, replica] : shard_->replicas()) {
    replica->Describe(status->add_replicas());
  }
  for (const auto& [group, why] : shard_->refused()) {
    api::ReplicaStatus* refused = status->add_replicas();
    refused->set_group(group);
    refused->set_role("refused");
    refused->set_failure(why);
  }
  management_.timekeeper->Describe(*status);
  management_.rebuilder->Describe(*status);
  management_.lag_watch->Describe(*status);
  management_.deliveries->Describe(*status);
  management_.standing->Describe(*status);
  env_.space->Describe(*status);
  directory_->AddWarnings(*status);
  env_.failing->Describe([this](raft::GroupId group) { return directory_->IdOf(group); }, *status);
  for (const auto& each : management_.settings->differences()) status->add_warnings(each.warning());
  status->set_region(env_.options->region.name);
  status->set_region_problem(management_.region_watch->Problem());
  management_.region_watch->AddWarnings(*status);
  if (Comparisons* comparisons = regions_->comparisons()) comparisons->AddWarnings(*status);
  if (HazardWatch* hazards = regions_->hazards()) hazards->AddWarnings(*status);
  regions_->AddWarnings(*status);
  for (const std::string& warning : env_.metrics->archive_warnings) status->add_warnings(warning);
  for (api::ReplicaStatus& replica : *status->mutable_replicas()) {
    replica.set_group(directory_->IdOf(replica.group()));
  }
}

void Router::Status(const api::Request& request, const Pass& pass, ReplyDone done) {
  api::Reply reply;
  if (request.status().region_only()) {
    if (request.status().has_standing()) {
      *reply.mutable_status()->mutable_standing() = management_.region_watch->AnswerProbe(
          request.status().standing(), pass.PermitFor(request));
    }
    reply.mutable_status()->set_node(env_.identity->node);
    reply.mutable_status()->set_cluster_id(env_.identity->cluster_id);
    reply.mutable_status()->set_region(env_.options->region.name);
    reply.mutable_status()->set_region_problem(management_.region_watch->Problem());
  } else {
    FillStatus(reply.mutable_status());
    management_.key_admin->AddWarnings(*reply.mutable_status());
  }
  std::move(done)(reply);
}

void Router::Manage(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (request.has_cluster()) return ManageCluster(request, pass, std::move(done));
  api::Reply reply;
  if (request.has_hot()) {
    *reply.mutable_hot() = Hot();
    auth::HideUnreadable(pass.PermitFor(request), *reply.mutable_hot());
  } else if (!management_.restart) {
    return Refuse(done, api::UNIMPLEMENTED, "this node cannot restart itself");
  } else if (const uint64_t boot = request.restart().boot();
             boot == 0 || boot == env_.transport->boot()) {
    return CheckAndRestart(boot, pass.AuditOf(request), std::move(done));
  }
  std::move(done)(reply);
}

// An operator's split respects each call that had been answered before it.
void Router::ManageCluster(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (!partition::FullyKnownTree(request.cluster())) {
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  }
  auto ask = [this, asked = request.cluster(), audit = pass.AuditOf(request),
              answer = std::move(done)]() mutable {
    FromMeta(std::move(answer), [this, asked, audit](const Replica&, ReplyDone& then) {
      management_.meta->Manage(asked, audit, std::move(then));
    });
  };
  if (!request.cluster().has_split() || request.cluster().split().force()) return ask();
  env_.executor->At(env_.clock->Monotonic() + kPostponementNews_us,
                    lifetime_.Guard(std::move(ask)));
}

api::HotResult Router::Hot() const {
  api::HotResult hot = management_.traffic->Hot();
  management_.reporter->watch().AddLargeKeys(hot);
  for (auto& group : *hot.mutable_groups()) group.set_group(directory_->IdOf(group.group()));
  for (api::HotResult::LargeKey& large : *hot.mutable_large_keys()) {
    large.set_group(directory_->IdOf(large.group()));
    if (IsHidden(directory_->Base(), large.key())) large.clear_key();
  }
  return hot;
}

// A `boot` of 0 asks only for the check. Older programs answer it with OK, and do nothing.
void Router::CheckAndRestart(uint64_t boot, api::AuditEntry audit, ReplyDone done) {
  management_.check_restart(lifetime_.Guard(
      [this, boot, audit = std::move(audit),
       done = std::make_shared<ReplyDone>(std::move(done))](const absl::Status& checked) {
        if (!checked.ok()) {
          return Refuse(
              *done, api::INVALID,
              absl::StrCat("node ", env_.identity->node,
                           " would not start again, so it keeps running: ", checked.message()));
        }
        if (boot != 0) Restart(audit);
        api::Reply reply;
        std::move (*done)(reply);
      }));
}

// A restart may be the cure for a meta group without a leader, so it goes ahead without its entry.
void Router::Restart(api::AuditEntry audit) {
  spdlog::warn("restart_asked key=\"{}\" from=\"{}\"", audit.key(), audit.from());
  const raft::NodeId leader = directory_->LeaderOf(raft::kMetaGroup);
  if (leader == 0) return env_.executor->Post(lifetime_.Guard(management_.restart));
  absl::StrAppend(audit.mutable_action(), " ", env_.identity->node);
  peer::Call call;
  *call.mutable_audit() = std::move(audit);
  env_.transport->Call(leader, std::move(call), kRestartAudit_us,
                       lifetime_.Guard([this](const absl::StatusOr<peer::Answer>&) {
                         env_.executor->Post(lifetime_.Guard(management_.restart));
                       }));
}

void Router::Access(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (request.has_audit()) {
    return FromMeta(std::move(done),
                    [after = request.audit().after()](const Replica& meta, ReplyDone& done) {
                      api::Reply reply;
                      *reply.mutable_audit() = ReadAudit(meta, after);
                      std::move(done)(reply);
                    });
  }
  if (!partition::FullyKnownTree(request.keys()))
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  FromMeta(std::move(done), [this, asked = request.keys(), audit = pass.AuditOf(request)](
                                const Replica&, ReplyDone& done) {
    management_.key_admin->Manage(asked, audit, std::move(done));
  });
}

void Router::Transfer(const api::TransferRequest& request, ReplyDone done) {
  Replica* replica = Require(request.group(), done);
  if (replica == nullptr) return;
  if (!replica->leader()) return RefuseNotLeader(replica->group(), done);
  if (request.node() == env_.identity->node) return Refuse(done, api::OK, "");
  const absl::Status begun = replica->TransferTo(request.node());
  if (!begun.ok()) return Refuse(done, api::INVALID, std::string(begun.message()));
  Refuse(done, api::OK, "");
}

bool Router::LeadersKnown() const {
  const api::Map& map = directory_->Base();
  return map.groups_size() > 0 &&
         std::all_of(map.groups().begin(), map.groups().end(), [&](const auto& group) {
           const Replica* here = shard_->Find(group.group());
           // A new leader takes writes only once it serves.
           if (here != nullptr && here->leader()) return here->serving();
           return directory_->LeaderOf(group.group()) != 0;
         });
}

}  // namespace fastpath::node
