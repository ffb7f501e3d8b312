// Names a mapping's seeded drafts for MappingRecord::seeded.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/seeds.h"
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
