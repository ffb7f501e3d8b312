// Decides whether a row and its item really differ, or whether a change is on its way.
//
// First it reads both again a few times. If they still differ, it goes on like this:
//
//   1. read the item's version
//   2. take a snapshot of PostgreSQL
//   3. wait until the pair has served the snapshot's position
//   4. read the item again
//
// If the version is the same, the item has exactly the commits before the snapshot. So it has to
// equal the snapshot's row. This is also true for a commit that the stream has brought and queries
// do not show yet, because making the snapshot waits for it.
//
// If there is no item, it has no version to compare. The row may have been deleted in between. So
// the item counts as missing only if the next snapshot still has the same row.
//
// Nothing is reported or repaired unless the tables are still as they were bound (view.h).
//
// Threads: one. Ownership: all that it is given outlives it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/rows.h"
#include "client/hybrid/verify/view.h"

namespace fastpath::hybrid {

struct Finding {
  client::Key item;
  std::vector<Difference> differences;
  bool repaired = false;
  std::string problem;   // Why it could not be repaired.
  std::string row = {};  // The name of a row that cannot have a key. Then `item` means nothing.
  bool unknown = false;  // The item has no row, and stays since the mapping never wrote it.
};

struct VerifyJudgeOptions {
  PostgresOptions postgres;  // Its `stop_token` also ends the pauses.
  bool repair = false;
  TableView view;        // Read before the mapping was bound.
  bool row_ids = false;  // An item must have its row's id. That is so only while PostgreSQL leads.
  bool removes_unknown = false;  // It also removes items that the mapping never wrote.
};

class VerifyJudge {
 public:
  using Tell = absl::AnyInvocable<void(const Finding&)>;

  // `copy`: the mapping's record. If it has no `run`, the first CheckCopy fills it.
  VerifyJudge(VerifyJudgeOptions options, client::Client& client, Records& records,
              const BindingPtr& binding, const RowReader& reader, MappingRecord& copy, Tell tell);

  // Checks that all rows of the mapping are copied, and that no new copy has begun since `copy`.
  // FailedPrecondition: it is not so.
  absl::Status CheckCopy();
  // Finds for each key that row and item are equal, or reports it, or counts it as undecided.
  absl::Status Settle(Postgres& postgres, std::vector<RowKey> keys);
  // The same while Fastpath leads. A difference is real if nothing was owed before the row was
  // read, and the item had the same version before and after that.
  absl::Status SettleBehind(Postgres& postgres, std::vector<RowKey> keys);
  // Reports those of the rows that have no note, although the pair has served their last change.
  absl::Status SettleUnfit(Postgres& postgres, std::vector<UnfitRow> rows);

  // A snapshot was ended because another session waited for it.
  bool gave_way() const { return gave_way_; }
  // Rows that changed at every look.
  uint64_t undecided() const { return undecided_; }
  std::chrono::milliseconds paused() const { return paused_; }

 private:
  struct Suspect {
    RowKey key;
    uint64_t stamp = 0;  // The item's version before the snapshot. 0: there was no item.
    std::string row;     // If there was no item: the version of the row in the last snapshot.
  };
  struct Snapshot {
    Postgres& postgres;
    Position position;
  };
  using Suspects = std::vector<Suspect>;

  absl::Status LookAgain(Postgres& postgres, std::vector<RowKey>& keys);
  absl::Status JudgeOnce(Postgres& postgres, Suspects& suspects);
  absl::Status NoteStamps(Suspects& suspects);
  // Takes a snapshot, waits until the pair has served it, and calls `use`.
  absl::Status WithSnapshot(absl::FunctionRef<absl::Status(Snapshot&)> use);
  absl::Status RemoveNoted(std::vector<UnfitRow>& rows);
  absl::Status WaitUntilServed(Lsn position);
  // Returns the suspects that cannot be judged yet. `few`: at most a hundred.
  absl::StatusOr<Suspects> JudgeIn(Postgres& postgres, Snapshot& snapshot, Suspects few);
  // False: Fastpath has something newer than the snapshot.
  absl::StatusOr<bool> Repair(Postgres& postgres, const FoundRow& row,
                              const client::BatchItem& item, const Position& position,
                              Finding& finding);
  // The same for an item without a row.
  absl::StatusOr<bool> Remove(const Position& position, Finding& finding);
  // Sets `lacks_drafts` if Fastpath asks for the drafts' present columns.
  absl::StatusOr<bool> Send(const client::Projection& right, Finding& finding, bool& lacks_drafts);
  std::vector<Difference> Differences(const FoundRow* row, const client::BatchItem& item) const;
  // Returns those that still differ; with `last`, it tells them.
  absl::StatusOr<Suspects> LookBehind(Postgres& postgres, Suspects few, bool last);
  // FailedPrecondition: the daemon follows another table of Fastpath than the file names.
  absl::Status CheckTarget() const;
  absl::Status CheckTables(Postgres& postgres) const;
  absl::Status Pause(std::chrono::milliseconds pause) const;

  const VerifyJudgeOptions options_;
  client::Client& client_;
  Records& records_;
  const BindingPtr binding_;
  const RowReader& reader_;
  Tell tell_;
  MappingRecord& copy_;
  ItemOrigin origin_{client_, binding_->name()};
  // Attributes that the daemon has not taken yet. Programs may have written them.
  std::vector<std::string> untaken_;
  bool gave_way_ = false;
  uint64_t undecided_ = 0;
  mutable std::chrono::milliseconds paused_{};
};

}  // namespace fastpath::hybrid
