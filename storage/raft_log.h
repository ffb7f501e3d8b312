// The shared segment log: one append-only, group-committed log per store for
// the entries and hard states of all its groups. Reasons: storage/DESIGN.md.
//
// Writes that arrive while a sync is under way form the next batch; a batch is
// one write and one fdatasync into a preallocated, recycled segment, and its
// completions are run together. The bodies of entries are found again by
// (segment, offset) kept in memory per group; payloads are not kept.
//
// Any failed write or sync is final: every pending and later Write gets Aborted
// with its reason, and pending writes may or may not be found at the next Open.
// The exceptions are the queue limit and a full disk: see Options and full().
//
// Threads: the executor it was opened with. Disk and executor outlive it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "raft/ports.h"
#include "storage/disk.h"

namespace fastpath::storage {

// No group has an id from here on. The owner may keep notes under the next 2^28 ids: it writes each
// as a hard state, and removes it like a group.
inline constexpr raft::GroupId kNoteGroups = 0xe0000000;
// Open writes this note when it cuts a torn tail, and the owner removes it. Never-change: its term
// is the generation of the batch that was cut, and its commit is the offset.
inline constexpr raft::GroupId kTornTailNote = kNoteGroups + 32;

class RaftLog : public raft::LogStore {
 public:
  using Progress = std::function<void(uint64_t read_bytes, uint64_t total_bytes)>;

  struct Options {
    uint64_t segment_bytes = 64u << 20;  // Tests use small ones.
    // One group commit; at least one write whatever its size.
    uint64_t batch_limit_bytes = 16u << 20;
    // Limit for writes accepted and not yet durable. A write beyond it fails with
    // ResourceExhausted and is certainly not in the log. Later writes of the same
    // group fail too, since they would follow a hole; other groups go on. Owners
    // should keep below it by queued_bytes().
    uint64_t queue_limit_bytes = 256u << 20;
    // When the log holds more segments than this, or the disk is full, and less
    // than half of it is live, the live records of the oldest segment are copied
    // to the end. A segment without live entries is freed at once.
    size_t rewrite_above_segments = 8;
    size_t spare_segments = 2;  // Recycled ones kept for reuse.
    // A batch that follows one of at least `busy_writes` begins no sooner than
    // this after it began: where much is written, waiting makes batches larger
    // and syncs fewer (PostgreSQL's commit_delay and commit_siblings). 0: never.
    Micros pace_us = 1000;
    size_t busy_writes = 8;
    // For the pace, the retries when the disk is full, and the recorded end (log_end.h). Null: no
    // pace, retried at every Write, and only new segments are recorded.
    Clock* clock = nullptr;
    // If set, Open calls it before it reads the files, and after each piece of them.
    Progress progress = nullptr;
  };

  // A group's log when it was opened: its last hard state and its live entries.
  struct Recovered {
    raft::HardState hard_state;
    raft::LogWrite::Position start;       // The log begins after it.
    std::vector<raft::StoredRun> stored;  // Up to the applied index: left on disk, see Read.
    std::vector<raft::Entry> entries;     // After that.
    bool end_in_doubt = false;            // The log has kTornTailNote.
    raft::Index last() const {
      if (!entries.empty()) return entries.back().index;
      return stored.empty() ? start.index : stored.back().last;
    }
  };
  // Each group's applied index in the engine. Entries up to there stay on disk: the log may keep
  // more of them, for a member that is away, than fits in memory.
  using Applied = std::map<raft::GroupId, raft::Index>;

  // Reads every segment once. A torn tail is cut. Corruption is DataLoss naming the
  // segment and offset, and nothing is changed on disk (storage/DESIGN.md "Torn
  // tail or corruption").
  static void Open(Disk* disk, Executor* executor, Options options, Applied applied,
                   absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<RaftLog>>)> done);
  ~RaftLog() override;

  // Hands over what Open found; empty afterwards.
  virtual std::map<raft::GroupId, Recovered> TakeRecovered() = 0;
  // The same for the notes. Call it first, or TakeRecovered has them too.
  using Notes = std::map<raft::GroupId, raft::HardState>;
  virtual Notes TakeNotes() = 0;

  // Positions only grow during the life of a log, and fit into 56 bits. This one is the end of the
  // last durable write of a group since Open, or 0. Notes do not move it.
  virtual uint64_t position() const = 0;
  // The end of the log that Open found. It is at least every earlier position(), unless the files
  // have lost durable writes.
  virtual uint64_t found_position() const = 0;

  // For a log that is hardly written: frees the segments that are mostly dead, however few they
  // are, and then removes the spare files. The next segment stays ready. Works in the background,
  // and costs nothing if there is nothing to free.
  virtual void Shrink() = 0;
  // Copies the live entries to new files, and removes all files that exist at the call. Afterwards
  // the disk has no entry that was truncated or replaced before the call. One call at a time.
  // ResourceExhausted: the disk has no space for it, and nothing has changed.
  virtual void Scrub(Done done) = 0;

  virtual uint64_t used_bytes() const = 0;  // Of the segments in use.
  virtual uint64_t live_bytes() const = 0;  // Of all groups' entries that are not cut.
  // Made durable since the open, in all. The log can be truncated only up to what
  // the engine has persisted: flush the engine if much was written since then.
  virtual uint64_t written_bytes() const = 0;
  // There is no space for a next segment, or it would leave too little for the
  // engine. Writes go on until the current segment is full. Then they are held, not
  // failed, until there is space. Refuse new proposals while this is true, so that
  // the rest serves elections.
  virtual bool full() const = 0;
  virtual uint64_t syncs() const = 0;         // Group commits so far.
  virtual uint64_t queued_bytes() const = 0;  // Accepted, not yet durable.
  // These two need Options::clock: the time of all finished syncs, and the age of the one under
  // way.
  virtual Micros synced_us() const = 0;
  virtual Micros syncing_us() const = 0;
  // The room for writes while full(). The rest of the segment is for votes, terms and the
  // first entry of a new leader, since a held write blocks all later ones.
  virtual uint64_t room_bytes() const = 0;
};

}  // namespace fastpath::storage
