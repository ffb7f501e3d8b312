#include "client/hybrid/mapping/owners.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {

bool CanMeet(const Mapping& a, const Mapping& b) {
  if (a.into != b.into) return false;
  for (size_t part = 0; part < std::min(a.key.size(), b.key.size()); ++part) {
    if (!a.key[part].columns.CanMeet(b.key[part].columns)) return false;
  }
  return true;
}

absl::Status CheckOwners(const std::vector<const BoundMapping*>& mappings) {
  for (size_t i = 0; i < mappings.size(); ++i) {
    for (size_t j = 0; j < i; ++j) {
      const BoundMapping& a = *mappings[j];
      const BoundMapping& b = *mappings[i];
      if (!CanMeet(a.mapping(), b.mapping())) continue;
      std::vector<std::string> both;
      std::set_intersection(a.owned().begin(), a.owned().end(), b.owned().begin(), b.owned().end(),
                            std::back_inserter(both));
      if (both.empty()) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          b.mapping().place, ": mapping \"", b.mapping().name, "\" owns the attribute \"", both[0],
          "\" of items that mapping \"", a.mapping().name, "\" can make, too (", a.mapping().place,
          "): give it another name or leave it, or begin their keys differently"));
    }
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
