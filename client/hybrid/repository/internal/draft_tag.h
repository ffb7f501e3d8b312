// A draft's tag names an entity's row, and the values of its drafts. It is computed from them and
// stored nowhere, so it follows every writer: a migration, an SDK or the command line.
//
// Thread-safe: no state.
#pragma once

#include <string>

#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid::repository {

// A draft with this name tells saves with equal values apart, by `WithDraftId`.
inline constexpr char kDraftId[] = "draft_id";

// An absent draft counts as NULL. Empty if the mapping has no drafts.
std::string DraftTagOf(const Mapping& mapping, const std::string& row_id,
                       const client::Item& values);
// The tag that the drafts of `tag` have after `changes`.
std::string DraftTagAfter(const Mapping& mapping, const std::string& tag,
                          const client::Item& changes);
// Adds the next draft id, if the mapping has one and a draft changes. A repeated save gets the same
// id, and a draft that returns to an earlier value does not.
client::Item WithDraftId(const Mapping& mapping, const std::string& tag, client::Item changes);

// Holds while the item has the drafts of `values`. Those that `item` lacks may also stay absent.
client::Condition DraftsAre(const Mapping& mapping, const client::Item& values,
                            const client::Item& item);

}  // namespace fastpath::hybrid::repository
