// An entity as the application sees it, and the token of a write to it.
//
// Value types.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "client/hybrid/postgres/position.h"
#include "client/hybrid/repository/error.h"
#include "client/item.h"

namespace fastpath::hybrid {

struct Entity {
  client::Item values;        // The attributes of both stores, with the key. None is NULL.
  uint64_t version = 0;       // The row version; 0 if the mapping has none.
  uint64_t item_version = 0;  // It has all writes to Fastpath up to this version.
  // Fastpath did not answer, so attributes that other programs added to the item are missing.
  bool only_row = false;
  // Names its row and its drafts' values, for Autosave and Publish. Empty: the mapping has no
  // drafts.
  std::string draft_tag = {};
  std::string row_id = {};  // The row that its drafts belong to.

  // Empty or 0 if the attribute is missing or has another type.
  std::string Text(std::string_view attribute) const;
  int64_t Integer(std::string_view attribute) const;
};
using EntityPtr = std::shared_ptr<const Entity>;

// Stands for writes to one entity. A read with the token sees them or later ones, in any process.
// A forged token can make a read slow, but not wrong.
struct WriteToken {
  std::string entity;         // The entity's name and key, encoded. Empty: no write.
  uint64_t version = 0;       // The row version after the write. 0 for most autosaves.
  uint64_t item_version = 0;  // The item's version after a write to Fastpath.
  Lsn position = 0;           // PostgreSQL's log position after the commit, as for PairWaiter.
  bool deleted = false;
  // Names the region's copy of a table that has left its pair, since item versions are regional.
  uint64_t copy = 0;

  // Whether this state of the token's entity certainly includes its writes. Null: no entity.
  bool SeenIn(const Entity* state) const;
  // Adds a later token of the same entity. A token of another entity replaces this one.
  void Add(const WriteToken& later);

  // Letters, digits, '-', '_' and '.': safe in a header, a cookie or a URL.
  std::string ToString() const;
  static Expected<WriteToken> Parse(std::string_view text);  // "" is the token of no write.

  bool operator==(const WriteToken&) const = default;
};

}  // namespace fastpath::hybrid
