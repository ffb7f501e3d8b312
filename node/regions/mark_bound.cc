#include "node/regions/mark_bound.h"

#include "node/regions/link_position.h"
#include "partition/protocol/group_id.h"
#include "partition/read/changes.h"
#include "partition/regions/links_row.h"

namespace fastpath::node {
namespace {

uint64_t ReignOfStamp(const partition::Reigns& reigns, partition::Stamp stamp) {
  const std::optional<api::Witness> witness = reigns.WitnessOf({}, stamp);
  return witness.has_value() ? witness->reign() : 0;
}

}  // namespace

const command::Link& RowOfLink(const partition::GroupState& state, storage::SpaceId table,
                               uint32_t peer) {
  namespace regions = partition::regions;
  const command::Link* row = regions::FindLink(regions::LinksOf(state.links, table), peer);
  return row != nullptr ? *row : command::Link::default_instance();
}

bool HasMarkBound(const command::Link& link) {
  return link.witnesses().empty() && !link.position().empty();
}

bool IsBeforeReigns(const partition::Reigns& reigns, partition::Stamp stamp) {
  return reigns.count() <= partition::kReignsKept && ReignOfStamp(reigns, stamp) == 0;
}

bool IsWithinMarkBound(const partition::Reigns& reigns, const command::Link& link,
                       partition::Stamp stamp) {
  if (!HasMarkBound(link)) return true;
  const partition::Stamp check = CheckOfLinkPosition(link.position());
  if (stamp <= check) return true;
  if (check != 0 && IsBeforeReigns(reigns, check)) return false;
  return ReignOfStamp(reigns, stamp) == ReignOfStamp(reigns, check);
}

bool IsBeyondJournal(const partition::GroupState& state, const api::ReadStatesRequest& read) {
  const api::Table* table = state.catalog.FindSpace(read.source().space());
  const uint32_t splits = SplitsOfId(read.group());
  if (table == nullptr || !HasMarkBound(RowOfLink(state, table->space(), read.asker().id())) ||
      splits > state.catalog.lineage().splits()) {
    return false;
  }
  api::ReadStreamResult shard;
  partition::DescribeShard(state, table->journal(), splits, shard);
  return read.follow().journal() == shard.space() && read.follow().after() > shard.last();
}

void CarryMarkCheck(const command::Link& link, std::optional<partition::Stamp> check,
                    command::Merge& merge) {
  if (!link.witnesses().empty() || !merge.witnesses().empty()) check = 0;
  merge.set_position(LinkPositionWithCheck(merge.position(),
                                           check.value_or(CheckOfLinkPosition(link.position()))));
}

}  // namespace fastpath::node
