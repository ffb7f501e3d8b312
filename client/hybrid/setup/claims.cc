#include "client/hybrid/setup/claims.h"

#include <algorithm>
#include <utility>

#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {
namespace {

bool HasSameKeys(const Binding& binding, const MappingRecord& record) {
  const Mapping& mapping = binding.mapping.mapping();
  const auto items = record.fingerprint.facts.find("items");
  if (items != record.fingerprint.facts.end()) return items->second == FactOfItems(mapping);
  return record.prefixes == PrefixesOf(mapping) || HasSameRules(binding, record);
}

}  // namespace

bool Claims::Covers(const Claims& other) const {
  return space == other.space && prefixes == other.prefixes && (new_keys || !other.new_keys) &&
         NamesWithout(other.writes, writes).empty() &&
         NamesWithout(other.protects, protects).empty() &&
         NamesWithout(other.expires, expires).empty() &&
         NamesWithout(other.drafts, drafts).empty() &&
         NamesWithout(other.undrafts, undrafts).empty();
}

// Records of the first releases have only the shape, which also covers the columns.
bool HasSameRules(const Binding& binding, const MappingRecord& record) {
  const Mapping& mapping = binding.mapping.mapping();
  const auto rules = record.fingerprint.facts.find("rules");
  if (rules != record.fingerprint.facts.end() && !mapping.query)
    return rules->second == Shape(mapping, Relation());
  return record.fingerprint.shape == Shape(mapping, binding.relation);
}

Claims ClaimsOf(const Binding& binding, const api::Table& table, const MappingRecord& record) {
  const Mapping& mapping = binding.mapping.mapping();
  Claims claims{.space = table.space(), .prefixes = PrefixesOf(mapping)};
  if (!CheckKey(binding, table).ok()) return claims;
  claims.new_table = record.space != table.space() || table.fence_space() == 0;
  // The way back from Fastpath has compared all items with their rows.
  const bool led = record.state == MappingRecord::State::kStopped && record.reason == kLedReason;
  if (led && !claims.new_table) return claims;
  claims.new_keys = claims.new_table || !HasSameKeys(binding, record);

  Names owned = binding.mapping.owned();
  const auto& drafts = table.write_behind().attributes();
  if (!claims.new_keys) {
    owned = NamesWithout(std::move(owned), {drafts.begin(), drafts.end()});
    claims.undrafts = NamesWithout(NamesWithout(binding.mapping.owned(), owned), record.led);
  }
  claims.writes = claims.new_keys ? owned : NamesWithout(owned, record.led);
  // A restore and a `drop` leave the table without the drafts that it had.
  const bool resumes =
      claims.new_table ? HasSameRules(binding, record) : table.has_write_behind() && drafts.empty();
  for (const AttributeRule& draft : mapping.write_behind) {
    if (std::ranges::count(drafts, draft.attribute) > 0) continue;
    if (claims.new_keys) claims.seeds.push_back(draft.attribute);
    if (!resumes) claims.drafts.push_back(draft.attribute);
  }
  const auto& guarded = table.protected_attributes();
  if (mapping.protect) claims.protects = NamesWithout(owned, {guarded.begin(), guarded.end()});
  if (!mapping.ttl_attribute().empty() && table.ttl_attribute().empty())
    claims.expires = {mapping.ttl_attribute()};
  return claims;
}

}  // namespace fastpath::hybrid
