// The marks of json.h's exact dialect, for the values that JSON lacks. Never change them:
//
//   mark := {"fastpath:B":BASE64} | {"fastpath:SS":[STRING,...]} | {"fastpath:NS":[STRING,...]}
//         | {"fastpath:BS":[BASE64,...]} | {"fastpath:M":{NAME:VALUE,...}}
//
// The last one is a map that would be taken for a mark, or for a value of the typed dialect.
// Readers also take b64"AP8=" and <<1, 2>>, which are shorter to type. Pure.
#pragma once

#include <string_view>

#include "partition/model/value.h"

namespace fastpath::model {

inline constexpr std::string_view kJsonMarkPrefix = "fastpath:";
inline constexpr std::string_view kJsonMarkOfMap = "fastpath:M";

// "SS" for "fastpath:SS". Empty if the name is no mark.
inline std::string_view TypeOfJsonMark(std::string_view name) {
  if (!name.starts_with(kJsonMarkPrefix)) return "";
  const std::string_view type = name.substr(kJsonMarkPrefix.size());
  return type == "B" || type == "SS" || type == "NS" || type == "BS" || type == "M" ? type : "";
}

// As {"N":"7"}. It does not look at the content.
inline bool HasFormOfTypedValue(const AttributeMap& map) {
  if (map.size() != 1) return false;
  const auto& [name, value] = *map.begin();
  if (value.is(Type::kString)) return name == "S" || name == "N" || name == "B";
  if (value.is(Type::kBool)) return name == "BOOL" || name == "NULL";
  if (value.is(Type::kList)) return name == "L" || name == "SS" || name == "NS" || name == "BS";
  return value.is(Type::kMap) && name == "M";
}

}  // namespace fastpath::model
