#include "node/gateway/tables/own_tags.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/model/global_table.h"
#include "partition/model/invalid.h"
#include "partition/model/text_list.h"

namespace fastpath::node::gateway {
namespace {

// A tag cannot name an attribute that has a space or a comma.
std::set<std::string> TaggableCounters(const api::Table& table) {
  std::set<std::string> names;
  for (const std::string& name : table.counters()) {
    if (model::SplitWords(name) == std::vector{name}) names.insert(name);
  }
  return names;
}

bool HasTagKey(const Tags& tags, std::string_view key) {
  return std::any_of(tags.begin(), tags.end(),
                     [key](const api::Tag& tag) { return tag.key() == key; });
}

absl::Status CountersStay(const api::Table& table) {
  return model::InvalidParameter(
      absl::StrCat("counters cannot be removed, so the tag ", kCountersTag,
                   " must keep these names: ", absl::StrJoin(TaggableCounters(table), " ")));
}

absl::Status StrongTagIsReserved() {
  return model::InvalidParameter(
      absl::StrCat("the tag ", kStrongTag, " is reserved; use UpdateTable with ReplicaUpdates"));
}

}  // namespace

std::set<std::string> NamesInTag(const Tags& tags, const char* key) {
  for (const api::Tag& tag : tags) {
    if (tag.key() == key) {
      const std::vector<std::string> names = model::SplitWords(tag.value());
      return {names.begin(), names.end()};
    }
  }
  return {};
}

absl::StatusOr<std::vector<std::string>> NewCountersOfTags(const Tags& tags,
                                                           const api::Table& table) {
  if (HasTagKey(tags, kStrongTag)) return StrongTagIsReserved();
  for (const api::Tag& tag : tags) {
    if (tag.key() != kDeleteReplicasTag || tag.value() == "true" || tag.value() == "false")
      continue;
    return model::InvalidParameter(absl::StrCat("the tag ", tag.key(), " must be true or false"));
  }
  if (!HasTagKey(tags, kCountersTag)) return std::vector<std::string>();
  std::set<std::string> names = NamesInTag(tags, kCountersTag);
  if (names.empty()) {
    return model::InvalidParameter(absl::StrCat("the tag ", kCountersTag, " names no attribute"));
  }
  for (const std::string& name : TaggableCounters(table)) {
    if (names.erase(name) == 0) return CountersStay(table);
  }
  api::Table changed = table;
  if (absl::Status bad = model::AddCounters({names.begin(), names.end()}, changed); !bad.ok()) {
    return bad;
  }
  return std::vector<std::string>(names.begin(), names.end());
}

absl::Status CheckUntag(const google::protobuf::RepeatedPtrField<std::string>& keys,
                        const api::Table& table) {
  for (const std::string& key : keys) {
    if (key == kStrongTag) return StrongTagIsReserved();
    if (key == kCountersTag && !TaggableCounters(table).empty()) return CountersStay(table);
  }
  return absl::OkStatus();
}

std::vector<api::Tag> ShownTags(const api::Table& table) {
  const std::set<std::string> counters = TaggableCounters(table);
  // The caller's spelling stays while it is true, because Terraform compares the text.
  const bool spelled = !counters.empty() && NamesInTag(table.tags(), kCountersTag) == counters;
  std::vector<api::Tag> shown;
  for (const api::Tag& tag : table.tags()) {
    if (tag.key() != kStrongTag && (tag.key() != kCountersTag || spelled)) shown.push_back(tag);
  }
  if (!counters.empty() && !spelled) {
    shown.emplace_back().set_key(kCountersTag);
    shown.back().set_value(absl::StrJoin(counters, " "));
  }
  return shown;
}

}  // namespace fastpath::node::gateway
