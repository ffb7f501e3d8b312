#include "node/admin/node_admin.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/audit.h"
#include "node/access/key_admin.h"
#include "node/access/key_store.h"
#include "node/access/pass.h"
#include "node/cluster/meta_driver.h"
#include "node/cluster/reporter.h"
#include "node/cluster/traffic.h"
#include "node/regions/region_watch.h"
#include "partition/auth/needs.h"
#include "partition/commands/known_fields.h"
#include "partition/meta/memos.h"
#include "partition/protocol/build_version.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node {
namespace {

constexpr Micros kAwaitFirstMap_us = 1'500'000;  // Less than a client's first try.
constexpr Micros kFirstMapLook_us = 20'000;
constexpr Micros kAuditCall_us = 1'000'000;
// In this time a node reports a call that postpones splits.
constexpr Micros kPostponementNews_us = 100'000;

bool IsHidden(const api::Map& map, const api::HotResult::HotKey& key) {
  const auto table = std::ranges::find(map.tables(), key.table(), &api::Table::name);
  return table == map.tables().end() ||
         std::ranges::count(table->hidden_hot_keys(), key.index()) > 0;
}

}  // namespace

NodeAdmin::NodeAdmin(const Environment& environment, const Shard* shard, const Directory* directory,
                     const Redirects* redirects, Parts parts)
    : env_(environment),
      shard_(shard),
      directory_(directory),
      redirects_(redirects),
      parts_(std::move(parts)),
      started_(environment.clock->Monotonic()) {}

void NodeAdmin::Map(const api::MapRequest& request, ReplyDone done) {
  // The map from before a restart may name deleted tables, whose items this node still has.
  const Micros now = env_.clock->Monotonic();
  if (!request.of_leader() && !parts_.reporter->informed() && now < started_ + kAwaitFirstMap_us &&
      !directory_->Base().tables().empty()) {
    env_.executor->At(now + kFirstMapLook_us,
                      lifetime_.Guard([this, request, done = std::move(done)]() mutable {
                        Map(request, std::move(done));
                      }));
    return;
  }
  if (!request.of_leader()) return KnownMap(request.newer_than(), done);
  redirects_->FromMeta(std::move(done), [this, request](const Replica&, ReplyDone& done) {
    if (!request.only_table().empty()) return OneTableOfMap(request.only_table(), done);
    KnownMap(request.newer_than(), done);
  });
}

void NodeAdmin::OneTableOfMap(const std::string& name, ReplyDone& done) const {
  const api::Map& whole = directory_->Base();
  api::Reply reply;
  reply.mutable_map()->set_cluster_id(whole.cluster_id());
  reply.mutable_map()->set_version(whole.version());
  const auto table = std::ranges::find(whole.tables(), name, &api::Table::name);
  if (table != whole.tables().end()) *reply.mutable_map()->add_tables() = *table;
  std::move(done)(reply);
}

void NodeAdmin::KnownMap(uint64_t newer_than, ReplyDone& done) const {
  api::Reply reply;
  if (newer_than == 0 || directory_->version() > newer_than) {
    *reply.mutable_map() = directory_->Compose();
    fastpath::UseIds(*reply.mutable_map());
    // This warning keeps new clients away, also while the other cluster pauses (client/DESIGN.md).
    constexpr Micros kWarnsFor_us = 60'000'000;
    if (reply.map().nodes_size() == 1 &&
        env_.transport->foreign_calls().Recent(env_.clock->Monotonic() - kWarnsFor_us)) {
      reply.set_message("another cluster calls this lone node, so it may have lost its disk");
    }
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

void NodeAdmin::FillStatus(api::StatusResult* status) const {
  status->set_node(env_.identity->node);
  status->set_cluster_id(env_.identity->cluster_id);
  status->set_version(BuildName());
  *status->mutable_tls() = env_.metrics->tls;
  status->set_keys_required(parts_.keys->keys()->required());
  status->set_storage_encrypted(env_.options->storage_encrypted);
  status->set_dev(env_.options->dev);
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
  if (parts_.describe_process) *status->mutable_process() = parts_.describe_process(false);
  parts_.describe(*status);
  for (api::ReplicaStatus& replica : *status->mutable_replicas()) {
    replica.set_group(directory_->IdOf(replica.group()));
  }
}

void NodeAdmin::Status(const api::Request& request, const Pass& pass, ReplyDone done) {
  api::Reply reply;
  if (request.status().region_only()) {
    if (request.status().has_standing()) {
      *reply.mutable_status()->mutable_standing() =
          parts_.region_watch->AnswerProbe(request.status().standing(), pass.PermitFor(request));
    }
    reply.mutable_status()->set_node(env_.identity->node);
    reply.mutable_status()->set_cluster_id(env_.identity->cluster_id);
    reply.mutable_status()->set_region(env_.options->region.name);
    reply.mutable_status()->set_region_problem(parts_.region_watch->Problem());
  } else {
    FillStatus(reply.mutable_status());
    parts_.key_admin->AddWarnings(*reply.mutable_status());
    if (request.status().for_report() && parts_.describe_process) {
      *reply.mutable_status()->mutable_process() = parts_.describe_process(true);
    }
  }
  std::move(done)(reply);
}

void NodeAdmin::Manage(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (request.has_cluster()) return ManageCluster(request, pass, std::move(done));
  api::Reply reply;
  if (request.has_hot()) {
    *reply.mutable_hot() = Hot();
    auth::HideUnreadable(pass.PermitFor(request), *reply.mutable_hot());
  } else if (!parts_.restart) {
    return Refuse(done, api::UNIMPLEMENTED, "this node cannot restart itself");
  } else if (const uint64_t boot = request.restart().boot();
             boot == 0 || boot == env_.transport->boot()) {
    return CheckAndRestart(boot, pass.AuditOf(request), std::move(done));
  }
  std::move(done)(reply);
}

// An operator's split respects each call that had been answered before it.
void NodeAdmin::ManageCluster(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (!partition::FullyKnownTree(request.cluster())) {
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  }
  auto ask = [this, asked = request.cluster(), audit = pass.AuditOf(request),
              answer = std::move(done)]() mutable {
    redirects_->FromMeta(std::move(answer), [this, asked, audit](const Replica&, ReplyDone& then) {
      parts_.meta->Manage(asked, audit, std::move(then));
    });
  };
  if (!request.cluster().has_split() || request.cluster().split().force()) return ask();
  env_.executor->At(env_.clock->Monotonic() + kPostponementNews_us,
                    lifetime_.Guard(std::move(ask)));
}

api::HotResult NodeAdmin::Hot() const {
  api::HotResult hot = parts_.traffic->Hot();
  parts_.reporter->watch().AddLargeKeys(hot);
  for (auto& group : *hot.mutable_groups()) group.set_group(directory_->IdOf(group.group()));
  for (api::HotResult::LargeKey& large : *hot.mutable_large_keys()) {
    large.set_group(directory_->IdOf(large.group()));
    if (IsHidden(directory_->Base(), large.key())) large.clear_key();
  }
  for (api::HotResult::Waits& waits : *hot.mutable_waits()) {
    waits.set_group(directory_->IdOf(waits.group()));
    if (IsHidden(directory_->Base(), waits.key())) waits.clear_key();
  }
  return hot;
}

// A `boot` of 0 asks only for the check.
void NodeAdmin::CheckAndRestart(uint64_t boot, api::AuditEntry audit, ReplyDone done) {
  parts_.check_restart(lifetime_.Guard(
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
void NodeAdmin::Restart(api::AuditEntry audit) {
  spdlog::warn("restart_asked key=\"{}\" from=\"{}\"", audit.key(), audit.from());
  absl::StrAppend(audit.mutable_action(), " ", env_.identity->node);
  Record(std::move(audit), [this] { env_.executor->Post(lifetime_.Guard(parts_.restart)); });
}

void NodeAdmin::Record(api::AuditEntry audit, std::function<void()> then) {
  const raft::NodeId leader = directory_->LeaderOf(raft::kMetaGroup);
  if (leader == 0) return then();
  peer::Call call;
  *call.mutable_audit() = std::move(audit);
  env_.transport->Call(leader, std::move(call), kAuditCall_us,
                       lifetime_.Guard([then](const absl::StatusOr<peer::Answer>&) { then(); }));
}

void NodeAdmin::Digest(const api::Request& request, const Pass& pass, ReplyDone done) {
  Replica* replica = redirects_->Require(request.digest().group(), done);
  if (replica == nullptr) return;
  if (request.digest().source_node() != 0) {
    done = lifetime_.Guard(
        [this, audit = pass.AuditOf(request), done = std::move(done)](api::Reply& reply) mutable {
          if (reply.digest().source_node() != 0) Record(audit, [] {});
          std::move(done)(reply);
        });
  }
  replica->Digest(request.digest(), std::move(done));
}

void NodeAdmin::Access(const api::Request& request, const Pass& pass, ReplyDone done) {
  if (request.has_audit()) {
    return redirects_->FromMeta(
        std::move(done), [after = request.audit().after()](const Replica& meta, ReplyDone& done) {
          api::Reply reply;
          *reply.mutable_audit() = ReadAudit(meta, after);
          std::move(done)(reply);
        });
  }
  if (!partition::FullyKnownTree(request.keys()))
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  redirects_->FromMeta(std::move(done),
                       [this, asked = request.keys(), audit = pass.AuditOf(request)](
                           const Replica&, ReplyDone& done) {
                         parts_.key_admin->Manage(asked, audit, std::move(done));
                       });
}

void NodeAdmin::ServeMemos(const api::Request& request, const Pass& pass, ReplyDone done) {
  constexpr int kPrefixesLimit = 16;
  const api::MemosRequest& asked = request.memos();
  if (!partition::FullyKnownTree(asked)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  if (asked.prefixes_size() > kPrefixesLimit) {
    return Refuse(done, api::INVALID, absl::StrCat("more than ", kPrefixesLimit, " prefixes"));
  }
  auto read = [asked](const Replica& meta, ReplyDone& then) {
    api::Reply reply;
    *reply.mutable_memos() = meta.machine()->memos().Read(asked);
    std::move(then)(reply);
  };
  if (!asked.has_set()) return redirects_->FromMeta(std::move(done), read);
  Replica* meta = redirects_->RequireMeta(done);
  if (meta == nullptr || meta->RefusedUnlessServing(done)) return;
  command::Command command;
  *command.mutable_set_memo() = asked.set();
  if (!asked.action().empty()) *command.mutable_audit() = pass.AuditOf(request);
  auto applied = [this, read, done = std::move(done)](const Proposed& proposed) mutable {
    const bool made = proposed.code == api::OK && proposed.outcome->code() == api::OK;
    made ? redirects_->FromMeta(std::move(done), read)
         : redirects_->AnswerProposed(proposed, std::move(done));
  };
  meta->Propose(&command, lifetime_.Guard(std::move(applied)));
}

void NodeAdmin::Transfer(const api::TransferRequest& request, ReplyDone done) {
  Replica* replica = redirects_->Require(request.group(), done);
  if (replica == nullptr) return;
  if (!replica->leader()) return redirects_->RefuseNotLeader(replica->group(), done);
  if (request.node() == env_.identity->node) return Refuse(done, api::OK, "");
  const absl::Status begun = replica->TransferTo(request.node());
  if (!begun.ok()) return Refuse(done, api::INVALID, std::string(begun.message()));
  Refuse(done, api::OK, "");
}

}  // namespace fastpath::node
