// Writes row changes to Fastpath: many at once, and those of one item in turn. It repeats a write
// until the outcome is certain. Fences make repeated and late writes harmless. Fastpath's answers:
//
//   written, or STALE         the change has ended
//   values missing            reads the row again (reread.h), and writes the missing values
//   drafts missing            reads them again, and repeats the change with them
//   TOO_LARGE, INVALID        sets the row aside (asides.h); the change has ended
//   TOO_OLD                   Fastpath has forgotten whether the row was deleted since. The
//                             change has ended as kTooOld
//   anything else             tries again after a pause
//
// The item of a row that is set aside may have old values. So a change of such a row that leaves
// values out first reads them again, and only a whole row removes a note.
//
// Each mapping has its own share of the writes in flight (projector_shares.cc).
//
// Threads: any. Ownership: Close comes first, then the client ends, then this.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/projector/asides.h"
#include "client/hybrid/projector/birth_notes.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/lanes.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/projector/retries.h"
#include "client/hybrid/state/records.h"
#include "client/project.h"

namespace fastpath::hybrid {

struct Change {
  client::Projection row;
  std::vector<std::string> names;  // From BoundMapping::RowNames. Empty: no note can exist.
  PartialRowPtr partial;  // If the stream left values out, also if Join has found them since.
  // All earlier changes of the row were submitted before this one. So it can be merged with a
  // change that still waits.
  bool in_turn = false;
  // Names that the row gave up in changes that Join has merged into this one. Another row may have
  // such a name since its position.
  std::vector<std::pair<std::string, Position>> former = {};
  // The rest is for a mapping with drafts.
  PartialRowPtr key = nullptr;  // Finds the row, unless it is gone.
  bool moved = false;           // A row has left this key, and may have another one now.
  bool looked = false;          // LookFirst has run.
  bool lacks_drafts = false;    // Fastpath has asked for the drafts' columns.
};
// Merges `older` into `newer`. False: they cannot be merged, and nothing changed.
bool Join(const Change& older, Change& newer);

class Projector {
 public:
  enum class End : uint8_t { kDone, kTooOld };
  using Done = absl::AnyInvocable<void(End)>;

  Projector(client::Client& client, Records& records, Rereader& rereader, Counters& counters,
            BirthNotes* births = nullptr);
  ~Projector();

  // Reads which rows are set aside.
  absl::Status Open() { return asides_.Open(); }
  // Afterwards no write begins, and no Done is called.
  void Close() { retries_.Close(); }

  // Waits for room for more changes. False: there was none in time.
  bool WaitForRoom(const std::string& mapping, std::chrono::milliseconds limit);
  // Writes one change, or up to 100 of different items that have to appear together. Call
  // WaitForRoom first, or limit the open changes otherwise. Done runs on any thread, and must not
  // block.
  void Submit(std::vector<Change> changes, Done done);
  // Sets a row aside of which no item could be made.
  void SetAside(Aside aside, Done done);
  // The same for a row of a copy. The stream may have passed a later change of the row before the
  // note was there, so this looks at the row once more. `key`: from KeyOfRow.
  void SetCopiedAside(Aside aside, PartialRowPtr key, Done done);
  // The row is deleted, and has no item: removes notes of the row.
  void Forget(const std::string& mapping, const std::vector<std::string>& names,
              const Position& position, Done done);

  bool HasRowsSetAside(const std::string& mapping) { return asides_.HasAny(mapping); }
  // The mapping's notes that are older than `before`, without reasons.
  std::vector<Aside> NotesBefore(const std::string& mapping, const Position& before) {
    return asides_.Before(mapping, before);
  }

  std::optional<std::vector<uint64_t>> HashesSetAside(const std::vector<std::string>& mappings) {
    return asides_.Hashes(mappings);
  }
  bool MeetsSetAside(const std::vector<std::string>& mappings, const ReadReach& read) {
    return asides_.Meets(mappings, read);
  }
  absl::Status ReadItemsSetAside(const std::string& table, const std::string& mapping,
                                 std::chrono::steady_clock::time_point round,
                                 const std::stop_token& stop) {
    return asides_.ReadItems(table, mapping, round, stop);
  }

  // The mapping's open changes end soon, whether they are written or not. A copy or another stream
  // has to bring them again.
  void Drop(const std::string& mapping);
  void DropAll();
  // Whether Drop was called since BeginCopy or DropAll. Then a copy must not save its progress.
  bool HasDropped(const std::string& mapping);
  void BeginCopy(const std::string& mapping);

  // Rows and deletions from before this position end as kTooOld from now on.
  // Requires that the stream is past it.
  void RefuseSnapshotsBefore(const std::string& mapping, const Position& position);
  bool RefusesSnapshot(const std::string& mapping, const Position& position);
  // Readers wait for the mapping's writes. So for a few seconds, WaitForRoom leaves a copy few open
  // rows that could be ahead of them.
  void KeepQueueShort(const std::string& mapping);

  // The stream has recently brought changes of another mapping.
  bool HasBusyNeighbour(const std::string& mapping);
  // The stream waits for the mapping, which harms its neighbours more than its writes do.
  void Hurry(const std::string& mapping);
  // The mapping's writes get no answers, and its table is not the reason. Empty: any mapping's.
  bool AwaitsFastpath(const std::string& mapping);

  // The number of ended writes. It grows while Fastpath takes writes.
  uint64_t ended();
  // Waits until the mapping's changes have ended that were submitted before Mark(). False: not in
  // time.
  uint64_t Mark();
  bool WaitForAll(const std::string& mapping, uint64_t mark, std::chrono::milliseconds limit);

 private:
  using Clock = std::chrono::steady_clock;
  struct Share;
  struct Work;
  using SharePtr = std::shared_ptr<Share>;
  using WorkPtr = std::shared_ptr<Work>;
  using Works = std::vector<WorkPtr>;

  static std::string LaneOf(const client::Projection& row);
  const SharePtr& ShareLocked(const std::string& mapping);
  bool HasBusyNeighbourLocked(const std::string& mapping) const;
  // The caller has to Run the work that this adds to `begun`.
  void FillWindowLocked(Share& share, Works& begun);
  // These three keep the facts for AwaitsFastpath.
  void BeginWrite(const Work& work, size_t index);
  void EndWrite(const Work& work, size_t index);
  void NoteFailure(const Work& work, size_t index, const client::Failure& failure);
  void AddWeightLocked(const Work& work);
  void RemoveWeightLocked(const Work& work);
  void AddLocked(const WorkPtr& work);
  WorkPtr AddAlone(const std::string& mapping, Done done);  // Without changes.
  // Merges the change into the last one of its item, if that still waits.
  bool JoinLocked(const std::string& lane, Change& change, Done& done);
  // Prepares the changes from `index` on, and then writes all that are left.
  void Run(const WorkPtr& work, size_t index = 0);
  bool NeedsLook(const Change& change) const;
  // Asks Fastpath about the item's former row, and runs the change again.
  void LookFirst(const WorkPtr& work, size_t index);
  void ReadFirst(const WorkPtr& work, size_t index);
  void RunTogether(const WorkPtr& work);
  void RunOne(const WorkPtr& work, size_t index);
  void OnAnswer(const WorkPtr& work, size_t index, const client::ProjectAnswer& answer);
  void OnFailure(const WorkPtr& work, size_t index, const client::Failure& failure);
  void ReadAgain(const WorkPtr& work, size_t index);
  void Complete(const WorkPtr& work, size_t index, client::Projection row, bool whole);
  // Sends the drafts' columns if Fastpath has asked for them, and settles.
  void BringDrafts(const WorkPtr& work, size_t index, bool whole);
  void EndDropped(const WorkPtr& work);
  // These three end a change. Refuse sets the row aside.
  void Refuse(const WorkPtr& work, size_t index, const std::string& reason);
  // `whole`: Fastpath has all values of the row, or its deletion.
  void Settle(const WorkPtr& work, size_t index, bool whole);
  void OnNotRead(const WorkPtr& work, size_t index, const absl::Status& status);
  // Lets the next changes of these items run.
  void Release(const WorkPtr& work);
  void EndOne(const WorkPtr& work);

  client::Client& client_;
  Rereader& rereader_;
  Counters& counters_;
  BirthNotes* const births_;  // May be null.
  Retries retries_;
  Asides asides_;

  std::mutex mutex_;
  std::condition_variable changed_;
  Lanes lanes_;
  absl::flat_hash_map<Lanes::Unit, WorkPtr> waiting_;  // For earlier changes of their items.
  absl::flat_hash_map<std::string, SharePtr> shares_;
  absl::flat_hash_set<std::string> dropped_;
  Lanes::Unit next_ = 1;
  size_t running_ = 0;  // This and `excess_` are sums over all shares.
  size_t excess_ = 0;
  std::string busy_;  // The mapping with the stream's latest change.
  Clock::time_point busy_until_{};
  Clock::time_point other_busy_until_{};
  uint64_t ended_ = 0;
};

}  // namespace fastpath::hybrid
