// Writes row changes to Fastpath: many at once, and those of one item in turn. It repeats a write
// until the outcome is certain. Fences make repeated and late writes harmless. Fastpath's answers:
//
//   written, or STALE         the change has ended
//   values missing            reads the row again (reread.h), and writes the missing values
//   TOO_LARGE, INVALID        sets the row aside (asides.h); the change has ended
//   TOO_OLD                   Fastpath has forgotten whether the row was deleted since. The
//                             change has ended as kTooOld
//   anything else             tries again after a pause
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
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/projector/asides.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/lanes.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/projector/retries.h"
#include "client/project.h"

namespace fastpath::hybrid {

struct Change {
  client::Projection row;
  std::vector<std::string> names;  // From BoundMapping::RowNames. Empty: no note can exist.
  PartialRowPtr partial;           // If values are left out.
  // All earlier changes of the row were submitted before this one. So it can be merged with a
  // change that still waits.
  bool in_turn = false;
};
// Merges `older` into `newer`. False: they cannot be merged, and nothing changed.
bool Join(const Change& older, Change& newer);

class Projector {
 public:
  enum class End : uint8_t { kDone, kTooOld };
  using Done = absl::AnyInvocable<void(End)>;

  Projector(client::Client& client, Records& records, Rereader& rereader, Counters& counters);

  // Reads which rows are set aside.
  absl::Status Open() { return asides_.Open(); }
  // Afterwards no write begins, and no Done is called.
  void Close() { retries_.Close(); }

  // Waits for room for more changes. False: there was none in time.
  bool WaitForRoom(std::chrono::milliseconds limit);
  // Writes one change, or up to 100 of different items that have to appear together. Call
  // WaitForRoom first. Done runs on any thread, and must not block.
  void Submit(std::vector<Change> changes, Done done);
  // Sets a row aside of which no item could be made.
  void SetAside(Aside aside, Done done);
  // The row is deleted, and has no item: removes notes of the row.
  void Forget(const std::string& mapping, const std::vector<std::string>& names,
              const Position& position, Done done);

  // The stream has ended: gives up reading its left-out values. The next stream repeats its
  // changes.
  void EndStream() { rereader_.GiveUp(); }

  // The number of ended writes. It grows while Fastpath takes writes.
  uint64_t ended();
  // Waits until everything has ended that was submitted before Mark(). False: not in time.
  uint64_t Mark();
  bool WaitForAll(uint64_t mark, std::chrono::milliseconds limit);

 private:
  struct Work;
  using WorkPtr = std::shared_ptr<Work>;

  Lanes::Unit AddLocked(const WorkPtr& work);
  WorkPtr AddAlone(Done done);  // Without changes.
  // Merges the change into the last one of its item, if that still waits.
  bool JoinLocked(const std::string& lane, Change& change, size_t bytes, Done& done);
  void Run(const WorkPtr& work);
  void RunTogether(const WorkPtr& work);
  void RunOne(const WorkPtr& work, size_t index);
  void OnAnswer(const WorkPtr& work, size_t index, const client::ProjectAnswer& answer);
  void OnFailure(const WorkPtr& work, size_t index, const client::Failure& failure);
  void ReadAgain(const WorkPtr& work, size_t index);
  void Complete(const WorkPtr& work, size_t index, client::Projection row);
  // Sets the row aside. Afterwards the change has ended, and `then` runs.
  void Refuse(const WorkPtr& work, size_t index, const std::string& reason, Timer::Work then);
  void Settle(const WorkPtr& work, size_t index);
  // Lets the next changes of these items run.
  void Release(const WorkPtr& work);
  void EndOne(const WorkPtr& work);

  client::Client& client_;
  Rereader& rereader_;
  Counters& counters_;
  Retries retries_;
  Asides asides_;

  std::mutex mutex_;
  std::condition_variable changed_;
  Lanes lanes_;
  absl::flat_hash_map<Lanes::Unit, WorkPtr> waiting_;  // For earlier changes of their items.
  absl::btree_set<Lanes::Unit> open_;                  // Not ended.
  Lanes::Unit next_ = 1;
  size_t rows_ = 0;
  size_t bytes_ = 0;
  uint64_t ended_ = 0;
};

}  // namespace fastpath::hybrid
