#include "node/regions/mark_bound.h"

#include <optional>

#include "node/regions/link_position.h"

namespace fastpath::node {
namespace {

uint64_t ReignOfStamp(const partition::Reigns& reigns, partition::Stamp stamp) {
  const std::optional<api::Witness> witness = reigns.WitnessOf({}, stamp);
  return witness.has_value() ? witness->reign() : 0;
}

}  // namespace

bool IsWithinMarkBound(const partition::Reigns& reigns, const command::Link& link,
                       partition::Stamp stamp) {
  if (!link.witnesses().empty() || link.position().empty()) return true;
  const partition::Stamp check = CheckOfLinkPosition(link.position());
  return stamp <= check || ReignOfStamp(reigns, stamp) == ReignOfStamp(reigns, check);
}

void CarryMarkCheck(const command::Link& link, bool checked, partition::Stamp now,
                    command::Merge& merge) {
  const bool has_witnesses = !link.witnesses().empty() || !merge.witnesses().empty();
  const partition::Stamp check =
      checked || link.position().empty() ? now : CheckOfLinkPosition(link.position());
  merge.set_position(LinkPositionWithCheck(merge.position(), has_witnesses ? 0 : check));
}

}  // namespace fastpath::node
