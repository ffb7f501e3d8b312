#include "node/recover/regions.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/recover/tables.h"
#include "node/regions/copy_ledger.h"
#include "partition/changes/tally.h"
#include "partition/model/global_table.h"
#include "partition/regions/links_row.h"

namespace fastpath::node::recover {
namespace {

// The table keeps its revision, so work under way in its groups goes on.
void MakeRegional(api::Table& table) {
  if (table.restoring().starts_with(model::kJoinPrefix)) table.set_restoring(model::kAbandonedJoin);
  table.clear_regions();
  if (table.recovery_days() == 0 && !table.sql_copy()) table.clear_journal();
}

std::string NoteOnLeaving(const api::Table& table) {
  const api::Region* own = model::FindRegion(table.regions(), table.regions().own());
  return absl::StrCat(
      "table ", table.name(),
      table.restoring().empty() ? " is no longer global"
                                : " had not finished joining, and stays hidden; delete it, which "
                                  "loses only the unfinished copy",
      ". In another region, run `fastpath region remove ", table.name(), " ",
      own == nullptr ? "REGION" : own->name(),
      " --force`. The writes that this region had not sent then never arrive there");
}

absl::Status LeaveInGroup(storage::SpaceId space, Remnant& remnant, storage::WriteBatch& batch) {
  partition::Catalog& catalog = remnant.state.catalog;
  const api::Table* known = catalog.FindSpace(space);
  if (known == nullptr || !known->has_regions()) return absl::OkStatus();
  api::Table table = *known;
  MakeRegional(table);
  if (!table.has_journal()) {
    batch.Delete(partition::TallyKey(catalog.group(), known->journal().space()));
  }
  if (absl::Status put = RewriteTable(remnant, table, batch); !put.ok()) return put;
  catalog.Take({.put = std::move(table), .dropped = {}});
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<std::string>> LeaveRegions(api::Map& map, Remnants& remnants,
                                                      storage::WriteBatch& batch) {
  for (auto& [group, remnant] : remnants) {
    if (group == raft::kMetaGroup) continue;
    for (const api::Table& table : remnant.state.catalog.tables()) {  // Dropped ones too.
      if (table.has_regions()) batch.Delete(partition::regions::LinksKey(group, table.space()));
    }
    // A group may lack the change by which the table stopped being global.
    for (const api::Table& table : map.tables()) {
      if (absl::Status left = LeaveInGroup(table.space(), remnant, batch); !left.ok()) return left;
    }
  }
  std::vector<std::string> notes;
  for (api::Table& table : *map.mutable_tables()) {
    if (!table.has_regions()) continue;
    notes.push_back(NoteOnLeaving(table));
    MakeRegional(table);
  }
  return notes;
}

void RememberLostTables(const partition::Meta& old, storage::WriteBatch& batch) {
  api::MemosRequest request;
  request.add_prefixes(kLedgerMemos);
  const api::MemosResult before = old.memos().Read(request);
  CopyLedger ledger;
  for (const api::Memo& memo : before.memos()) {
    LedgerEntry entry;
    if (entry.ParseFromString(memo.value())) ledger[entry.table()] = entry;
  }
  UpdateLedger("", old.map(), {}, ledger);
  partition::Memos memos;
  for (auto& [name, entry] : ledger) {
    if (entry.has_regions() && entry.complete()) entry.set_lost(true);
    api::Memo memo;
    memo.set_name(kLedgerMemos + name);
    memo.set_value(entry.SerializeAsString());
    command::Outcome outcome;
    memos.Set(std::move(memo), /*index=*/1, batch, outcome);
  }
}

}  // namespace fastpath::node::recover
