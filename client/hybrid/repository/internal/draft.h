// An entity's drafts as Fastpath has them: in the item, or in the owed row, which outlives the
// item.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid::repository {

struct Draft {
  model::RowId id;
  client::Item values;               // It may have other attributes too.
  std::vector<std::string> removed;  // As far as that is pending.
  uint64_t item_version = 0;

  // The one rule: drafts count only beside a row with their id, and with no higher version.
  bool BelongsTo(const client::ProjectedDrafts& row) const {
    return id.row == row.row && id.saved >= row.saved;
  }
};

// `item` was read before the call. Reads its owed row, which is the newer one if it exists.
Expected<Draft> WithOwed(const Request& request, client::Item item);
// A strong read of both.
Expected<Draft> ReadDraft(const Request& request);

// The values that the draft sets, with NULL for a removal.
client::Item ValuesOf(const Mapping& mapping, const Draft& draft);
// The same as columns, with the draft's version.
Expected<Assignments> ColumnsOf(const EntityTable& table, const Draft& draft);

}  // namespace fastpath::hybrid::repository
