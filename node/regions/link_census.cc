#include "node/regions/link_census.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/regions/links.h"

namespace fastpath::node {
namespace {

constexpr uint32_t kCensusBuckets = 65536;

// The peers whose links into the table should be running.
std::vector<const api::Region*> LinkedPeersOf(const api::Table& table) {
  std::vector<const api::Region*> peers;
  if (table.state() == api::DELETING || table.regions().waiting()) return peers;
  for (const api::Region& member : table.regions().members()) {
    if (member.id() != table.regions().own()) peers.push_back(&member);
  }
  return peers;
}

// Says what is wrong with the peer, without figures. Null: nothing is. A first copy may take long.
const char* TroubleOfLink(const api::LinkStatus& link) {
  if (link.state() == api::LinkStatus::UNREACHABLE) return "cannot be reached";
  if (link.state() == api::LinkStatus::REFUSED) return "refuses this region";
  if (link.state() == api::LinkStatus::CLOCK) return "has clocks that are ahead";
  const bool lags = !link.unmarked() && link.lag_ms() > LinkCensus::kWarnedLag_ms;
  return lags ? "is far ahead of its copy here" : nullptr;
}

}  // namespace

bool LinkCensus::Overlap(const Ranges& a, const Ranges& b) {
  for (auto x = a.begin(), y = b.begin(); x != a.end() && y != b.end();) {
    if (x->first <= y->second && y->first <= x->second) return true;
    ++(x->second < y->second ? x : y);
  }
  return false;
}

// After a change of leaders or a split, two reports may claim the same buckets. Counted twice, they
// could hide a group that has not reported.
void LinkCensus::Take(const peer::Report& report, Micros now) {
  nodes_.erase(report.node().id());
  if (report.links().empty()) return;
  OfNode node{.at = now};
  for (const api::GroupDescriptor& group : report.led()) {
    if (group.group() == raft::kMetaGroup) continue;
    node.led.emplace_back(group.first_bucket(), group.last_bucket());
  }
  std::ranges::sort(node.led);
  for (const api::LinkStatus& link : report.links()) {
    node.links[{link.space(), link.region()}] = link;
  }
  std::erase_if(nodes_, [&](const auto& other) {
    return now - other.second.at > kLapse_us || Overlap(other.second.led, node.led);
  });
  nodes_[report.node().id()] = std::move(node);
}

std::vector<const api::LinkStatus*> LinkCensus::PartsOf(uint32_t table, uint32_t peer,
                                                        Micros now) const {
  std::vector<const api::LinkStatus*> parts;
  for (const auto& [id, node] : nodes_) {
    const auto link = node.links.find({table, peer});
    if (link != node.links.end() && now - node.at <= kLapse_us) parts.push_back(&link->second);
  }
  return parts;
}

api::LinkStatus LinkCensus::Sum(uint32_t table, uint32_t peer, Micros now) const {
  api::LinkStatus sum;
  sum.set_space(table);
  sum.set_region(peer);
  for (const api::LinkStatus* part : PartsOf(table, peer, now)) {
    AddLinkStatus(*part, sum);
  }
  return sum;
}

// Each node's part is judged alone: one node that cannot reach the peer excuses no other's lag.
std::string LinkCensus::WhyBehind(uint32_t table, uint32_t peer, Micros now) const {
  uint32_t buckets = 0;
  for (const api::LinkStatus* part : PartsOf(table, peer, now)) {
    buckets += part->buckets();
    if (part->state() == api::LinkStatus::UNREACHABLE || part->replaced()) continue;
    const std::string problem =
        part->state() <= api::LinkStatus::COPYING
            ? ""
            : absl::StrCat(" (", api::LinkStatus::State_Name(part->state()), ")");
    if (part->unmarked() || part->state() == api::LinkStatus::COPYING) {
      return "has no complete copy yet" + problem;
    }
    if (part->lag_ms() > kCaughtUpLag_ms) {
      return absl::StrCat("lags by ", part->lag_ms() / 1000, " s", problem);
    }
  }
  return buckets < kCensusBuckets ? "has not reported in all groups" : "";
}

std::string LinkCensus::Behind(const api::Map& map, Micros now) const {
  for (const api::Table& table : map.tables()) {
    if (!table.restoring().empty()) continue;
    for (const api::Region* peer : LinkedPeersOf(table)) {
      const std::string why = WhyBehind(table.space(), peer->id(), now);
      // The answer of /healthz/region needs no key, so it names no table and no address.
      if (!why.empty()) return absl::StrCat("a link from region ", peer->name(), " ", why);
    }
  }
  return "";
}

std::vector<std::string> LinkCensus::Warnings(const api::Map& map, Micros now) const {
  struct Affected {
    std::string first;
    size_t tables = 0;
  };
  std::map<std::string, Affected> by_trouble;
  for (const api::Table& table : map.tables()) {
    for (const api::Region* peer : LinkedPeersOf(table)) {
      const api::LinkStatus link = Sum(table.space(), peer->id(), now);
      const char* trouble = TroubleOfLink(link);
      if (trouble == nullptr) continue;
      Affected& affected = by_trouble[absl::StrCat(peer->name(), " ", trouble)];
      if (affected.tables++ > 0) continue;
      affected.first =
          absl::StrCat("table ", table.name(),
                       link.unmarked() ? " has no complete copy of it"
                                       : absl::StrCat(" lags by ", link.lag_ms() / 1000, " s"),
                       link.problem().empty() ? "" : absl::StrCat(" (", link.problem(), ")"));
    }
  }
  std::vector<std::string> warnings;
  for (const auto& [trouble, affected] : by_trouble) {
    warnings.push_back(absl::StrCat(
        "says that region ", trouble, ": ", affected.first,
        affected.tables > 1 ? absl::StrCat(". ", affected.tables, " tables are affected") : "",
        ". See `fastpath region status`"));
  }
  return warnings;
}

}  // namespace fastpath::node
