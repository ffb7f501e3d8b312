// The file system below RocksDB. It makes up for faults of RocksDB 7.8:
//
// - An iterator can drop a failed read, and with it the rest of a level. So CheckedReads notices
//   every failed read of a table file, and checks each block's checksum itself.
// - After a failed write of the manifest, RocksDB removes files that the manifest on disk may name.
//   So no such file is removed until a new manifest is in use.
//
// Threads: any. It outlives its database.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "absl/types/span.h"
#include "rocksdb/db.h"
#include "rocksdb/env.h"
#include "rocksdb/file_system.h"
#include "storage/rocks_open.h"

namespace fastpath::storage {

// Blocks that are not read, and count as empty. They must not enter the block cache.
class SkippedBlocks {
 public:
  static constexpr uint64_t kAll = UINT64_MAX;  // As an offset: all blocks of the file.

  void Add(const std::string& file, uint64_t offset) { offsets_[file].insert(offset); }
  bool Has(const std::string& file, uint64_t offset) const;
  bool empty() const { return offsets_.empty(); }

 private:
  std::map<std::string, std::set<uint64_t>> offsets_;
};

struct FailedRead {
  std::string file;  // Its path.
  uint64_t offset = 0;
  rocksdb::Status status;  // Corruption: the file is damaged, at least for now.
};

// While one lives, it sees this thread's reads of table files. They do not nest.
class CheckedReads {
 public:
  // A block with its checksum, in the reader's buffer.
  struct Block {
    void Clear() const;  // Makes it a valid block without rows.
    const std::string& file;
    uint64_t offset;
    absl::Span<char> bytes;
    char checksum_type;
  };

  CheckedReads();
  virtual ~CheckedReads();
  CheckedReads(const CheckedReads&) = delete;
  CheckedReads& operator=(const CheckedReads&) = delete;

  // Call it after opening a table. Until then its reads are not single blocks, and RocksDB checks
  // them. The tables of an open database are all open.
  void TableOpened() { opening_ = nullptr; }
  const std::optional<FailedRead>& failure() const { return failure_; }  // The first one.

 private:
  friend class RocksFiles;

  // Before a read. True: it has filled the block, and the disk is not read.
  virtual bool Supply(const Block&) { return false; }
  virtual void Passed(const Block&) {}
  // The block is damaged. True: it has filled the block, and the read succeeds.
  virtual bool Replace(const Block&) { return false; }
  void Fail(const std::string& file, uint64_t offset, const rocksdb::Status& status);

  const void* opening_ = nullptr;  // The file.
  std::optional<FailedRead> failure_;
};

class RocksFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit RocksFiles(const std::shared_ptr<rocksdb::FileSystem>& below)
      : FileSystemWrapper(below) {}

  // Requires that the database was opened with a RocksEnv.
  static RocksFiles& Of(const rocksdb::DB* db) {
    return static_cast<RocksFiles&>(*db->GetEnv()->GetFileSystem());
  }

  // Removes the files that were kept for a failed manifest, if a new one is in use by now.
  void RemoveKeptFiles(rocksdb::DB* db);
  // Tries again to remove every file that the database no longer needs. Returns the first failure.
  rocksdb::Status RemoveUnusedFiles(rocksdb::DB* db);

  // Counts a read that RocksDB itself has found damaged. Pass it the status of every read.
  void Count(const rocksdb::Status& status);
  uint64_t failed_reads() const { return failed_reads_; }
  uint64_t failed_removals() const { return failed_removals_; }  // RocksDB only logs them.

  // The files that could not be opened with the database (rocks_stand_in.h).
  const std::set<std::string>& stand_ins() const { return stand_ins_; }

  void SkipInCompactions(SkippedBlocks blocks);
  static void SetCompacting(bool compacting);  // This thread.

  const char* Name() const override { return "RocksFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override;

 private:
  friend rocksdb::Status OpenDespiteDamage(rocksdb::Options, const std::string&,
                                           std::unique_ptr<rocksdb::DB>&, RocksAccess);
  class Table;
  class Manifest;

  rocksdb::IOStatus Damaged(const std::string& file, const std::string& why);
  bool CompactionsSkip(const std::string& file, uint64_t offset);

  std::set<std::string> stand_ins_;  // Changes only before the database is open.
  std::atomic<uint64_t> failed_reads_ = 0;
  std::atomic<uint64_t> failed_removals_ = 0;
  std::atomic<bool> opened_ = false;
  std::atomic<bool> in_doubt_ = false;   // The manifest on disk may differ from RocksDB's state.
  std::atomic<bool> purge_due_ = false;  // There was such a doubt since the last purge.
  std::mutex mutex_;                     // Guards the rest.
  std::string unsynced_manifest_;        // It cannot be in use.
  rocksdb::Status failed_removal_;
  SkippedBlocks skipped_;
};

// An environment with RocksFiles above `below`. It must outlive its database.
std::unique_ptr<rocksdb::Env> RocksEnv(const std::shared_ptr<rocksdb::FileSystem>& below);

// Opens a database whose options have a RocksEnv, also if some of its table files cannot be opened.
rocksdb::Status OpenDespiteDamage(rocksdb::Options options, const std::string& directory,
                                  std::unique_ptr<rocksdb::DB>& db, RocksAccess access);

// Options for an SstFileReader that reads each block from the file, and no filter.
rocksdb::Options UncachedReading(rocksdb::Env* env);

}  // namespace fastpath::storage
