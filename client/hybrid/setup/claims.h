// A mapping's claims are its new effects on an existing table of Fastpath. One that only goes on as
// before has none. foreign_values.h finds out whether a claim harms the values of programs.
//
// Pure.
#pragma once

#include <cstdint>

#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/state/records.h"
#include "partition/api.pb.h"

namespace fastpath::hybrid {

struct Claims {
  uint32_t space = 0;
  Names prefixes;          // As MappingRecord's.
  bool new_table = false;  // The mapping's record does not say that it has written this table.
  bool new_keys = false;   // Or that it has written these keys from this source.
  Names writes;            // Attributes that it would set and remove in the items of its keys.
  Names seeds;             // Drafts that it would replace when it gets their rows.
  Names protects;          // Attributes that programs could no longer change in any item.
  Names expires;           // The attribute by which all items would begin to expire, if any.
  Names drafts;            // Attributes that all items would begin to owe.
  Names undrafts;          // Drafts that it would project. Only those that are owed can be lost.
  bool other_keys_only = false;  // Items whose keys fit the mapping do not count.

  bool empty() const {
    return !new_keys && writes.empty() && protects.empty() && expires.empty() && drafts.empty() &&
           undrafts.empty();
  }
  bool Covers(const Claims& other) const;
  bool operator==(const Claims&) const = default;
};

// `record` is empty for a new mapping. A table with another key gets no claims, since no mapping
// can write it.
Claims ClaimsOf(const Binding& binding, const api::Table& table, const MappingRecord& record);

// Whether the record was made under these rules, which include the name of the table in Fastpath.
bool HasSameRules(const Binding& binding, const MappingRecord& record);

}  // namespace fastpath::hybrid
