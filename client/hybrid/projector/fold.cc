#include "client/hybrid/projector/fold.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace fastpath::hybrid {

namespace {

// The drafts' columns change only together with the row's id or version.
void FoldDrafts(const client::ProjectedDrafts& older, client::ProjectedDrafts& newer) {
  newer.adopts &= older.adopts;
  if (!newer.left_out || older.row != newer.row || older.saved != newer.saved) return;
  newer.values = older.values;
  newer.left_out = older.left_out;
}

}  // namespace

bool Fold(const client::Projection& older, client::Projection& newer) {
  if (older.drafts.has_value() != newer.drafts.has_value()) return false;
  if (older.drafts && older.drafts->names != newer.drafts->names) return false;
  if ((older.gone || newer.gone) && !newer.left_out.empty()) return false;
  if (older.drafts) FoldDrafts(*older.drafts, *newer.drafts);
  // The first deletion is the one that ends the item's drafts.
  if (older.drafts && older.gone && newer.gone) newer.drafts->copy = older.drafts->copy;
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
