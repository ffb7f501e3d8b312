// Reads all shards of a journal, and collects their changes for the archive's next file. It reads a
// shard to its end before its successors, so each item's changes are in order.
//
// Threads: the job's. Ownership: the cluster and the state outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/backup/archive/archive.pb.h"
#include "client/backup/cluster.h"

namespace fastpath::client::backup {

// The changes of one file. Restores name whole seconds, so it keeps only an item's last change of
// each second.
class ChangeBuffer {
 public:
  void Add(uint64_t time_s, std::string key, const std::string& item);
  ChangesFile& file() { return file_; }
  size_t memory_bytes() const { return memory_bytes_; }  // Roughly.

 private:
  ChangesFile file_;
  absl::flat_hash_map<std::string, ChangesFile::Change*> last_;  // By key.
  size_t memory_bytes_ = 0;
};

class JournalFollower {
 public:
  // Continues the state's shards. Idle shards are read once in `idle_poll`.
  JournalFollower(Cluster& cluster, const ArchiveState& state, size_t file_bytes, Micros idle_poll);

  bool following() const { return !shards_.empty(); }
  // Starts at the present end of every shard. Requires !following().
  absl::Status Begin();
  // Returns a second that includes every write that was acknowledged before the call. It also lets
  // idle groups advance their bounds.
  absl::StatusOr<uint64_t> Present();
  // Reads the shards that are due, or `all`, until it has caught up, is full, or has worked for a
  // second. A shard that fails is tried later, and the others go on.
  absl::Status Read(bool all);
  Micros next_due() const;  // By the monotonic clock. Requires following().
  void Stop();              // Forgets the shards and the gap.

  ChangeBuffer& buffer() { return buffer_; }
  bool full() const { return buffer_.memory_bytes() >= file_bytes_; }
  // Not empty: the journal cannot be followed without a gap, for this reason.
  const std::string& gap() const { return gap_; }
  bool time_was_repaired() const { return repaired_; }  // That is the gap's reason.
  uint64_t shift_s() const { return shift_s_; }
  // The buffer and the earlier files have every change up to this time. Requires following().
  uint64_t until_s() const;
  uint64_t highest_clock_s() const { return highest_clock_s_; }  // Of the groups that answered.
  void PutShardsInto(ArchiveState& state) const;

 private:
  struct Shard {
    uint64_t after = 0;
    uint64_t until_s = 0;
    Micros due = 0;
    // An answer from before the shard was caught up: `until_s` becomes `promised_s` once `after`
    // reaches `promised_after`.
    uint64_t promised_after = 0;
    uint64_t promised_s = 0;
  };

  Cluster::Pending Ask(uint32_t id, api::ReadStreamRequest::From from, uint64_t after);
  // Asks each group for the end of its shard.
  absl::Status ReadEnds(absl::FunctionRef<absl::Status(uint32_t id, const api::Reply&)> take);
  std::vector<uint32_t> DueShards(Micros now) const;
  absl::Status Take(uint32_t id, const Answer& answer, Micros asked_at);
  absl::Status Collect(uint32_t id, const api::ReadStreamResult& page);
  void MovePast(uint32_t id, const api::ReadStreamResult& page);

  Cluster& cluster_;
  const api::Table& table_;
  const size_t file_bytes_;
  const Micros idle_poll_;
  std::map<uint32_t, Shard> shards_;  // By id. Together they have each bucket once.
  uint64_t shift_s_ = 0;
  uint64_t highest_clock_s_ = 0;
  ChangeBuffer buffer_;
  std::string gap_;
  bool repaired_ = false;
  bool behind_ = false;  // A shard of this round has more records.
};

}  // namespace fastpath::client::backup
