#include "client/hybrid/state/left_columns.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/types.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr uint32_t kTypesOfNoSecret[] = {oid::kBool, oid::kDate, oid::kTimestamp,
                                         oid::kTimestamptz};

std::string LeftFact(const char* kind, const Family& table, const std::string& column) {
  return absl::StrCat(kind, " ", table.table().id, " ", absl::Hex(model::XxHash64(column, 0)));
}

// 0: the table has no such column.
int NumberOfColumn(const Family& table, const std::string& name) {
  for (const Family::Attribute& each : table.columns) {
    if (each.column.name == name) return each.number;
  }
  return 0;
}

}  // namespace

void NoteLeftColumns(const Mapping& mapping, const Family& table, Fingerprint& fingerprint) {
  for (const std::string& name : mapping.leave) {
    if (const int number = NumberOfColumn(table, name); number != 0)
      fingerprint.facts[LeftFact("left", table, name)] = absl::StrCat(number);
  }
  for (const auto& [name, number] : mapping.dropped)
    fingerprint.facts[LeftFact("dropped", table, name)] = absl::StrCat(number);
}

// PostgreSQL keeps a column's number at a rename, and never uses it again after a DROP.
std::map<std::string, int> DroppedColumns(const Names& leave, const Family& table,
                                          const Fingerprint& saved) {
  const auto fact = [&](const std::string& name) {
    const auto found = saved.facts.find(name);
    return found == saved.facts.end() ? 0 : NumberOf<int>(found->second);
  };
  const int last = fact(absl::StrCat("last ", table.table().id));
  const bool appeared = std::ranges::any_of(table.columns, [&](const Family::Attribute& each) {
    return each.number > last && std::ranges::count(kTypesOfNoSecret, each.column.type) == 0;
  });
  std::map<std::string, int> dropped;
  for (const std::string& name : leave) {
    if (NumberOfColumn(table, name) != 0) continue;
    int number = fact(LeftFact("dropped", table, name));
    if (number == 0 && !appeared) number = fact(LeftFact("left", table, name));
    if (number != 0 && std::ranges::count(table.columns, number, &Family::Attribute::number) == 0)
      dropped[name] = number;
  }
  return dropped;
}

absl::StatusOr<Mapping> WithDroppedColumns(Postgres& postgres, client::Client& client,
                                           Mapping mapping) {
  if (mapping.leave.empty()) return mapping;
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT c.oid, attnum, attname, atttypid FROM pg_catalog.pg_attribute "
                   "JOIN pg_catalog.pg_class c ON c.oid = attrelid "
                   "JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace "
                   "WHERE attnum > 0 AND NOT attisdropped AND nspname = ",
                   postgres.Quote(mapping.schema), " AND relname = ", postgres.Quote(mapping.table),
                   " ORDER BY attnum"),
      absl::StrCat("read the columns of ", mapping.schema, ".", mapping.table));
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return mapping;
  Family table;
  table.members.emplace_back().id = NumberOf<uint32_t>(rows->text(0, 0));
  for (int i = 0; i < rows->size(); ++i) {
    table.columns.push_back(
        {NumberOf<int>(rows->text(i, 1)),
         {std::string(rows->text(i, 2)), NumberOf<uint32_t>(rows->text(i, 3))}});
  }
  const auto there = [&](const std::string& name) { return NumberOfColumn(table, name) != 0; };
  if (std::ranges::all_of(mapping.leave, there)) return mapping;
  const auto record = Records(client, mapping.pair).ReadMapping(mapping.name);
  if (absl::IsFailedPrecondition(record.status())) return mapping;  // No pair has run yet.
  if (!record.ok()) return record.status();
  if (*record) mapping.dropped = DroppedColumns(mapping.leave, table, (*record)->fingerprint);
  return mapping;
}

}  // namespace fastpath::hybrid
