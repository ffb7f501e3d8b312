#include "client/hybrid/repository/internal/draft_tag.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/repository/internal/stores.h"
#include "partition/auth/sigv4.h"
#include "partition/model/codec.h"

// Never-change: processes of different releases exchange tags.
//
//   tag    := (digest ".")+ digest     of each draft in the order of their names, and of the row's
//   id digest := the first 32 hex digits of the SHA-256 of the encoded value

namespace fastpath::hybrid::repository {
namespace {

constexpr size_t kDigestDigits = 32;

std::string DigestOf(const std::string& bytes) {
  return auth::Hex(auth::Sha256(bytes)).substr(0, kDigestDigits);
}

client::Value ValueOrNull(const client::Item& values, const std::string& name) {
  const client::Value* const value = values.Find(name);
  return value != nullptr ? *value : client::Value::Null();
}

std::vector<std::string> DraftNames(const Mapping& mapping) {
  std::vector<std::string> names;
  for (const AttributeRule& rule : mapping.write_behind) names.push_back(rule.attribute);
  std::ranges::sort(names);
  return names;
}

}  // namespace

std::string DraftTagOf(const Mapping& mapping, const std::string& row_id,
                       const client::Item& values) {
  if (!mapping.has_drafts()) return "";
  std::vector<std::string> digests;
  for (const std::string& name : DraftNames(mapping)) {
    digests.push_back(DigestOf(model::EncodeValue(ValueOrNull(values, name))));
  }
  digests.push_back(DigestOf(row_id));
  return absl::StrJoin(digests, ".");
}

std::string DraftTagAfter(const Mapping& mapping, const std::string& tag,
                          const client::Item& changes) {
  const std::vector<std::string> names = DraftNames(mapping);
  std::vector<std::string> digests = absl::StrSplit(tag, absl::MaxSplits('.', names.size()));
  if (digests.size() != names.size() + 1) return tag;  // No drafts have this tag.
  for (size_t i = 0; i < names.size(); ++i) {
    const client::Value* const value = changes.Find(names[i]);
    if (value != nullptr) digests[i] = DigestOf(model::EncodeValue(*value));
  }
  return absl::StrJoin(digests, ".");
}

client::Item WithDraftId(const Mapping& mapping, const std::string& tag, client::Item changes) {
  if (!std::ranges::binary_search(DraftNames(mapping), kDraftId) || changes.Find(kDraftId))
    return changes;
  const std::string after = DraftTagAfter(mapping, tag, changes);
  if (after == tag) return changes;
  std::string id = DigestOf(absl::StrCat(tag, " ", after));
  for (const size_t place : {20u, 16u, 12u, 8u}) id.insert(place, "-");  // As a uuid column reads.
  changes.Set(kDraftId, client::Value::String(id));
  return changes;
}

client::Condition DraftsAre(const Mapping& mapping, const client::Item& values,
                            const client::Item& item) {
  client::Condition all;
  for (const std::string& name : DraftNames(mapping)) {
    const client::Attr draft(PathOf(name));
    client::Condition same = draft == ValueOrNull(values, name);
    if (item.Find(name) == nullptr) same = std::move(same) || draft.NotExists();
    all = std::move(all) && std::move(same);
  }
  return all;
}

}  // namespace fastpath::hybrid::repository
