#include "node/regions/divergence_marker.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "node/regions/ledger_keeper.h"
#include "node/regions/member_steps.h"
#include "node/regions/region_watch.h"
#include "partition/model/global_table.h"

namespace fastpath::node {
namespace {

// Whether no member takes the own copy's reads, and `peer` has passed their witnesses. A peer on
// older disks also lists another copy here, and may hold witnesses of an earlier rollback.
bool IsDisowned(const RegionSurvey& survey, const std::string& peer) {
  const api::Membership& own = survey.own_table().regions();
  return std::ranges::all_of(own.members(), [&](const api::Region& member) {
    if (member.id() == own.own()) return true;
    const api::LinkStatus* link = survey.LinkOf(survey.own, member.id());
    if (link == nullptr || link->buckets() <= UINT16_MAX || link->peer_diverged()) return false;
    return link->state() == api::LinkStatus::REFUSED ||
           (link->state() == api::LinkStatus::UNREACHABLE && member.name() != peer);
  });
}

// Whether the failed witnesses of `peer` condemn the own copy, and no link here will say so.
bool IsCondemnedBy(const RegionSurvey& survey, const std::string& peer) {
  const api::Table& own = survey.own_table();
  if (!survey.ListsOwnTable(survey.site(peer).table())) {
    return own.restoring().empty() && IsDisowned(survey, peer);
  }
  const api::Region* listed = model::FindRegion(own.regions(), peer);
  return listed == nullptr || survey.CopyOf(*listed) == nullptr;
}

}  // namespace

void DivergenceMarker::Tick(const api::Map& map) {
  for (const api::Table& table : map.tables()) {
    if (table.regions().diverged() || !AllGroupsHave(table)) continue;
    for (const api::Region& peer : table.regions().members()) {
      const bool found = sites_->parts().watch->Sum(table.space(), peer.id()).own_diverged();
      if (found && marking_.insert(table.space()).second) Mark(table, peer.name());
    }
  }
  AskAboutUnknownCopies();
}

// A peer also lists such a copy during a join or a removal, or if its own disks are the older ones.
// Only its link's witnesses tell these apart.
void DivergenceMarker::AskAboutUnknownCopies() {
  constexpr Micros kPause_us = 1'000'000;
  const Micros now = sites_->env().clock->Monotonic();
  const std::string& own = sites_->env().options->region.name;
  if (own.empty() || questions_ > 0 || now < next_questions_) return;
  const CopyLedger unknown = sites_->parts().watch->Keeper()->unknown();
  for (const auto& [table, entry] : unknown) {
    next_questions_ = now + kPause_us;
    const uint32_t own_id = model::FindRegion(entry.regions(), own)->id();
    for (const api::Region& peer : entry.regions().members()) {
      if (peer.id() != own_id) Ask(table, peer.name(), own_id);
    }
  }
}

void DivergenceMarker::Ask(const std::string& table, const std::string& peer, uint32_t own_id) {
  ++questions_;
  auto heard = [this, peer, own_id](const RegionSurvey& survey) {
    --questions_;
    const api::LinkStatus* link = survey.LinkOf(peer, own_id);
    if (link == nullptr || !link->peer_diverged()) return;
    const api::Table& own = survey.own_table();
    if (!own.has_regions()) return sites_->parts().watch->Keeper()->NoteLost(survey.table);
    if (own.regions().diverged() || !IsCondemnedBy(survey, peer)) return;
    if (marking_.insert(own.space()).second) Mark(own, peer);
  };
  sites_->Survey({.table = table, .other = peer}, lifetime_.Guard(std::move(heard)));
}

void DivergenceMarker::Mark(const api::Table& table, const std::string& peer) {
  api::AuditEntry audit;
  audit.set_subject(api::AuditEntry::TABLES);
  audit.set_action("close table " + table.name() + ", which lacks changes that region " + peer +
                   " has seen here");
  sites_->parts().change_here(
      MarkDiverged("", table).request, audit,
      lifetime_.Guard([this, space = table.space(), name = table.name()](const api::Reply& reply) {
        if (reply.code() == api::OK) spdlog::error("region_diverged table={}", name);
        sites_->env().failing->NoteProposal("region_divergence", FailingJobs::kNoGroup,
                                            reply.code(), "table " + name + ": " + reply.message());
        marking_.erase(space);
      }));
}

}  // namespace fastpath::node
