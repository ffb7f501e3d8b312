// Names a mapping's seeded drafts for MappingRecord::seeded.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/projector/seeds.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// Never-change: records have these names.
inline std::string SeededName(const Mapping& mapping, const AttributeRule& draft) {
  return absl::StrCat(draft.attribute, "=", mapping.schema, ".", mapping.table, ".", draft.column);
}

inline std::vector<std::string> SeededNames(const Mapping& mapping) {
  std::vector<std::string> names;
  if (!mapping.Seeds()) return names;
  for (const AttributeRule& draft : mapping.write_behind)
    names.push_back(SeededName(mapping, draft));
  return names;
}

// A live record of an earlier release lists no drafts, but its rules cover the seeded ones.
inline Names SeededOf(const MappingRecord& record, const Mapping& mapping) {
  const auto rules = record.fingerprint.facts.find("rules");
  const bool unlisted = record.seeded.empty() && record.state == MappingRecord::State::kLive &&
                        rules != record.fingerprint.facts.end() &&
                        rules->second == Shape(mapping, Relation());
  return unlisted ? SeededNames(mapping) : record.seeded;
}

// Other drafts may be the only copy: they were not written behind, or PostgreSQL has lost commits.
inline Names StillSeeded(const MappingRecord& record, uint32_t unbroken_since) {
  const bool broken = record.cause == cause::kLeft || record.generation < unbroken_since;
  return broken ? Names() : record.seeded;
}

// The attributes that are seeded anew if a key may have another row.
inline std::shared_ptr<const DoubtedDrafts> ReplaceableDrafts(const Mapping& mapping,
                                                              const MappingRecord& record) {
  const auto doubted = std::make_shared<DoubtedDrafts>();
  doubted->gap = record.gap;
  for (const AttributeRule& draft : mapping.write_behind) {
    if (std::ranges::count(record.seeded, SeededName(mapping, draft)) > 0)
      doubted->attributes.push_back(draft.attribute);
  }
  return doubted;
}

}  // namespace fastpath::hybrid
