#include "client/hybrid/mapping/suggest.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kShownNames = 30;
constexpr size_t kNameLimitBytes = 100;  // Longer ones are not compared.

// How many letters must be inserted, removed or replaced to make one of the other.
size_t Distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({replaced, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row[b.size()];
}

}  // namespace

std::string Suggest(std::string_view name, const std::vector<std::string>& known) {
  const std::string* nearest = nullptr;
  size_t least = std::min(name.size(), kNameLimitBytes) / 3 + 2;  // One wrong letter in three.
  for (const std::string& candidate : known) {
    if (std::max(name.size(), candidate.size()) > kNameLimitBytes) continue;
    const size_t distance = Distance(name, candidate);
    if (distance < least) {
      least = distance;
      nearest = &candidate;
    }
  }
  if (nearest != nullptr) return absl::StrCat(": did you mean \"", *nearest, "\"?");
  if (known.empty()) return "";
  const auto shown = known.begin() + static_cast<ptrdiff_t>(std::min(known.size(), kShownNames));
  return absl::StrCat("; there is ", absl::StrJoin(known.begin(), shown, ", "),
                      shown == known.end() ? "" : ", ...");
}

}  // namespace fastpath::hybrid
