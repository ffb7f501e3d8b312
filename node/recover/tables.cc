#include "node/recover/tables.h"

#include <algorithm>
#include <map>
#include <set>

#include "partition/commands/table_fields.h"

namespace fastpath::node::recover {
namespace {

using Tables = std::map<storage::SpaceId, api::Table>;

// A dropped table keeps a row in its group, but is not among the catalog's tables.
absl::Status AddDropped(const Remnant& remnant, std::set<storage::SpaceId>& dropped) {
  const partition::Catalog& catalog = remnant.state.catalog;
  const std::string prefix = storage::GroupKey(catalog.group(), storage::GroupRow::kTable);
  storage::KeyRange range{prefix, prefix + std::string(sizeof(storage::SpaceId), '\xff')};
  while (true) {
    const auto rows = TakeRows(*remnant.engine, range);
    if (!rows.ok() || rows->empty()) return rows.status();
    for (const auto& [key, value] : *rows) {
      const auto space = static_cast<storage::SpaceId>(storage::GetBig(key.substr(prefix.size())));
      if (catalog.FindSpace(space) == nullptr) dropped.insert(space);
    }
  }
}

void LearnNewer(const partition::Catalog& catalog, storage::SpaceId next_space, Tables& tables) {
  for (const api::Table& table : catalog.tables()) {
    const auto known = tables.find(table.space());
    const bool newer = known == tables.end() ? table.space() >= next_space
                                             : table.revision() > known->second.revision();
    if (!newer) continue;
    api::Table& in_meta = tables[table.space()];
    in_meta = partition::MetasTable(table, in_meta);
    in_meta.set_state(api::UPDATING);
  }
}

void DropOthers(const Remnant& remnant, const Tables& kept, storage::WriteBatch& batch) {
  for (api::Table table : remnant.state.catalog.tables()) {
    if (kept.contains(table.space())) continue;
    table.set_state(api::DELETING);
    command::Outcome outcome;
    remnant.state.catalog.SetTable(table, remnant.state.applied.stamp, batch, outcome);
  }
}

bool AllGroupsHave(const api::Table& table, const api::Map& map, const Remnants& remnants) {
  return std::ranges::all_of(map.groups(), [&](const api::GroupDescriptor& group) {
    if (group.group() == raft::kMetaGroup) return true;
    const auto remnant = remnants.find(group.group());
    if (remnant == remnants.end()) return false;
    const api::Table* known = remnant->second.state.catalog.FindSpace(table.space());
    return known != nullptr && known->revision() == table.revision();
  });
}

}  // namespace

absl::StatusOr<storage::SpaceId> ReconcileTables(const Remnants& remnants, api::Map& map,
                                                 storage::WriteBatch& batch) {
  Tables tables;
  std::set<storage::SpaceId> dropped;
  for (const api::Table& table : map.tables()) {
    tables[table.space()] = table;
    if (table.state() == api::DELETING) dropped.insert(table.space());
  }
  for (const auto& [group, remnant] : remnants) {
    LearnNewer(remnant.state.catalog, remnants.at(raft::kMetaGroup).state.meta.next_space(),
               tables);
    if (absl::Status read = AddDropped(remnant, dropped); !read.ok()) return read;
  }
  for (const storage::SpaceId space : dropped) tables.erase(space);
  for (const auto& [group, remnant] : remnants) DropOthers(remnant, tables, batch);
  map.clear_tables();
  for (auto& [space, table] : tables) {
    if (table.state() == api::ACTIVE && !AllGroupsHave(table, map, remnants)) {
      table.set_state(api::UPDATING);
    }
    *map.add_tables() = table;
  }
  return std::max(dropped.empty() ? 0 : *dropped.rbegin(),
                  tables.empty() ? 0 : tables.rbegin()->first);
}

absl::Status RewriteTable(const Remnant& remnant, const api::Table& table,
                          storage::WriteBatch& batch) {
  std::string space;
  storage::PutBig32(space, table.space());
  const std::string key =
      storage::GroupKey(remnant.state.catalog.group(), storage::GroupRow::kTable, space);
  storage::KeyRange range{key, key + '\0'};
  const auto rows = TakeRows(*remnant.engine, range);
  if (!rows.ok()) return rows.status();
  if (rows->empty()) return absl::DataLossError("a group lacks the row of table " + table.name());
  const std::string format = rows->front().second.substr(0, 1);
  batch.Put(key, format + table.SerializeAsString());
  return absl::OkStatus();
}

partition::Catalog ShiftLostGroup(const api::GroupDescriptor& group,
                                  const partition::GroupState& meta, storage::WriteBatch& batch) {
  partition::Catalog catalog(group, meta.catalog.version());
  const api::TimeShift& shift = meta.catalog.shifts().last();
  command::Outcome outcome;
  catalog.Shift(shift, shift.at(), batch, outcome);
  return catalog;
}

}  // namespace fastpath::node::recover
