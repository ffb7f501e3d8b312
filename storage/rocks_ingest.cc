#include "storage/rocks_ingest.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "rocksdb/snapshot.h"
#include "rocksdb/sst_file_reader.h"
#include "rocksdb/sst_file_writer.h"
#include "rocksdb/version.h"
#include "storage/rocks_files.h"

namespace fastpath::storage {
namespace {

constexpr int kIngestAttempts = 3;

// RocksDB 7.8 takes a file's bounds from its first and last block, and ignores a failed read of
// them: it then loses the file's rows, or aborts. So it gets these blocks from memory.
class BoundingBlocks final : public CheckedReads {
 public:
  rocksdb::Status Load(rocksdb::Env* env, const std::string& file) {
    rocksdb::SstFileReader reader(UncachedReading(env));
    if (rocksdb::Status opened = reader.Open(file); !opened.ok()) return opened;
    TableOpened();
    rocksdb::ReadOptions read;
    read.max_skippable_internal_keys = 1;  // Otherwise it passes all deleted rows.
    const std::unique_ptr<rocksdb::Iterator> rows(reader.NewIterator(read));
    rows->SeekToFirst();
    rows->SeekToLast();
    return failure() ? failure()->status : rocksdb::Status::OK();
  }

 private:
  bool Supply(const Block& block) override {
    const auto found = blocks_.find({block.file, block.offset});
    if (found == blocks_.end() || found->second.size() != block.bytes.size()) return false;
    std::ranges::copy(found->second, block.bytes.begin());
    return true;
  }
  void Passed(const Block& block) override {
    blocks_[{block.file, block.offset}].assign(block.bytes.begin(), block.bytes.end());
  }

  std::map<std::pair<std::string, uint64_t>, std::string> blocks_;
};

rocksdb::Status IngestOnce(rocksdb::DB* db, const std::vector<std::string>& files) {
  BoundingBlocks bounds;
  for (const std::string& file : files) {
    if (rocksdb::Status loaded = bounds.Load(db->GetEnv(), file); !loaded.ok()) return loaded;
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;  // RocksDB would refuse the changed file in another attempt.
  return db->IngestExternalFile(files, options);
}

// RocksDB reads the database to choose the level of a new file, and may meet a damaged block. It
// takes level 0 without a read if a snapshot exists and two of the new files overlap. Later
// versions put each overlapping file a level higher instead, and the files after them no lower.
rocksdb::Status IngestIntoLevelZero(rocksdb::DB* db, const std::vector<std::string>& real) {
  std::vector<std::string> files;
  for (int i = ROCKSDB_MAJOR < 9 ? 2 : db->NumberLevels() + 1; i > 0; --i) {
    files.push_back(real.front() + "." + std::to_string(i) + ".sst");
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), db->GetOptions());
    rocksdb::Status status = writer.Open(files.back());
    if (status.ok()) status = writer.Delete({kUnusedKey, sizeof(kUnusedKey)});
    if (status.ok()) status = writer.Finish();
    if (!status.ok()) return status;
  }
  files.insert(files.end(), real.begin(), real.end());
  const rocksdb::ManagedSnapshot snapshot(db);
  return IngestOnce(db, files);
}

}  // namespace

// Corruption comes from a read, and so before any write of the manifest.
rocksdb::Status IngestFiles(rocksdb::DB* db, std::vector<std::string> files) {
  rocksdb::Status status;
  for (int attempt = 1; attempt <= kIngestAttempts; ++attempt) {
    status = attempt == 1 ? IngestOnce(db, files) : IngestIntoLevelZero(db, files);
    // RocksDB forgets a file that it has linked into its directory but could not sync.
    if (!status.ok()) RocksFiles::Of(db).RemoveUnusedFiles(db).PermitUncheckedError();
    if (!status.IsCorruption()) break;
    RocksFiles::Of(db).Count(status);
  }
  return status;
}

}  // namespace fastpath::storage
