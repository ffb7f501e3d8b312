#include "node/admin/table_admin.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"
#include "node/regions/members.h"
#include "node/regions/own_settings.h"
#include "partition/commands/known_fields.h"
#include "partition/commands/table_fields.h"
#include "partition/meta/meta.h"
#include "partition/model/budget.h"
#include "partition/model/global_table.h"
#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

constexpr size_t kTableWaiterLimit = 1000;
// Each node reports once in this time, and gets the map.
constexpr Micros kBudgetSpread_us = 600'000;

// Whether the change opens a stream in place of a closed one. The applied state is enough: a table
// whose stream is closed later is busy until the leader has applied that.
bool ReplacesStream(const Replica& meta, const api::UpdateTableRequest& update) {
  if (!update.has_stream() || update.stream().closed()) return false;
  return std::ranges::any_of(meta.machine()->map().tables(), [&](const api::Table& table) {
    return table.name() == update.name() && table.stream().closed();
  });
}

bool HasTtl(const Replica& meta, const std::string& name) {
  return std::ranges::any_of(meta.machine()->map().tables(), [&](const api::Table& table) {
    return table.name() == name && !table.ttl_attribute().empty();
  });
}

const api::Table* FindInMap(const api::Map& map, uint64_t space) {
  for (const api::Table& table : map.tables()) {
    if (table.space() == space) return &table;
  }
  return nullptr;
}

}  // namespace

TableAdmin::TableAdmin(const Environment& environment, const Directory* directory,
                       const Redirects* redirects, RegionParts parts)
    : env_(environment),
      shard_(parts.shard),
      directory_(directory),
      redirects_(redirects),
      meta_(parts.meta) {
  parts.change_here = std::bind_front(&TableAdmin::ChangeHere, this);
  regions_ = std::make_unique<RegionMembers>(environment, std::move(parts));
}

TableAdmin::~TableAdmin() = default;

void TableAdmin::Create(const api::Request& request, const api::AuditEntry& audit, ReplyDone done) {
  CreateOrDelete(request, audit, OnceBudgetIsKnown(std::move(done)));
}

void TableAdmin::Change(const api::Request& request, const api::AuditEntry& audit, ReplyDone done) {
  if (request.table_space() != 0) return ChangeThat(request, audit, std::move(done));
  // By its name alone, a retry of this request could change a newer table.
  if (request.epoch() != 0)
    return Refuse(done, api::INVALID, "this client is too old to change a table; upgrade it");
  ChangeNamed(request, audit, std::move(done));
}

void TableAdmin::CreateOrDelete(const api::Request& request, const api::AuditEntry& audit,
                                ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* meta = redirects_->RequireMeta(done);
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
  // The pair's daemon asks for its tables at each start, and must then learn that they exist.
  const auto is_fresh_already = [&](const api::Table& table) {
    return table.name() == asked.name() && !table.fresh_pair().empty();
  };
  const bool newly_fresh = !asked.fresh_pair().empty() &&
                           std::ranges::none_of(meta->machine()->map().tables(), is_fresh_already);
  if (newly_fresh && !asked.ttl_attribute().empty() && RefusedUnlessAllKnow(kFreshTtl, done))
    return;
  if (std::ranges::any_of(asked.indexes(), &api::Index::has_vector) &&
      RefusedUnlessAllKnow(kVectors, done)) {
    return;
  }
  *command.mutable_audit() = audit;
  meta->Propose(
      &command,
      lifetime_.Guard([this, deleting, done = std::move(done)](const Proposed& proposed) mutable {
        TableProposed(proposed, deleting, std::move(done));
      }));
}

void TableAdmin::ChangeNamed(const api::Request& request, const api::AuditEntry& audit,
                             ReplyDone done) {
  if (request.has_delete_table() && RefusedForArchive(request.delete_table().name(), done)) return;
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
  regions_->ServePart(*part, audit, DeadlineOf(request, *env_.clock),
                      lifetime_.Guard(std::move(served)));
}

bool TableAdmin::RefusedForArchive(const std::string& name, ReplyDone& done) {
  const auto& tables = directory_->Base().tables();
  const auto table = std::ranges::find(tables, name, &api::Table::name);
  if (table == tables.end() || table->state() == api::DELETING) return false;
  const std::optional<partition::Refusal> refusal = meta_->CheckArchiveOf(*table);
  if (refusal) Refuse(done, refusal->code, refusal->message);
  return refusal.has_value();
}

void TableAdmin::ChangeHere(const api::Request& request, const api::AuditEntry& audit,
                            ReplyDone done) {
  if (request.has_delete_table()) return CreateOrDelete(request, audit, std::move(done));
  UpdateTable(request, audit, std::move(done));
}

void TableAdmin::Region(const api::Request& request, const api::AuditEntry& audit, ReplyDone done) {
  if (!partition::FullyKnownTree(request.region())) {
    return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  }
  redirects_->FromMeta(std::move(done), [this, asked = request.region(), audit,
                                         deadline = DeadlineOf(request, *env_.clock)](
                                            const Replica&, ReplyDone& then) {
    regions_->Serve(asked, audit, deadline, std::move(then));
  });
}

// Changes the table with the given id, never a newer one with the same name. The leader checks the
// id before it proposes, so the log's commands need not carry it. That is safe: the table is not
// DELETING in the state applied here, so its removal cannot have been proposed yet (MetaDriver),
// and it still has its name when this command is applied. The end of a DELETING table's journal is
// safe too: a newer table cannot have a journal by then.
void TableAdmin::ChangeThat(const api::Request& request, const api::AuditEntry& audit,
                            ReplyDone done) {
  redirects_->FromMeta(std::move(done), [this, request, audit](const Replica&, ReplyDone& done) {
    const Replica* meta = redirects_->RequireMeta(done);
    if (meta == nullptr) return;
    const bool deleting = request.has_delete_table();
    const std::string& name =
        deleting ? request.delete_table().name() : request.update_table().name();
    const api::Table* table = FindInMap(meta->machine()->map(), request.table_space());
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
void TableAdmin::UpdateTable(const api::Request& request, const api::AuditEntry& audit,
                             ReplyDone done) {
  if (draining_) return Refuse(done, api::SHUTTING_DOWN, "this node is shutting down");
  Replica* meta = redirects_->RequireMeta(done);
  if (meta == nullptr) return;
  const api::UpdateTableRequest& update = request.update_table();
  if (!partition::FullyKnownTree(update)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  if (model::DeletesCopy(update) && !AreOwnSettingsKept(*meta, update.name()))
    return KeepSettingsAndUpdate(*meta, request, audit, std::move(done));
  if (!update.fresh_pair().empty() && HasTtl(*meta, update.name()) &&
      RefusedUnlessAllKnow(kFreshTtl, done)) {
    return;
  }
  if (update.add_index().has_vector() && RefusedUnlessAllKnow(kVectors, done)) return;
  if (update.write_behind().row_ids() && RefusedUnlessAllKnow(kRowIds, done)) return;
  if (update.has_throughput() || update.has_tuning() || update.enforce() ||
      model::TagsEnforce(update.tag().tags())) {
    done = OnceBudgetIsKnown(std::move(done));
  }
  if (update.has_read_only() && !update.read_only()) done = UnlessCopyIsClosed(std::move(done));
  command::Command command;
  *command.mutable_update_table()->mutable_change() = update;
  command.mutable_update_table()->mutable_change()->clear_only_here();
  command.mutable_update_table()->mutable_change()->set_keeps_closed_stream(
      ReplacesStream(*meta, update));
  *command.mutable_audit() = audit;
  meta->Propose(&command,
                lifetime_.Guard([this, done = std::move(done)](const Proposed& proposed) mutable {
                  redirects_->AnswerProposed(proposed, std::move(done));
                }));
}

// The update looks at the settings again, since another call may change them or their memo.
void TableAdmin::KeepSettingsAndUpdate(Replica& meta, const api::Request& request,
                                       const api::AuditEntry& audit, ReplyDone done) {
  const std::string& name = request.update_table().name();
  auto kept = [this, request, audit, space = TableNamed(meta.machine()->map(), name)->space(),
               done = std::move(done)](const Proposed& proposed) mutable {
    if (proposed.code != api::OK) return redirects_->AnswerProposed(proposed, std::move(done));
    const command::Outcome& outcome = *proposed.outcome;
    if (outcome.code() != api::OK && outcome.code() != api::CONDITION_FAILED) {
      return Refuse(done, outcome.code(),
                    "the copy stays, since its own settings cannot be kept: " + outcome.message());
    }
    const Replica* leader = redirects_->RequireMeta(done);
    if (leader == nullptr) return;
    const api::Table* table = FindInMap(leader->machine()->map(), space);
    if (table == nullptr || table->state() == api::DELETING)
      return Refuse(done, api::TABLE_BUSY, "another call is deleting the copy");
    UpdateTable(request, audit, std::move(done));
  };
  KeepOwnSettings(meta, name, lifetime_.Guard(std::move(kept)));
}

// An older node's gateway or archiver would ignore the setting, also if it has no replica. The
// members of a group know its version, but any other node has to tell its own.
bool TableAdmin::RefusedUnlessAllKnow(const Feature& feature, ReplyDone& done) {
  std::optional<partition::Refusal> refusal = meta_->CheckGroupsKnow(feature.version);
  const api::Map& map = directory_->Base();
  for (const api::Node& node : map.nodes()) {
    const uint32_t version = env_.transport->CommandVersion(node.id());
    if (version >= feature.version || partition::IsReplaced(map, node)) continue;
    if (version != 0) {
      refusal = {api::UNIMPLEMENTED, absl::StrCat("node ", node.id(), " does not know ",
                                                  feature.name, "; upgrade it first")};
    } else if (!refusal && !partition::HasReplicas(map, node.id())) {
      refusal = {api::NOT_READY, absl::StrCat("node ", node.id(), " is silent, and may not know ",
                                              feature.name, "; start it or remove it first")};
    }
  }
  if (refusal) Refuse(done, refusal->code, refusal->message);
  return refusal.has_value();
}

ReplyDone TableAdmin::OnceBudgetIsKnown(ReplyDone done) {
  return lifetime_.Guard([this, done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() != api::OK || !reply.table().enforce()) return std::move(done)(reply);
    env_.executor->At(env_.clock->Monotonic() + kBudgetSpread_us,
                      [reply, answer = std::move(done)]() mutable { std::move(answer)(reply); });
  });
}

void TableAdmin::DescribeTable(const api::DescribeTableRequest& describe, ReplyDone done) {
  redirects_->FromMeta(
      std::move(done), [name = describe.name()](const Replica& meta, ReplyDone& done) {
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

void TableAdmin::TableProposed(const Proposed& proposed, bool deleting, ReplyDone done) {
  const bool begun = proposed.code == api::OK && proposed.outcome->code() == api::OK;
  if (!begun) return redirects_->AnswerProposed(proposed, std::move(done));
  AnswerOnceSettled(proposed.outcome->table(), deleting, std::move(done));
}

// Answers when every group has the table, or when none has it any more. A deletion that waits for
// the table's archive can outlast a request, so its client watches the map instead.
void TableAdmin::AnswerOnceSettled(const api::Table& table, bool deleting, ReplyDone done) {
  if (table_waiters_.size() < kTableWaiterLimit && !(deleting && table.recovery_days() != 0)) {
    table_waiters_.push_back({table, deleting, std::move(done)});
    return;
  }
  api::Reply reply;
  *reply.mutable_table() = table;
  std::move(done)(reply);
}

void TableAdmin::MetaChanged() {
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
    *reply.mutable_table() = table != nullptr ? *table : waiter.table;
    // Clients report this creation as a success.
    if (table == nullptr && !waiter.deleting) {
      reply.set_code(api::TABLE_NOT_FOUND);
      reply.set_message("the table was deleted meanwhile");
    }
    std::move(waiter.done)(reply);
  }
}

}  // namespace fastpath::node
