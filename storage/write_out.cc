#include "storage/write_out.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "rocksdb/sst_file_writer.h"
#include "storage/rocks_ingest.h"
#include "storage/rocks_options.h"
#include "storage/rocks_status.h"
#include "storage/unmerged_generations.h"

namespace fastpath::storage {
namespace {

using std::chrono::milliseconds;

constexpr uint64_t kLevel0Limit = 24;  // Generations; every read may have to look into each.
constexpr milliseconds kBehindPause{20};
// Behind for this long while no compaction runs: they may have failed. RocksDB
// reports that only when it is given a file.
constexpr milliseconds kIdleLimit{1000};
constexpr milliseconds kFullPause{200};

// The rows lie all over the memory. An entry is fetched first, since it has the value's address.
void PrefetchRowsAfter(size_t at, const std::vector<WriteTable::Row>& rows, ItemCache& items) {
  constexpr size_t kAhead = 4, kLineBytes = 64, kValueBytes = 512;
  if (at + 2 * kAhead >= rows.size()) return;
  __builtin_prefetch(rows[at + 2 * kAhead].key.data());
  __builtin_prefetch(rows[at + 2 * kAhead].value);
  const WriteTable::Row& row = rows[at + kAhead];
  items.Prefetch(row.key);
  if (row.value == nullptr) return;
  for (size_t i = 0; i < std::min(row.value->size(), kValueBytes); i += kLineBytes) {
    __builtin_prefetch(row.value->data() + i);
  }
}

rocksdb::Status WriteFile(const rocksdb::Options& options, const std::string& file,
                          const WriteTable& generation, ItemCache& items, Pacer pacer) {
  rocksdb::SstFileWriter writer(SyncedInPieces(options), options, nullptr,
                                /*invalidate_page_cache=*/false);
  rocksdb::Status status = writer.Open(file);
  const std::vector<KeyRange> deleted = generation.DeletedRanges(WriteTable::kNewest);
  for (const KeyRange& range : deleted) items.Forget(range);
  const std::vector<WriteTable::Row> rows = generation.Sorted(pacer);
  for (size_t i = 0; i < rows.size(); ++i) {
    if (!status.ok()) return status;
    PrefetchRowsAfter(i, rows, items);
    const WriteTable::Row& row = rows[i];
    status = row.value != nullptr ? writer.Put(row.key, *row.value) : writer.Delete(row.key);
    items.Update(row.key, row.value);
    pacer.Step();
  }
  // The whole file has one sequence number, so these do not hide its rows.
  for (const KeyRange& range : deleted) {
    if (status.ok()) status = writer.DeleteRange(range.begin, range.end);
  }
  if (status.ok()) status = writer.Finish();
  return status;
}

rocksdb::Status TryOnce(rocksdb::DB* db, const rocksdb::Options& options,
                        const std::string& directory, const WriteTable& generation,
                        ItemCache& items, Pacer pacer) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error == std::errc::no_space_on_device) return rocksdb::Status::NoSpace(directory);
  if (error) return rocksdb::Status::IOError(directory, error.message());
  const std::string file = directory + "/generation.sst";
  rocksdb::Status status = WriteFile(options, file, generation, items, std::move(pacer));
  if (status.ok()) status = IngestFiles(db, {file});
  std::filesystem::remove_all(directory, error);  // Else by a scrub, or at the next open.
  return status;
}

bool Compacting(rocksdb::DB* db) {
  uint64_t running = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kNumRunningCompactions, &running);
  return running > 0;
}

// Compactions do not report that they found no space. They need as much as a few
// generations.
bool NoSpaceFor(const rocksdb::DB* db, const WriteTable& generation) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(db->GetName(), error);
  return !error && space.available < generation.bytes();
}

}  // namespace

absl::Status WriteOut(rocksdb::DB* db, rocksdb::Options options, const std::string& directory,
                      const WriteTable& generation, ItemCache& items, const WriteOutWaits& waits) {
  options = GenerationFileOptions(std::move(options));
  bool told = false;
  const auto tell = [&](bool now) {
    if (now != std::exchange(told, now)) waits.full(now);
  };
  milliseconds idle{0};
  UnmergedGenerations unmerged;
  while (!waits.closing) {
    waits.make_room();
    if (idle < kIdleLimit && !waits.compactions_fail() && unmerged.Count(db) >= kLevel0Limit) {
      const bool no_space = NoSpaceFor(db, generation);
      tell(no_space);
      idle = no_space || Compacting(db) ? milliseconds(0) : idle + kBehindPause;
      std::this_thread::sleep_for(kBehindPause);
      continue;
    }
    const rocksdb::Status status = TryOnce(db, options, directory, generation, items, waits.pacer);
    tell(status.IsNoSpace());
    if (!status.IsNoSpace()) return FromRocks(status);
    std::this_thread::sleep_for(kFullPause);
  }
  return absl::CancelledError("the engine is being closed");
}

}  // namespace fastpath::storage
