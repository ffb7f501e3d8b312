#include "client/hybrid/write_behind/settle_deleted.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/state/records.h"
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
  std::erase_if(items, [](const LeftDrafts* item) { return !item->may_end; });
  std::vector<client::Key> keys;
  for (const LeftDrafts* const item : items) keys.push_back(item->owed.key);
  const absl::StatusOr<std::vector<FenceFacts>> fences = ProbeFences(client, source, keys);
  if (!fences.ok()) return ToRetry(fences.status());
  for (size_t i = 0; i < items.size(); ++i) {
    items[i]->may_end = items[i]->owed.version <= (*fences)[i].cut;
  }
  return absl::OkStatus();
}

// Leaves out the items that stay owed anyway, so that their locks delay nothing.
absl::Status KeepSettleable(Postgres& postgres, LeftList& items) {
  const absl::StatusOr<std::vector<uint64_t>> versions = ReadVersions(postgres, OwedRowsOf(items));
  if (!versions.ok()) return ToRetry(versions.status());
  const LeftList all = std::exchange(items, {});
  for (size_t i = 0; i < all.size(); ++i) {
    if (all[i]->may_end || IsInPostgres(*all[i], (*versions)[i])) items.push_back(all[i]);
  }
  return absl::OkStatus();
}

// Requires the locks of the versions. A row that is back gets the drafts: they may be its own.
absl::Status EndWithoutRows(Postgres& postgres, const EntityTable& table, LeftList& items) {
  if (items.empty()) return absl::OkStatus();
  RowStatements::List keys;
  for (const LeftDrafts* const item : items) keys.push_back(&item->key);
  const absl::StatusOr<Rows> back = postgres.Query(
      RowStatements(postgres, table, Led::kDrafts).Select(keys), "look for deleted rows");
  if (!back.ok()) return back.status();
  for (int i = 0; i < back->size(); ++i) items[NumberOf<size_t>(back->text(i, 0))] = nullptr;
  std::erase(items, nullptr);
  if (items.empty()) return absl::OkStatus();
  OwedRows rows = OwedRowsOf(items);
  absl::Status status = RaiseVersions(postgres, rows);
  std::erase_if(rows, [](const client::OwedRow* row) { return row->values.empty(); });
  if (status.ok() && !rows.empty()) status = KeepEnded(postgres, table.mapping(), rows);
  return ToRetry(status);
}

// Leaves the items that may get a receipt. The commit also takes earlier claims to the disk.
absl::Status CommitSettled(Postgres& postgres, const EntityTable& table, LeftList& items) {
  absl::Status status;
  if (std::ranges::any_of(items, &LeftDrafts::may_end)) status = kEndedTable.Ensure(postgres);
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
    } else if (all[i]->may_end) {
      ended.push_back(all[i]);
    }
  }
  status = EndWithoutRows(postgres, table, ended);
  if (status.ok()) status = postgres.Query("COMMIT", "settle drafts").status();
  if (!status.ok() || ended.empty()) return status;
  spdlog::info("drafts_ended mapping={} items={}", table.mapping().name, ended.size());
  items.insert(items.end(), ended.begin(), ended.end());
  return status;
}

}  // namespace

absl::Status SettleDeleted(client::Client& client, Postgres& postgres, const EntityTable& table,
                           std::vector<LeftDrafts*> items, std::chrono::milliseconds limit) {
  absl::Status status = SpareLaterSaves(client, table.mapping().name, items);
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
