#include "node/regions/join_opener.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <memory>

#include "node/regions/member_steps.h"
#include "node/regions/region_watch.h"
#include "node/transactions/group_calls.h"

namespace fastpath::node {

void JoinOpener::Tick(const api::Map& map) {
  settings_.Tick();
  for (const api::Table& table : map.tables()) {
    if (!table.has_regions() || !HasCopied(table) || !settings_.Restore(table)) continue;
    if (opening_.insert(table.space()).second) AwaitIndexRows(map, table);
  }
}

// An ACTIVE table has filled all its indexes.
bool JoinOpener::HasCopied(const api::Table& table) const {
  if (!IsJoining(table) || table.state() != api::ACTIVE) return false;
  if (table.regions().waiting() || table.regions().leaving()) return false;
  return std::ranges::all_of(table.regions().members(), [&](const api::Region& member) {
    if (member.id() == table.regions().own()) return true;
    const api::LinkStatus links = sites_->parts().watch->Sum(table.space(), member.id());
    return links.buckets() > UINT16_MAX && !links.unmarked() && !links.own_diverged();
  });
}

// A merge does not wait for its rows in partitioned indexes.
void JoinOpener::AwaitIndexRows(const api::Map& map, const api::Table& table) {
  struct Asked {
    api::Table table;
    int groups = 0;
    int pending = 0;
    bool arrived = true;
  };
  const auto asked =
      std::make_shared<Asked>(Asked{table, map.groups_size(), map.groups_size() - 1});
  const Micros deadline = sites_->env().clock->Monotonic() + RegionSites::kPatience_us;
  const auto heard = [this, asked](const absl::StatusOr<peer::Answer>& answer) {
    asked->arrived &= answer.ok() && answer->status() == peer::OK;
    if (--asked->pending > 0) return;
    // The child of a split takes some of the rows with it.
    const Replica* meta = sites_->LeadingMeta();
    if (asked->arrived && meta != nullptr &&
        meta->machine()->map().groups_size() == asked->groups) {
      return Open(asked->table);
    }
    opening_.erase(asked->table.space());
  };
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.group() == raft::kMetaGroup) continue;
    peer::Call call;
    call.mutable_await_indexes()->set_group(group.group());
    call.mutable_await_indexes()->set_table(table.space());
    call.mutable_await_indexes()->set_async(true);
    sites_->parts().calls->Call(group.group(), std::move(call), deadline, lifetime_.Guard(heard));
  }
}

void JoinOpener::Open(const api::Table& table) {
  api::UpdateTableRequest change;
  change.set_restored(true);
  api::AuditEntry audit;
  audit.set_subject(api::AuditEntry::TABLES);
  audit.set_action("open table " + table.name() + ", which has joined its regions");
  sites_->parts().change_here(
      MemberStep::Update("", table, change, "").request, audit,
      lifetime_.Guard([this, space = table.space(), name = table.name()](const api::Reply& reply) {
        if (reply.code() == api::OK) spdlog::info("region_joined table={}", name);
        sites_->env().failing->NoteProposal("region_join", FailingJobs::kNoGroup, reply.code(),
                                            "table " + name + ": " + reply.message());
        opening_.erase(space);
      }));
}

}  // namespace fastpath::node
