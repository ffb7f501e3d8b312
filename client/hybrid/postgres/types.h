// PostgreSQL's types, as far as values need them. Types that every server has are built in. Enums,
// domains, composite types and types of extensions have different numbers in each database, and
// come from its catalogue.
//
// Thread-safe as values are.
#pragma once

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"

namespace fastpath::hybrid {

// OIDs of types whose text needs its own parser. PostgreSQL never changes them.
namespace oid {
inline constexpr uint32_t kBool = 16, kBytea = 17, kInt8 = 20, kInt2 = 21, kInt2Vector = 22,
                          kInt4 = 23, kText = 25, kOid = 26, kOidVector = 30, kJson = 114,
                          kBox = 603, kFloat4 = 700, kFloat8 = 701, kMoney = 790, kVarchar = 1043,
                          kDate = 1082, kTimestamp = 1114, kTimestamptz = 1184, kNumeric = 1700,
                          kUuid = 2950, kJsonb = 3802;
}  // namespace oid

// The field comments name the columns of pg_type that they hold.
struct TypeInfo {
  uint32_t oid = 0;
  std::string name;      // typname
  char category = 'U';   // typcategory: A array, C composite, E enum, S text, U anything else, ...
  uint32_t element = 0;  // typelem
  uint32_t base = 0;     // typbasetype: of a domain, else 0.
  char delimiter = ',';  // typdelim: between elements of this type in an array.
};

// Selects every type for `Add`, with the columns in TypeInfo's order.
inline constexpr char kTypesQuery[] =
    "SELECT oid, typname, typcategory, typelem, typbasetype, typdelim "
    "FROM pg_catalog.pg_type WHERE typtype <> 'p'";

class TypeTable {
 public:
  TypeTable();  // Knows the built-in types.

  void Add(TypeInfo type);  // Replaces a type of the same number.
  const TypeInfo* Find(uint32_t oid) const;
  // The base type of a domain, also through several domains; any other type itself. Null: a type is
  // unknown.
  const TypeInfo* FindBase(uint32_t oid) const;

 private:
  absl::flat_hash_map<uint32_t, TypeInfo> types_;
};

}  // namespace fastpath::hybrid
