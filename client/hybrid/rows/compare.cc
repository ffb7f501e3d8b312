#include "client/hybrid/rows/compare.h"

#include <algorithm>

#include "client/hybrid/rows/row_ids.h"

namespace fastpath::hybrid {
namespace {

using client::Item;
using client::Value;
using Kind = Difference::Kind;

constexpr int64_t kClockErrorS = 60;  // Between this machine and Fastpath.

bool HasRowId(const Mapping& mapping, const Item& item) {
  return mapping.has_drafts() && item.Find(model::kRowAttribute) != nullptr;
}

bool MayHaveExpired(const Mapping& mapping, const client::Projection& row, int64_t now_s) {
  const Value* const expiry = mapping.ttl ? row.values.Find(mapping.ttl->attribute) : nullptr;
  int64_t expiry_s = 0;
  return expiry != nullptr && expiry->is(model::Type::kNumber) &&
         expiry->number().ToInt64(expiry_s) && expiry_s <= now_s + kClockErrorS;
}

std::optional<Kind> CompareValues(const Value* row, const Value* item) {
  if (row == nullptr && item == nullptr) return std::nullopt;
  if (item == nullptr) return Kind::kLostAttribute;
  if (row == nullptr) return Kind::kExtraAttribute;
  if (row->type() != item->type()) return Kind::kType;
  return *row == *item ? std::nullopt : std::optional(Kind::kStale);
}

std::optional<Value> Copy(const Value* value) {
  return value == nullptr ? std::nullopt : std::optional(*value);
}

}  // namespace

const char* NameOf(Kind kind) {
  switch (kind) {
    case Kind::kMissing:
      return "missing";
    case Kind::kExtra:
      return "extra";
    case Kind::kLostAttribute:
      return "lost_attribute";
    case Kind::kExtraAttribute:
      return "extra_attribute";
    case Kind::kType:
      return "type";
    case Kind::kStale:
      return "stale";
    case Kind::kUnfit:
      return "unfit";
    case Kind::kShared:
      return "shared_key";
    case Kind::kDraft:
      return "draft";
  }
  return "";
}

bool IsOfShape(const Difference& difference) {
  return !difference.attribute.empty() && difference.kind != Kind::kStale;
}

std::vector<Difference> Compare(const Mapping& mapping, const std::vector<std::string>& owned,
                                const client::Projection* row, const Item* item, int64_t now_s) {
  std::vector<Difference> differences;
  if (row == nullptr) {
    if (item != nullptr && HasPartOfRow(mapping, owned, *item)) {
      differences.push_back({Kind::kExtra, {}, {}, {}});
    }
    return differences;
  }
  // Programs decide when such an item expires. A later draft makes an item without the row's part.
  if (!mapping.expires.empty() && (item == nullptr || !HasPartOfRow(mapping, owned, *item)))
    return differences;
  if (item == nullptr) {
    if (!MayHaveExpired(mapping, *row, now_s)) {
      differences.push_back({Kind::kMissing, {}, {}, {}});
    }
    return differences;
  }
  for (const std::string& name : owned) {
    const Value* const wanted = row->values.Find(name);
    const Value* const found = item->Find(name);
    if (const std::optional<Kind> kind = CompareValues(wanted, found)) {
      differences.push_back({*kind, name, Copy(wanted), Copy(found)});
    }
  }
  return differences;
}

bool HasPartOfRow(const Mapping& mapping, const std::vector<std::string>& owned, const Item& item) {
  return (mapping.exists.empty() && item.size() == mapping.key.size()) || HasRowId(mapping, item) ||
         std::any_of(owned.begin(), owned.end(),
                     [&](const std::string& name) { return item.Find(name) != nullptr; });
}

bool ClaimsRow(const Mapping& mapping, const std::vector<std::string>& owned, const Item& item) {
  return HasRowId(mapping, item) || std::ranges::any_of(owned, [&](const std::string& name) {
           return (mapping.protect || name == mapping.exists) && item.Find(name) != nullptr;
         });
}

bool IsAdoptable(const Mapping& mapping, const std::vector<std::string>& owned, const Item& item) {
  return mapping.exists.empty() ? HasPartOfRow(mapping, owned, item)
                                : ClaimsRow(mapping, owned, item);
}

std::optional<Difference> CompareRowId(const Mapping& mapping, const client::Projection& row,
                                       const Item& item) {
  if (!row.drafts || !HasPartOfRow(mapping, row.owned, item)) return std::nullopt;
  const Value wanted = Value::String(row.drafts->row);
  const Value* const found = item.Find(model::kRowAttribute);
  const std::optional<Kind> kind = CompareValues(&wanted, found);
  if (!kind) return std::nullopt;
  return Difference{*kind, model::kRowAttribute, wanted, Copy(found)};
}

}  // namespace fastpath::hybrid
