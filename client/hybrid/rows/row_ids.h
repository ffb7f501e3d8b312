// The id and the version that an item with drafts has from its row (partition/model/row_id.h).
//
// Thread-safe: no state.
#pragma once

#include "client/hybrid/state/record_fields.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {

// The id is empty if the item has none.
inline model::RowId RowIdIn(const client::Item& item) {
  return {TextAt(item, model::kRowAttribute), NumberAt(item, model::kSavedAttribute)};
}

}  // namespace fastpath::hybrid
