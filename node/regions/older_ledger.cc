#include "node/regions/older_ledger.h"

#include <algorithm>

#include "node/regions/copy_ledger.h"
#include "partition/model/global_table.h"

namespace fastpath::node {

api::RegionStanding::Copies CopiesOfOlderPeer(const api::Map& map,
                                              const api::RegionStanding::Copies& own) {
  api::RegionStanding::Copies copies;
  for (const api::Table& table : map.tables()) {
    const auto found = std::ranges::find(own.copies(), table.name(), &LedgerEntry::table);
    const LedgerEntry& here =
        found == own.copies().end() ? LedgerEntry::default_instance() : *found;
    // A regional table can take over from a lost copy, but does not tell which side has left.
    if (table.state() == api::DELETING || (!table.has_regions() && !here.lost())) continue;
    LedgerEntry& entry = *copies.add_copies();
    entry.set_table(table.name());
    entry.set_space(table.space());
    entry.set_complete(table.restoring().empty() && !table.regions().leaving());
    if (!table.has_regions()) continue;
    *entry.mutable_regions() = table.regions();
    // A map from before the join has not issued the id.
    const api::Region* self = model::FindRegion(here.regions(), here.regions().own());
    if (self != nullptr && self->id() <= table.regions().last_id() &&
        model::FindRegion(table.regions(), self->id()) == nullptr) {
      *entry.add_departed() = *self;
    }
  }
  return copies;
}

}  // namespace fastpath::node
