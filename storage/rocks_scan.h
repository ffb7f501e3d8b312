// One scan over RocksDB and the layers above it, in steps. Each step merges the
// layers' rows of a part of the range with RocksDB's rows there.
//
// Threads: Prepare on the engine's executor, Merge on any, one at a time.
#pragma once

#include "rocksdb/db.h"
#include "storage/empty_ranges.h"
#include "storage/engine.h"
#include "storage/rocks_damage.h"
#include "storage/rocks_files.h"
#include "storage/write_layers.h"

namespace fastpath::storage {

class RocksScan {
 public:
  // `options.view` is not looked at: `layers` and the snapshot of `read` are.
  RocksScan(KeyRange range, const ScanOptions& options, LayerView layers);

  bool finished() const { return finished_; }
  const KeyRange& range() const { return range_; }
  // Shortens the rest of the range by what is known to be empty at `moment`.
  void Jump(const EmptyRanges& empty, uint64_t moment);
  // Takes from the layers what the next step needs.
  void Prepare();
  // `read` may use the disk. The database must have a RocksEnv: RocksDB alone can miss a failed
  // read. An error ends the scan. If the step does not need the block that it could not read, it is
  // undone instead, and skips that block after the next Prepare.
  rocksdb::Status Merge(rocksdb::DB* db, rocksdb::ReadOptions read, RocksDamage& damage);
  // Call it before the first step. Merge then copies RocksDB's rows, for another scan of the range.
  void CopyRows();
  // Once the scan has finished: a part of the range, with all of RocksDB's rows in it. Nullopt: the
  // rows are too large, or the scan has jumped between its steps.
  std::optional<std::string> Copied() const;
  // Does the whole scan on the executor, without RocksDB. `copied` is from a scan of the
  // same range. False: it needs Prepare and Merge after all.
  bool MergeCopied(std::string_view copied);
  ScanResult& result() { return result_; }
  // The deleted rows that the scan has stepped over so far, and the part of its range that has
  // them.
  uint64_t stepped_over() const { return stepped_over_; }
  const KeyRange& passed() const { return passed_; }
  // The part of the range that a finished scan has passed before its first row.
  KeyRange BeforeFirstRow() const;

 private:
  bool Before(const rocksdb::Slice& a, const std::string& b) const;
  bool Deleted(const rocksdb::Slice& key) const;
  // False once a limit is reached: the row was not taken, and more remain.
  bool Take(std::string key, std::string value);
  rocksdb::Status ReadStep(rocksdb::DB* db, rocksdb::ReadOptions& read);
  void MergeRows(rocksdb::Iterator* at);
  // Adds rows of RocksDB to those of the step.
  void AddCopied(std::string_view rows);
  // Copies the iterator's row if that is wanted, and moves to the next.
  void Pass(rocksdb::Iterator& at);
  // Moves both to their first rows that are wanted.
  void Skip(rocksdb::Iterator& at, LayerRows::Rows::iterator& layer);

  const KeyRange range_;
  KeyRange rest_;
  KeyRange passed_;
  uint64_t stepped_over_ = 0;
  const bool reverse_;
  const std::function<std::string(std::string_view)> skip_to_;
  std::string wanted_from_;  // Rows before this key are skipped.
  const size_t limit_rows_;
  const size_t limit_bytes_;
  size_t step_rows_;
  LayerView layers_;
  LayerRows step_;
  ScanResult result_;
  std::optional<std::string> copied_;  // (varint(size) key varint(size) value)*
  SkippedBlocks skipped_;
  KeyRange skipped_for_;  // The range of the step that does not need them.
  std::optional<FailedRead> failed_read_;
  size_t bytes_ = 0;
  bool begun_ = false;  // A step has run.
  bool finished_ = false;
};

}  // namespace fastpath::storage
