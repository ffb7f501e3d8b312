#include "partition/protocol/map.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "partition/model/check.h"

namespace fastpath {
namespace {

bool OwnsNothing(const api::GroupDescriptor& descriptor) {
  return descriptor.first_bucket() > descriptor.last_bucket();
}

bool MakesSense(const api::GroupDescriptor& descriptor) {
  if (descriptor.group() == kMetaGroup) return OwnsNothing(descriptor);
  return OwnsNothing(descriptor) || descriptor.last_bucket() < kBuckets;
}

absl::Status InvalidMap(absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("invalid map: ", what));
}

absl::Status UnusableMap(absl::string_view fault) {
  return absl::UnavailableError(absl::StrCat("the cluster's map is not usable: ", fault));
}

// Fills `owners` in the order of their buckets. Returns the first fault in words, or "".
std::string ListOwners(const std::vector<const api::GroupDescriptor*>& groups,
                       GroupRanges& owners) {
  owners.reserve(groups.size());
  for (const api::GroupDescriptor* group : groups) {
    if (!MakesSense(*group)) {
      return absl::StrCat("group ", group->group(), " has buckets ", group->first_bucket(), " to ",
                          group->last_bucket());
    }
    if (OwnsNothing(*group)) continue;
    owners.push_back({group->group(), group->first_bucket(), group->last_bucket()});
  }
  const auto before = [](const GroupRange& a, const GroupRange& b) { return a.first < b.first; };
  if (!std::is_sorted(owners.begin(), owners.end(), before)) {
    std::sort(owners.begin(), owners.end(), before);
  }
  uint32_t next = 0;
  for (const GroupRange& owner : owners) {
    if (owner.first < next) return absl::StrCat("two groups own bucket ", owner.first);
    if (owner.first > next) break;
    next = owner.last + 1;
  }
  return next == kBuckets ? "" : absl::StrCat("no group owns bucket ", next);
}

std::string ListOwners(const api::Map& map, GroupRanges& owners) {
  std::set<uint32_t> ids;
  std::vector<const api::GroupDescriptor*> groups;
  for (const api::GroupDescriptor& group : map.groups()) {
    if (!ids.insert(group.group()).second) {
      return absl::StrCat("group ", group.group(), " occurs twice");
    }
    groups.push_back(&group);
  }
  return ListOwners(groups, owners);
}

absl::Status ValidateGroups(const api::Map& map) {
  GroupRanges owners;
  if (const std::string fault = ListOwners(map, owners); !fault.empty()) return InvalidMap(fault);
  const bool has_meta = std::any_of(map.groups().begin(), map.groups().end(),
                                    [](const auto& group) { return group.group() == kMetaGroup; });
  return has_meta ? absl::OkStatus() : InvalidMap("no meta group");
}

}  // namespace

api::Map InitialMap(uint32_t data_groups) {
  FASTPATH_MODEL_CHECK(data_groups >= 1 && data_groups <= kDataGroupLimit);
  api::Map map;
  map.set_version(1);
  api::GroupDescriptor* meta = map.add_groups();
  meta->set_group(kMetaGroup);
  meta->set_epoch(1);
  meta->set_first_bucket(1);
  meta->set_last_bucket(0);
  for (uint32_t i = 0; i < data_groups; ++i) {
    api::GroupDescriptor* group = map.add_groups();
    group->set_group(i + 1);
    group->set_epoch(1);
    group->set_first_bucket(i * kBuckets / data_groups);
    group->set_last_bucket((i + 1) * kBuckets / data_groups - 1);
  }
  return map;
}

absl::Status ValidateMap(const api::Map& map) {
  std::set<uint32_t> nodes;
  for (const api::Node& node : map.nodes()) {
    if (node.id() == 0 || !nodes.insert(node.id()).second) {
      return InvalidMap(absl::StrCat("node ", node.id(), " occurs twice or is 0"));
    }
  }
  std::set<std::string> names;
  std::set<uint32_t> spaces;
  for (const api::Table& table : map.tables()) {
    if (!names.insert(table.name()).second || !spaces.insert(table.space()).second) {
      return InvalidMap(
          absl::StrCat("table ", table.name(), " or its space ", table.space(), " occurs twice"));
    }
  }
  return ValidateGroups(map);
}

const api::GroupDescriptor* FindGroup(const api::Map& map, uint32_t group) {
  const auto found = std::lower_bound(
      map.groups().begin(), map.groups().end(), group,
      [](const api::GroupDescriptor& known, uint32_t wanted) { return known.group() < wanted; });
  return found != map.groups().end() && found->group() == group ? &*found : nullptr;
}

absl::StatusOr<GroupRanges> DataGroupsOf(const api::Map& map) {
  GroupRanges owners;
  if (const std::string fault = ListOwners(map, owners); !fault.empty()) return UnusableMap(fault);
  return owners;
}

absl::StatusOr<GroupRanges> DataGroupsOf(const std::vector<const api::GroupDescriptor*>& groups) {
  GroupRanges owners;
  if (const std::string fault = ListOwners(groups, owners); !fault.empty()) {
    return UnusableMap(fault);
  }
  return owners;
}

}  // namespace fastpath
