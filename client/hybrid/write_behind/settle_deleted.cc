#include "client/hybrid/write_behind/settle_deleted.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/hybrid/rows/items.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/draft_rules.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/hybrid/write_behind/row_statements.h"

namespace fastpath::hybrid {
namespace {

using LeftList = std::vector<LeftDrafts*>;

OwedRows OwedRowsOf(const LeftList& items) {
  OwedRows rows;
  for (const LeftDrafts* const item : items) rows.push_back(&item->owed);
  return rows;
}

bool MayBeKept(const LeftDrafts* item) { return item->may_end || item->tainted; }

// A version above the item's may be from a lost history. Only the feed can judge that.
bool IsInPostgres(const LeftDrafts& item, uint64_t version) {
  return version == item.owed.version ||
         (item.owed.version < version && version <= item.item_version);
}

// The seeder gives up an item whose row it may not read. It must not give up these drafts.
absl::Status ToRetry(const absl::Status& status) {
  return status.ok() ? status : absl::UnavailableError(status.message());
}

// A save after the cut may be meant for the key's next row.
absl::Status SpareLaterSaves(client::Client& client, const std::string& source, LeftList items) {
  std::erase_if(items, [](const LeftDrafts* item) { return !item->may_end || item->uncut; });
  std::vector<client::Key> keys;
  for (const LeftDrafts* const item : items) keys.push_back(item->owed.key);
  const absl::StatusOr<std::vector<FenceFacts>> fences = ProbeFences(client, source, keys);
  if (!fences.ok()) return ToRetry(fences.status());
  for (size_t i = 0; i < items.size(); ++i) {
    items[i]->may_end = items[i]->owed.version <= (*fences)[i].cut;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<bool>> FindRowsAgain(Postgres& postgres, const EntityTable& table,
                                                const LeftList& items) {
  RowStatements::List keys;
  for (const LeftDrafts* const item : items) keys.push_back(&item->key);
  return FindRows(postgres, table, keys);
}

// Drafts that cannot end stay owed while their key has no row, and so need no lock.
absl::Status SpareWithoutRows(Postgres& postgres, const EntityTable& table, LeftList items) {
  std::erase_if(items, [](const LeftDrafts* item) { return item->may_end || !item->tainted; });
  if (items.empty()) return absl::OkStatus();
  const absl::StatusOr<std::vector<bool>> back = FindRowsAgain(postgres, table, items);
  for (size_t i = 0; back.ok() && i < items.size(); ++i) items[i]->tainted = (*back)[i];
  return back.status();
}

// Leaves out the items that stay owed anyway, so that their locks delay nothing.
absl::Status KeepSettleable(Postgres& postgres, LeftList& items) {
  const absl::StatusOr<std::vector<uint64_t>> versions = ReadVersions(postgres, OwedRowsOf(items));
  if (!versions.ok()) return ToRetry(versions.status());
  const LeftList all = std::exchange(items, {});
  for (size_t i = 0; i < all.size(); ++i) {
    if (MayBeKept(all[i]) || IsInPostgres(*all[i], (*versions)[i])) items.push_back(all[i]);
  }
  return absl::OkStatus();
}

// Requires the locks of the versions. Leaves the items whose drafts it has ended or held.
absl::Status EndOrHold(Postgres& postgres, const EntityTable& table, LeftList& items) {
  if (items.empty()) return absl::OkStatus();
  const absl::StatusOr<std::vector<bool>> back = FindRowsAgain(postgres, table, items);
  if (!back.ok()) return back.status();
  const LeftList all = std::exchange(items, {});
  OwedRows ended, held;
  std::set<std::pair<std::string, uint64_t>> kept;  // A key may be deleted twice in one batch.
  for (size_t i = 0; i < all.size(); ++i) {
    const DraftFate fate = FateOfDrafts(all[i]->tainted, all[i]->may_end, (*back)[i]);
    if (fate == DraftFate::kStays) continue;
    items.push_back(all[i]);
    all[i]->kept = true;
    all[i]->held = fate == DraftFate::kHeld;
    const client::OwedRow& row = all[i]->owed;
    if (!kept.emplace(KeyBytes(row.key), row.version).second) continue;
    if (fate == DraftFate::kHeld && !row.deleted) held.push_back(&row);
    if (fate == DraftFate::kEnds && !row.values.empty()) ended.push_back(&row);
  }
  if (items.empty()) return absl::OkStatus();
  absl::Status status = RaiseVersions(postgres, OwedRowsOf(items));
  if (status.ok() && !ended.empty()) status = KeepEnded(postgres, table.mapping(), ended);
  if (status.ok() && !held.empty()) status = KeepHeld(postgres, table.mapping(), held);
  return ToRetry(status);
}

void LogSettled(const std::string& mapping, const LeftList& items) {
  const auto held = std::ranges::count_if(
      items, [](const LeftDrafts* item) { return item->held && !item->owed.deleted; });
  if (held > 0) spdlog::warn("drafts_held mapping={} items={}", mapping, held);
  if (held < std::ssize(items))
    spdlog::info("drafts_ended mapping={} items={}", mapping, std::ssize(items) - held);
}

// Leaves the items that may get a receipt. The commit also takes earlier claims to the disk.
absl::Status CommitSettled(Postgres& postgres, const EntityTable& table, LeftList& items) {
  absl::Status status;
  if (std::ranges::any_of(items, MayBeKept)) status = kEndedTable.Ensure(postgres);
  if (status.ok()) status = postgres.Query("BEGIN", "settle drafts").status();
  if (!status.ok()) return ToRetry(status);
  const auto versions = LockVersions(postgres, OwedRowsOf(items), IfLocked::kSkip);
  if (!versions.ok()) return ToRetry(versions.status());
  const LeftList all = std::exchange(items, {});
  LeftList ended;
  for (size_t i = 0; i < all.size(); ++i) {
    if (!(*versions)[i]) {
      all[i]->fate = LeftDrafts::Fate::kLocked;
    } else if (IsInPostgres(*all[i], *(*versions)[i])) {
      items.push_back(all[i]);
    } else if (MayBeKept(all[i])) {
      ended.push_back(all[i]);
    }
  }
  status = EndOrHold(postgres, table, ended);
  if (status.ok()) status = postgres.Query("COMMIT", "settle drafts").status();
  if (!status.ok() || ended.empty()) return status;
  LogSettled(table.mapping().name, ended);
  items.insert(items.end(), ended.begin(), ended.end());
  return status;
}

}  // namespace

absl::Status SettleDeleted(client::Client& client, Postgres& postgres, const EntityTable& table,
                           std::vector<LeftDrafts*> items, std::chrono::milliseconds limit) {
  absl::Status status = SpareLaterSaves(client, table.mapping().name, items);
  if (status.ok()) status = SpareWithoutRows(postgres, table, items);
  if (status.ok() && !items.empty()) status = KeepSettleable(postgres, items);
  if (status.ok() && !items.empty()) status = CommitSettled(postgres, table, items);
  if (!status.ok()) return status;
  std::vector<client::Receipt> receipts;
  for (const LeftDrafts* const item : items) {
    receipts.push_back({item->owed.key, item->owed.version, ""});
  }
  const client::Result<client::Nothing> sent = SendReceipts(client, std::move(receipts), limit);
  if (!sent.ok()) return ToRetry(ToStatus(sent.failure(), "settle owed rows"));
  for (LeftDrafts* const item : items) item->fate = LeftDrafts::Fate::kSettled;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
