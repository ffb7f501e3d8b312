#include "node/regions/divergence_marker.h"

#include <spdlog/spdlog.h>

#include "node/regions/member_steps.h"
#include "node/regions/region_watch.h"

namespace fastpath::node {

void DivergenceMarker::Tick(const api::Map& map) {
  for (const api::Table& table : map.tables()) {
    if (table.regions().diverged() || !AllGroupsHave(table)) continue;
    for (const api::Region& peer : table.regions().members()) {
      const bool found = sites_->parts().watch->Sum(table.space(), peer.id()).own_diverged();
      if (found && marking_.insert(table.space()).second) Mark(table, peer.name());
    }
  }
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
