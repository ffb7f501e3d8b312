#include "client/hybrid/write_behind/lost_versions.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <optional>
#include <utility>

#include "client/hybrid/rows/launch.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/commit_rows.h"

namespace fastpath::hybrid {
namespace {

// Below the time after which PostgreSQL ends an idle transaction of ours, and with it its locks.
constexpr std::chrono::milliseconds kSuspectCallLimit{3000};

using RowPlaces = std::vector<size_t>;  // Indexes into the rows of the call.

OwedRows RowsAt(const OwedRows& rows, const RowPlaces& places) {
  OwedRows chosen;
  for (const size_t place : places) chosen.push_back(rows[place]);
  return chosen;
}

// PostgreSQL's version is from the future. Or the lost history may have given it, and the row was
// written after that one had parted.
bool MayBeLost(uint64_t version, const client::OwedRow& row, const RowTimes& times) {
  return version > times.read_at ||
         (times.lost.parted < row.version && row.version < version && version <= times.lost.last);
}

struct VersionSuspect {
  size_t place;
  uint64_t version;
  Pending<std::optional<client::OwedRow>> owed;
  Pending<client::GetAnswer> item;
};

// A version may also be just newer than the read. But then it came from the item or its owed row.
// So the item has at least that version now, or the owed row has changed.
absl::StatusOr<RowPlaces> KeepLost(const OwedRows& rows, std::vector<VersionSuspect> suspects) {
  RowPlaces lost;
  for (VersionSuspect& suspect : suspects) {
    const auto owed = suspect.owed.get();
    if (!owed.ok()) return ToStatus(owed.failure(), "read an owed row");
    const auto item = suspect.item.get();
    if (!item.ok()) return ToStatus(item.failure(), "read the version of an item");
    const bool unchanged = *owed && (*owed)->version == rows[suspect.place]->version;
    // Only a restore gives an item a lower version than its owed row. That row is old too.
    const bool restored = item->item && item->version < rows[suspect.place]->version;
    if (unchanged && !restored && item->version < suspect.version) lost.push_back(suspect.place);
  }
  return lost;
}

// Returns the rows whose versions it has lowered. A row whose version is locked is tried again.
absl::StatusOr<RowPlaces> LowerLost(client::Client& client, Postgres& postgres,
                                    const OwedRows& rows, const std::vector<RowTimes>& times,
                                    const RowPlaces& stale, std::vector<RowOutcome>& outcomes) {
  absl::Status status = postgres.Query("BEGIN", "begin a transaction").status();
  if (!status.ok()) return status;
  const auto versions = LockVersions(postgres, RowsAt(rows, stale), IfLocked::kSkip);
  if (!versions.ok()) return versions.status();
  std::vector<VersionSuspect> suspects;
  for (size_t i = 0; i < stale.size(); ++i) {
    const client::Key& key = rows[stale[i]]->key;
    if (!(*versions)[i]) {
      outcomes[stale[i]].kind = RowOutcome::Kind::kLocked;
    } else if (MayBeLost(*(*versions)[i], *rows[stale[i]], times[stale[i]])) {
      suspects.push_back(
          {stale[i], *(*versions)[i], Launch(client.GetOwed(key, kSuspectCallLimit)),
           Launch(client.Get(key, client::GetOptions().Deadline(kSuspectCallLimit)))});
    }
  }
  absl::StatusOr<RowPlaces> lost = KeepLost(rows, std::move(suspects));
  if (!lost.ok()) return lost;
  if (!lost->empty()) status = LowerVersions(postgres, RowsAt(rows, *lost));
  if (status.ok()) status = postgres.Query("COMMIT", "lower the versions of drafts").status();
  if (!status.ok()) return status;
  return lost;
}

}  // namespace

absl::StatusOr<std::vector<RowOutcome>> CommitOverLostVersions(client::Client& client,
                                                               Postgres& postgres,
                                                               const EntityTable& table,
                                                               const OwedRows& rows,
                                                               const std::vector<RowTimes>& times) {
  absl::StatusOr<std::vector<RowOutcome>> outcomes =
      CommitRows(postgres, table, Led::kRows, rows, /*guarded=*/true);
  RowPlaces stale;
  for (size_t i = 0; outcomes.ok() && i < rows.size(); ++i) {
    // A row from the future is of the earlier history too, so its version can be compared.
    if ((*outcomes)[i].kind == RowOutcome::Kind::kStale && rows[i]->version <= times[i].read_at) {
      stale.push_back(i);
    }
  }
  if (stale.empty()) return outcomes;
  const auto lost = LowerLost(client, postgres, rows, times, stale, *outcomes);
  if (!lost.ok()) return lost.status();
  if (lost->empty()) return outcomes;
  spdlog::warn("lost_versions_replaced table={} rows={}", rows.front()->key.table, lost->size());
  auto again = CommitRows(postgres, table, Led::kRows, RowsAt(rows, *lost), /*guarded=*/true);
  if (!again.ok()) return again;
  for (size_t i = 0; i < lost->size(); ++i) (*outcomes)[(*lost)[i]] = std::move((*again)[i]);
  return outcomes;
}

}  // namespace fastpath::hybrid
