#include "client/hybrid/projector/fold.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace fastpath::hybrid {

bool Fold(const client::Projection& older, client::Projection& newer) {
  if (older.gone || newer.gone) return newer.left_out.empty();
  std::vector<std::string> still;
  for (std::string& name : newer.left_out) {
    const auto& unknown = older.left_out;
    if (std::find(unknown.begin(), unknown.end(), name) != unknown.end()) {
      still.push_back(std::move(name));
    } else if (const client::Value* const value = older.values.Find(name)) {
      newer.values.Set(std::move(name), *value);
    }
  }
  newer.left_out = std::move(still);
  return true;
}

}  // namespace fastpath::hybrid
