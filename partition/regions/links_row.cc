#include "partition/regions/links_row.h"

#include <algorithm>
#include <string_view>

namespace fastpath::partition::regions {
namespace {

constexpr char kLinksFormat = 1;

}  // namespace

const command::Links& LinksOf(const LinksByTable& all, storage::SpaceId table) {
  const auto found = all.find(table);
  return found == all.end() ? command::Links::default_instance() : found->second;
}

const command::Link* FindLink(const command::Links& links, uint32_t region) {
  for (const command::Link& link : links.links()) {
    if (link.region() == region) return &link;
  }
  return nullptr;
}

command::Links LinksForMembers(const command::Links& known, const api::Membership& membership) {
  command::Links links;
  links.set_floor(known.floor());
  for (const api::Region& member : membership.members()) {
    if (member.id() == membership.own()) continue;
    command::Link& link = *links.add_links();
    if (const command::Link* kept = FindLink(known, member.id())) link = *kept;
    link.set_region(member.id());
  }
  RaiseFloorOf(links);
  return links;
}

void RaiseFloorOf(command::Links& links) {
  if (links.links().empty()) return;
  uint64_t lowest = UINT64_MAX;
  for (const command::Link& link : links.links()) lowest = std::min(lowest, link.acknowledged());
  links.set_floor(std::max(links.floor(), lowest));
}

std::string LinksKey(raft::GroupId group, storage::SpaceId table) {
  std::string key = storage::GroupKey(group, storage::GroupRow::kLinks);
  storage::PutBig32(key, table);
  return key;
}

std::string EncodeLinks(const command::Links& links) {
  return kLinksFormat + links.SerializeAsString();
}

absl::Status RestoreLinks(const storage::KeyValue& row, LinksByTable& all) {
  const std::string_view key = row.first;
  const std::string& value = row.second;
  if (key.size() != LinksKey(0, 0).size() || !value.starts_with(kLinksFormat)) {
    return absl::DataLossError("a row of links of an unknown format");
  }
  const uint64_t table = storage::GetBig(key.substr(key.size() - sizeof(storage::SpaceId)));
  command::Links& links = all[static_cast<storage::SpaceId>(table)];
  return links.ParseFromArray(value.data() + 1, static_cast<int>(value.size() - 1))
             ? absl::OkStatus()
             : absl::DataLossError("a row of links does not parse");
}

}  // namespace fastpath::partition::regions
