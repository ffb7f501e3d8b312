// Compares an item with its row. Only attributes that the mapping owns count: programs may have
// added others.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/item.h"
#include "client/project.h"

namespace fastpath::hybrid {

struct Difference {
  enum class Kind : uint8_t {
    kMissing,         // The row has no item.
    kExtra,           // The item's row is gone.
    kLostAttribute,   // The item lacks an attribute.
    kExtraAttribute,  // The item has an attribute that is NULL in the row.
    kType,            // An attribute has another type.
    kStale,           // An attribute has another value.
    kUnfit,           // No item can hold the row, and it is not noted as set aside.
    kShared,          // Several rows have the item's key.
    kDraft,           // A draft differs from its column, and is not owed.
  };
  Kind kind = Kind::kStale;
  std::string attribute;                  // Empty: the whole item.
  std::optional<client::Value> postgres;  // The right value.
  std::optional<client::Value> fastpath;  // The item's value.
};
const char* NameOf(Difference::Kind kind);  // "missing", "lost_attribute", ...
// An attribute is missing, extra or of another type.
bool IsOfShape(const Difference& difference);

// `row`: the item that the mapping makes of the row; null if there is no row. `item`: null if there
// is none. `now_s`: since 1970. An item that expires about now may exist or not.
std::vector<Difference> Compare(const Mapping& mapping, const std::vector<std::string>& owned,
                                const client::Projection* row, const client::Item* item,
                                int64_t now_s);

// Whether deleting the row would change the item. If not, the item has nothing of a row: only
// programs wrote it, or its row was deleted before.
bool HasPartOfRow(const Mapping& mapping, const std::vector<std::string>& owned,
                  const client::Item& item);
// Whether the item has a part of a row that programs do not write: a protected attribute, or the
// mark of `exists`.
bool ClaimsRow(const Mapping& mapping, const std::vector<std::string>& owned,
               const client::Item& item);
// Whether an adoption takes the item for a row's, if its key fits (state/adoptions.h).
bool IsAdoptable(const Mapping& mapping, const std::vector<std::string>& owned,
                 const client::Item& item);
// For a mapping with drafts that PostgreSQL leads. Nothing: the item has the row's id, or no row.
std::optional<Difference> CompareRowId(const Mapping& mapping, const client::Projection& row,
                                       const client::Item& item);

}  // namespace fastpath::hybrid
