// PostgreSQL's rules for a saved row, as far as a repository can apply them to an item. Before an
// entity leaves PostgreSQL, its table in Fastpath gets the rules, as an encoded item. Never-change:
//
//   {defaults: M, required: L of S, computed: L of S, expiry: S, expiry_ms: BOOL, expiry_like: S}
//
// A value type. Read blocks, on the connection's thread.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

struct EntityRules {
  client::Item defaults;              // The constant ones, by attribute.
  std::vector<std::string> required;  // The attributes of columns that are NOT NULL.
  std::vector<std::string> computed;  // Those with another default, such as now().
  std::string expiry;                 // The attribute that shares the TTL attribute's column.
  bool expiry_ms = false;             // As a number, it counts milliseconds.
  std::string expiry_like;            // As a string, it is spelled like this time. Empty: a number.

  static absl::StatusOr<EntityRules> Read(Postgres& postgres, const EntityTable& table);
  static EntityRules Decode(const std::string& bytes);  // Empty bytes have no rules.
  std::string Encode() const;

  // The changes of a save with all that follows from them. NULL removes an attribute.
  // InvalidArgument: PostgreSQL would refuse the save, or give it a value that is not known here.
  absl::StatusOr<client::Item> Complete(client::Item changes, const std::string& ttl_attribute,
                                        bool is_new) const;
};

}  // namespace fastpath::hybrid
