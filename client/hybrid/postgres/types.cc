#include "client/hybrid/postgres/types.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

constexpr int kDomainsLimit = 64;  // Domains over domains. It also ends a circle.

// Fixed for ever by PostgreSQL: src/include/catalog/pg_type.dat.
struct BuiltIn {
  uint32_t oid;
  uint32_t array;
  const char* name;
  char category;
};
constexpr BuiltIn kBuiltIn[] = {
    {16, 1000, "bool", 'B'},          {17, 1001, "bytea", 'U'},
    {18, 1002, "char", 'Z'},          {19, 1003, "name", 'S'},
    {20, 1016, "int8", 'N'},          {21, 1005, "int2", 'N'},
    {23, 1007, "int4", 'N'},          {25, 1009, "text", 'S'},
    {26, 1028, "oid", 'N'},           {114, 199, "json", 'U'},
    {142, 143, "xml", 'U'},           {600, 1017, "point", 'G'},
    {601, 1018, "lseg", 'G'},         {602, 1019, "path", 'G'},
    {603, 1020, "box", 'G'},          {604, 1027, "polygon", 'G'},
    {628, 629, "line", 'G'},          {650, 651, "cidr", 'I'},
    {700, 1021, "float4", 'N'},       {701, 1022, "float8", 'N'},
    {718, 719, "circle", 'G'},        {774, 775, "macaddr8", 'U'},
    {790, 791, "money", 'N'},         {829, 1040, "macaddr", 'U'},
    {869, 1041, "inet", 'I'},         {1042, 1014, "bpchar", 'S'},
    {1043, 1015, "varchar", 'S'},     {1082, 1182, "date", 'D'},
    {1083, 1183, "time", 'D'},        {1114, 1115, "timestamp", 'D'},
    {1184, 1185, "timestamptz", 'D'}, {1186, 1187, "interval", 'T'},
    {1266, 1270, "timetz", 'D'},      {1560, 1561, "bit", 'V'},
    {1562, 1563, "varbit", 'V'},      {1700, 1231, "numeric", 'N'},
    {2950, 2951, "uuid", 'U'},        {3220, 3221, "pg_lsn", 'U'},
    {3614, 3643, "tsvector", 'U'},    {3615, 3645, "tsquery", 'U'},
    {3802, 3807, "jsonb", 'U'},       {3904, 3905, "int4range", 'R'},
    {3906, 3907, "numrange", 'R'},    {3908, 3909, "tsrange", 'R'},
    {3910, 3911, "tstzrange", 'R'},   {3912, 3913, "daterange", 'R'},
    {3926, 3927, "int8range", 'R'},   {4072, 4073, "jsonpath", 'U'},
};

}  // namespace

TypeTable::TypeTable() {
  for (const BuiltIn& type : kBuiltIn) {
    const char delimiter = type.oid == oid::kBox ? ';' : ',';
    Add({type.oid, type.name, type.category, 0, 0, delimiter});
    Add({type.array, absl::StrCat("_", type.name), 'A', type.oid, 0, delimiter});
  }
}

void TypeTable::Add(TypeInfo type) {
  const uint32_t oid = type.oid;
  types_.insert_or_assign(oid, std::move(type));
}

const TypeInfo* TypeTable::Find(uint32_t oid) const {
  const auto found = types_.find(oid);
  return found == types_.end() ? nullptr : &found->second;
}

const TypeInfo* TypeTable::FindBase(uint32_t oid) const {
  const TypeInfo* type = Find(oid);
  for (int i = 0; type != nullptr && type->base != 0; ++i) {
    type = i < kDomainsLimit ? Find(type->base) : nullptr;
  }
  return type;
}

}  // namespace fastpath::hybrid
