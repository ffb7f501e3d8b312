// Knows the blocks of RocksDB's files that cannot be read, and the keys that they may hold.
//
// RocksDB reads a block even if a newer range tombstone hides all its rows. So an install alone
// would not end the failures. A reader skips a damaged block if tombstones that it can see cover
// all of the block's keys in its range. No other block is ever skipped: the disk may recover.
//
// Nothing here is stored. After an open, the next failed read finds the damage again.
//
// Threads: any. Only the const methods never read the disk. The database outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "rocksdb/db.h"
#include "storage/engine.h"
#include "storage/rocks_files.h"

namespace fastpath::storage {

class RocksDamage {
 public:
  explicit RocksDamage(rocksdb::DB* db) : db_(db) {}

  // Reads the whole file, and replaces what is known of it.
  void Survey(const std::string& file);
  // Takes note of new tombstones, ended views and removed files. Lets compactions skip the blocks
  // that no reader needs any more.
  void Review();
  // A scan of `range` at `snapshot` has failed. Adds the blocks that it does not need to `skipped`.
  // True: another attempt will get further.
  bool LetScanSkip(const FailedRead& read, const KeyRange& range, rocksdb::SequenceNumber snapshot,
                   SkippedBlocks& skipped);

  bool empty() const;
  std::vector<std::string> files() const;
  // The keys of damaged blocks that no tombstone covers. Sorted and disjoint.
  std::vector<KeyRange> ranges() const;
  // A damaged range of each file that a compaction can now read to its end.
  std::vector<KeyRange> removable() const;

  struct Hole {  // Blocks in a row.
    KeyRange keys;
    std::vector<uint64_t> offsets;
  };

 private:
  struct Cover {
    KeyRange keys;
    rocksdb::SequenceNumber since;  // Views from then on see the tombstone.
  };
  struct DamagedFile {
    // The parts of `range` that a view at `snapshot` would need from the hole.
    std::vector<KeyRange> Needed(const Hole& hole, const KeyRange& range,
                                 rocksdb::SequenceNumber snapshot) const;
    void AddCover(Cover cover);
    std::vector<Hole> holes;
    std::vector<Cover> covers;
    bool removable = false;
  };
  using DamagedFiles = std::map<std::string, DamagedFile>;  // By path.

  void SurveyLocked(const std::string& file);
  DamagedFiles Copy() const;
  // These two require review_mutex_. Publish brings `files` up to date, and makes them the state.
  void Publish(DamagedFiles files);
  bool FindCovers(DamagedFiles& files);
  bool Knows(const FailedRead& read) const;

  rocksdb::DB* const db_;
  std::mutex survey_mutex_;  // One survey at a time. Taken first.
  std::mutex review_mutex_;  // Guards the next one. Taken second.
  uint64_t reviewed_version_ = 0;
  mutable std::mutex mutex_;  // Guards the next one. Never held while the disk is read.
  DamagedFiles files_;
};

}  // namespace fastpath::storage
