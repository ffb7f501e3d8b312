// The Engine port on RocksDB below a write-back table of our own. The Raft log is
// the WAL. Gets are answered inline if they need no disk.
#include <algorithm>
#include <atomic>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "raft/check.h"
#include "rocksdb/cache.h"
#include "rocksdb/db.h"
#include "rocksdb/snapshot.h"
#include "rocksdb/table.h"
#include "storage/cached_reads.h"
#include "storage/compaction_pace.h"
#include "storage/descriptor_limit.h"
#include "storage/empty_ranges.h"
#include "storage/engine.h"
#include "storage/install_check.h"
#include "storage/item_cache.h"
#include "storage/keys.h"
#include "storage/parallel_gets.h"
#include "storage/partition_filter.h"
#include "storage/posix_files.h"
#include "storage/rocks_damage.h"
#include "storage/rocks_files.h"
#include "storage/rocks_ingest.h"
#include "storage/rocks_install.h"
#include "storage/rocks_log.h"
#include "storage/rocks_options.h"
#include "storage/rocks_reclaim.h"
#include "storage/rocks_repair.h"
#include "storage/rocks_scan.h"
#include "storage/rocks_status.h"
#include "storage/worker_pool.h"
#include "storage/write_layers.h"
#include "storage/write_out.h"

#if __has_include("rocksdb/advanced_cache.h")
#include "rocksdb/advanced_cache.h"  // Since RocksDB 8, it defines the class Cache.
#endif

namespace fastpath::storage {
namespace {

constexpr size_t kReadThreads = 16;              // For keys, and as many for scans.
constexpr size_t kReadQueueLimit = 4096;         // Reads that wait for the disk, of each kind.
constexpr size_t kMaintenanceQueueLimit = 1024;  // Flushes and install steps.
constexpr size_t kFrozenGenerations = 2;         // Wait to be written out; then writes wait.
constexpr size_t kFrozenWhileFull = 4;           // The same, while the disk has no space.
constexpr size_t kCachedReadsAtOnce = 64;        // On the executor: a fraction of a millisecond.
constexpr size_t kCachedScanRows = 128;          // Limits cached scans outside of tables.
constexpr int kScrubAttempts = 3;                // Each may find another damaged file.
constexpr uint64_t kQueriesPerCacheDivision = 4096;
constexpr size_t kRoughRows = 1024;
constexpr uint64_t kReplacedBytes = 1u << 20;  // Less is not worth rewriting an install's files.
constexpr uint64_t kSlowScanSteps = 200;   // Deleted rows; they cost as much as a whole small scan.
constexpr uint64_t kStepsToRemember = 16;  // Deleted rows; fewer are not worth an empty range.

class RocksEngine;

// Tells callbacks whether the engine still lives. `engine` is used on the executor only.
struct Token {
  RocksEngine* engine = nullptr;
};

class RocksViews;

struct RocksView : PinnedView {
  RocksView(RocksViews* owner, uint64_t dropped);
  ~RocksView() override;
  void Release();
  uint32_t range_version() const { return static_cast<uint32_t>(dropped); }  // In the item cache.
  uint64_t moment() const { return layers.at + dropped; }                    // See EmptyRanges.
  RocksViews* owner;                                                         // Null once released.
  const LayerView layers;
  const rocksdb::Snapshot* const snapshot;
  const uint64_t dropped;  // The engine's layers_dropped_ when it was pinned.
};

// All live views. The callback of a running scan may outlive its engine, whose
// destructor then releases the view.
class RocksViews {
 public:
  RocksViews(rocksdb::DB* db, WriteLayers* layers) : db(db), layers(layers) {}
  ~RocksViews() {
    while (!live.empty()) (*live.begin())->Release();
  }
  rocksdb::DB* const db;
  WriteLayers* const layers;
  absl::flat_hash_set<RocksView*> live;
};

RocksView::RocksView(RocksViews* owner, uint64_t dropped)
    : owner(owner),
      layers(owner->layers->Pin()),
      snapshot(owner->db->GetSnapshot()),
      dropped(dropped) {
  owner->live.insert(this);
}
RocksView::~RocksView() { Release(); }
void RocksView::Release() {
  if (owner == nullptr) return;
  owner->db->ReleaseSnapshot(snapshot);
  owner->layers->Unpin(layers.at);
  owner->live.erase(this);
  owner = nullptr;
}

absl::Status NoSpaceForInstall() {
  return absl::ResourceExhaustedError("install: the disk is full");
}

// An install by files that waits for its turn. Answered once, by the first to claim
// it: the step that puts it in place, or the check that finds the disk full.
struct FileCommit {
  bool Claim() { return !claimed.exchange(true); }
  std::shared_ptr<InstallFiles> files;
  std::vector<KeyRange> ranges;
  std::optional<std::pair<raft::GroupId, raft::Index>> applied;
  Done done;
  std::atomic<bool> claimed = false;
};

// What RocksDB calls while it is open.
struct RocksHooks {
  std::unique_ptr<rocksdb::Env> env;
  std::shared_ptr<StarvedCompactions> starved = std::make_shared<StarvedCompactions>();
  std::shared_ptr<DamagedCompactions> damaged = std::make_shared<DamagedCompactions>();
  std::shared_ptr<CompactionPace> pace;
};

class RocksEngine : public Engine {
 public:
  RocksEngine(std::string directory, rocksdb::Options options, const RocksOptions& limits,
              std::unique_ptr<rocksdb::DB> db, RocksHooks hooks, Executor* executor)
      : hooks_(std::move(hooks)),
        directory_(std::move(directory)),
        options_(std::move(options)),
        generation_bytes_(limits.memtable_bytes),
        cache_bytes_(limits.block_cache_bytes),
        table_install_bytes_(limits.table_install_bytes),
        reads_cached_files_(limits.env == nullptr && limits.max_open_files == 0),
        executor_(executor),
        pace_(hooks_.pace.get()),
        layers_(std::make_shared<WriteTable>(limits.memtable_bytes)),
        items_(cache_bytes_ - BlockCacheBytes(cache_bytes_, 0, 0)),
        db_(std::move(db)),
        views_(db_.get(), &layers_),
        damage_(db_.get()),
        compaction_pause_(db_.get()),
        repairer_(db_.get(), hooks_.damaged.get(), &damage_, &compaction_pause_),
        scrubber_("engine-scrub", 1, 1),
        reclaimer_(db_.get(), hooks_.starved.get(), &compaction_pause_,
                   [this] { WriteOutForReclaimer(); }),
        key_readers_("engine-read", kReadThreads, kReadQueueLimit),
        scan_readers_("engine-scan", kReadThreads, kReadQueueLimit),
        maintenance_("engine-write", 1, kMaintenanceQueueLimit) {
    token_->engine = this;
    rows_deleted_ = FileBytes() > 0;  // By the last run, for all we know.
    DivideCache();
  }

  // Members go in reverse order: the pools' threads end before the database.
  ~RocksEngine() override {
    token_->engine = nullptr;
    closing_ = true;
    urgency_ = Urgency::kBehind;
  }

  void MultiGet(std::vector<std::string> keys, GotMany done) override {
    MultiGetSome(std::move(keys), SIZE_MAX, std::move(done));
  }
  void MultiGetSome(std::vector<std::string> keys, size_t limit_bytes, GotMany done) override;
  void MultiGetAt(View view, std::vector<std::string> keys, size_t limit_bytes,
                  GotMany done) override;
  void Get(std::string key, Got done) override;
  bool Peek(const std::string& key, absl::FunctionRef<void(std::string_view)> found) override;
  void Prefetch(absl::Span<const std::string> keys) override;
  void Write(WriteBatch batch, Done done) override;
  void WhenWritable(Task task) override;
  bool full() const override { return no_space_; }
  EngineUsage usage() const override {
    const RocksFiles& files = RocksFiles::Of(db_.get());
    return {FileBytes(), hooks_.starved->count() + files.failed_removals(), files.failed_reads(),
            damage_.ranges()};
  }
  void Reclaim() override {
    pace_->NoteShortSpace(CompactionPace::Clock::now());
    if (std::exchange(rows_deleted_, false)) reclaimer_.Sweep();
  }
  void Scrub(Done done) override;
  void Scan(KeyRange range, ScanOptions options,
            absl::AnyInvocable<void(absl::StatusOr<ScanResult>)> done) override;
  View Pin() override { return std::make_shared<RocksView>(&views_, layers_dropped_); }
  std::unique_ptr<Installer> NewInstall(std::vector<KeyRange> ranges) override;
  void Flush(Done done) override;
  void SetPersistedListener(std::function<void(raft::GroupId, raft::Index)> listener) override {
    listener_ = std::move(listener);
  }
  uint64_t approximate_bytes(const KeyRange& range) override { return Bytes(range, SIZE_MAX); }
  uint64_t rough_bytes(const KeyRange& range) override { return Bytes(range, kRoughRows); }

 private:
  class RocksInstaller;
  enum class Urgency {
    kNone,
    kFlush,   // A flush or an install waits for the maintenance thread.
    kBehind,  // Writes wait for it, or soon will.
  };
  using Row = absl::StatusOr<std::optional<std::string>>;
  using Scanned = absl::AnyInvocable<void(absl::StatusOr<ScanResult>)>;

  // Runs on the executor unless the engine is gone by then. Any thread.
  void Answer(Task task) {
    executor_->Post([token = std::weak_ptr<Token>(token_), task = std::move(task)]() mutable {
      auto alive = token.lock();
      if (alive && alive->engine != nullptr) task();
    });
  }
  // `work` runs on a thread of `pool`; if that is full, `done` gets an error. Work moves `done`
  // into its Answer, so that everything a callback owns (a view, for instance) ends on the
  // executor.
  template <typename Completion>
  void RunOn(WorkerPool& pool, Task work, std::shared_ptr<Completion> done) {
    if (pool.Submit(std::move(work))) return;
    Answer(
        [done = std::move(done)] { (*done)(absl::ResourceExhaustedError("engine overloaded")); });
  }

  // For reads without the disk; those that would need it fail with Unavailable. `few`: may use the
  // kernel's page cache.
  rocksdb::ReadOptions MemoryOnly(bool few) const {
    rocksdb::ReadOptions options;
    if (!few || !reads_cached_files_) options.read_tier = rocksdb::kBlockCacheTier;
    return options;
  }
  // Reads the missing keys in order, until one needs the disk (Unavailable) or the room is used up.
  absl::Status GetWithoutDisk(Lookups& lookups, const rocksdb::Snapshot* snapshot = nullptr);
  // Without a `view` it reads the present state.
  void GetFromDisk(Lookups lookups, View view, GotMany done);
  // Reads a key that no layer decides, without the disk. Nullopt: it needs the disk.
  std::optional<Row> GetBelowLayers(const std::string& key);
  // Offers the item cache a row from RocksDB. `dropped` is layers_dropped_ from before the read.
  void CacheRow(const std::string& key, const Row& row, uint64_t dropped);
  absl::StatusOr<std::optional<std::string>> GetNow(const std::string& key,
                                                    const rocksdb::ReadOptions& options,
                                                    bool& missed);
  bool Stalled() const {
    const size_t limit = no_space_ ? kFrozenWhileFull : kFrozenGenerations;
    return layers_.frozen_bytes() >= limit * generation_bytes_;
  }
  uint64_t FileBytes() const {
    uint64_t bytes = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    return bytes;
  }
  // Counts the files, and about `rows` rows in memory at most.
  uint64_t Bytes(const KeyRange& range, size_t rows);
  // Applies the batch to the active generation, and tells the reclaimer of its deleted ranges.
  void Apply(WriteBatch batch);
  void WriteOutForReclaimer();  // Any thread.
  // Moves memory between the item cache and the block cache, on the maintenance thread.
  void DivideCache();
  void LookAtHurry();
  Pacer MaintenancePacer();  // For that thread.
  void Freeze();
  // Prepares a generation for the next Freeze, on the maintenance thread. Only when
  // that is near: an idle engine needs no memory for it.
  void MakeSpare();
  void WrittenOut(const Generation& generation, const absl::Status& status);
  // `then` runs once everything written before the call is in RocksDB. Calls that
  // come while this is under way share the next run.
  void AfterWriteOut(Done then);
  void WriteOutForWaiting();
  // On the maintenance thread.
  void Destroy(Generation generation);
  void RunScan(std::shared_ptr<RocksScan> scan, rocksdb::ReadOptions read, View view,
               std::shared_ptr<Scanned> done);
  void EndScan(RocksScan& scan, const RocksView& view, Scanned& done);
  void RememberEmpty(KeyRange range, const RocksView& view);
  void CountQuery();
  std::shared_ptr<InstallFiles> NewInstallFiles(const std::string& directory,
                                                const std::vector<KeyRange>& ranges);
  absl::Status RewriteFiles();  // On the scrubber's thread.
  void CheckWritable();
  void CheckSpace();
  void CommitFiles(std::shared_ptr<FileCommit> commit);
  void Ingest(std::shared_ptr<FileCommit> commit);
  // Removed soon, also while a write-out waits for space.
  void Abandon(std::shared_ptr<InstallFiles> files);

  const RocksHooks hooks_;
  const std::string directory_;
  const rocksdb::Options options_;
  const size_t generation_bytes_;
  const size_t cache_bytes_;  // For items and blocks together.
  const size_t table_install_bytes_;
  const bool reads_cached_files_;  // False if a read may have to open its file.
  Executor* executor_;
  CompactionPace* const pace_;
  const std::shared_ptr<Token> token_ = std::make_shared<Token>();
  std::function<void(raft::GroupId, raft::Index)> listener_;
  WriteLayers layers_;
  ItemCache items_;  // For a key that no layer decides, it has RocksDB's value or nothing.
  EmptyRanges empty_;
  uint64_t layers_dropped_ = 0;     // Rises whenever rows may have left the layers.
  size_t ingests_ = 0;              // Installs that may change RocksDB at any moment.
  uint64_t queries_ = 0;            // Scans within one partition.
  bool read_below_layers_ = false;  // Since the last Prefetch.
  bool has_missed_ =
      false;  // The last read below the layers was a Peek of missed_key_, and needed the disk.
  std::string missed_key_;
  Generation spare_;  // Null: there is none.
  bool making_spare_ = false;
  bool rows_deleted_ = false;  // Of tables, since the last Reclaim.
  absl::Status failure_;       // Of a write-out: nothing can become durable any more.
  std::vector<Task> when_writable_;
  std::vector<Done> after_write_out_;                 // Not yet begun for.
  bool writing_out_ = false;                          // For others of them.
  uint64_t staged_ = 0;                               // Directories of files to be ingested, ever.
  std::vector<std::shared_ptr<FileCommit>> commits_;  // Not yet answered.
  std::vector<std::weak_ptr<InstallFiles>> installs_;
  AbandonedInstalls abandoned_;
  std::atomic<bool> closing_ = false;
  std::atomic<Urgency> urgency_ = Urgency::kNone;
  std::atomic<bool> no_space_ = false;  // Of the maintenance thread.
  absl::Status written_out_;            // That thread's: the first failure of a write-out.
  std::unique_ptr<rocksdb::DB> db_;
  RocksViews views_;
  RocksDamage damage_;
  CompactionPause compaction_pause_;
  // These two end after the reclaimer, which interrupts all manual compactions.
  Repairer repairer_;
  WorkerPool scrubber_;
  Reclaimer reclaimer_;
  WorkerPool key_readers_;
  WorkerPool scan_readers_;
  WorkerPool maintenance_;  // One thread: its tasks run in order.
};

// By single Gets: RocksDB 7.8's MultiGet that may not read the disk answers "may
// exist" as OK with an empty value, where Get says Incomplete.
absl::Status RocksEngine::GetWithoutDisk(Lookups& lookups, const rocksdb::Snapshot* snapshot) {
  std::vector<size_t>& missing = lookups.missing;
  const bool few = missing.size() <= kCachedReadsAtOnce;
  const CachedReadsOnly no_disk(few);
  rocksdb::ReadOptions options = MemoryOnly(few);
  options.snapshot = snapshot;
  for (auto at = missing.begin(); at != missing.end(); ++at) {
    bool missed = false;
    auto value = GetNow(lookups.keys[*at], options, missed);
    if (!value.ok()) {
      missing.erase(missing.begin(), at);
      return value.status();
    }
    lookups.values[*at] = *std::move(value);
    if (!lookups.Fits(*at, lookups.room_bytes)) break;
  }
  return absl::OkStatus();
}

// The view ends on the executor. An own snapshot ends with the pool's tasks, before the database.
void RocksEngine::GetFromDisk(Lookups lookups, View view, GotMany done) {
  auto own = view == nullptr ? std::make_shared<rocksdb::ManagedSnapshot>(db_.get()) : nullptr;
  rocksdb::ReadOptions options;
  options.snapshot = own ? own->snapshot() : static_cast<const RocksView&>(*view).snapshot;
  auto read = [this, options, own = std::move(own)](const std::string& key) {
    bool ignored = false;
    return GetNow(key, options, ignored);
  };
  auto shared = std::make_shared<GotMany>(std::move(done));
  auto finish = [this, view = std::move(view),
                 shared](absl::StatusOr<Lookups::Values> got) mutable {
    Answer([view = std::move(view), shared = std::move(shared), got = std::move(got)]() mutable {
      (*shared)(std::move(got));
    });
  };
  auto gets = std::make_shared<ParallelGets>(&key_readers_, kReadThreads, std::move(lookups), read,
                                             std::move(finish));
  RunOn(
      key_readers_, [gets = std::move(gets)] { gets->Run(); }, shared);
}

// Keys that need the disk are read from a snapshot, so that the whole answer is as
// of one moment.
void RocksEngine::MultiGetSome(std::vector<std::string> keys, size_t limit_bytes, GotMany done) {
  pace_->NoteRequest();
  Lookups lookups{.keys = std::move(keys), .room_bytes = limit_bytes};
  lookups.values.resize(lookups.keys.size());
  layers_.FindAll(lookups.keys, [&](size_t i, WriteTable::Verdict verdict) {
    if (i >= lookups.values.size()) return;
    if (verdict.value != nullptr) lookups.values[i] = *verdict.value;
    if (!verdict.decided) lookups.values[i] = items_.Find(lookups.keys[i]);
    if (lookups.values[i].has_value()) {
      lookups.Fits(i, limit_bytes);
    } else if (!verdict.decided) {
      lookups.missing.push_back(i);
    }
  });
  absl::Status status = GetWithoutDisk(lookups);
  if (status.ok()) return done(std::move(lookups.values));
  if (!absl::IsUnavailable(status)) return done(std::move(status));
  GetFromDisk(std::move(lookups), nullptr, std::move(done));
}

// The item cache may be newer than the view. The answer never comes inline, so that a job of many
// reads lets other work run between them.
void RocksEngine::MultiGetAt(View view, std::vector<std::string> keys, size_t limit_bytes,
                             GotMany done) {
  const auto& pinned = static_cast<const RocksView&>(*view);
  Lookups lookups{.keys = std::move(keys), .room_bytes = limit_bytes};
  for (size_t i = 0; i < lookups.keys.size(); ++i) {
    const WriteTable::Verdict verdict = pinned.layers.Find(lookups.keys[i]);
    if (!verdict.decided) lookups.missing.push_back(i);
    lookups.values.push_back(verdict.value != nullptr ? std::optional(*verdict.value)
                                                      : std::nullopt);
    if (!lookups.Fits(i, limit_bytes)) break;
  }
  const bool few = lookups.missing.size() <= kCachedReadsAtOnce;
  if (!few || !GetWithoutDisk(lookups, pinned.snapshot).ok()) {
    return GetFromDisk(std::move(lookups), std::move(view), std::move(done));
  }
  Answer([values = std::move(lookups.values), done = std::move(done)]() mutable {
    done(std::move(values));
  });
}

absl::StatusOr<std::optional<std::string>> RocksEngine::GetNow(const std::string& key,
                                                               const rocksdb::ReadOptions& options,
                                                               bool& missed) {
  rocksdb::PinnableSlice found;
  rocksdb::Status status = db_->Get(options, db_->DefaultColumnFamily(), key, &found);
  if (status.ok()) return std::optional<std::string>(std::in_place, found.data(), found.size());
  if (status.IsNotFound()) return std::optional<std::string>();
  missed = status.IsIncomplete() || status.IsBusy();
  RocksFiles::Of(db_.get()).Count(status);
  return FromRocks(status);
}

// A write since the read began is still in a layer, unless layers were dropped.
void RocksEngine::CacheRow(const std::string& key, const Row& row, uint64_t dropped) {
  if (!row.ok() || !row->has_value() || dropped != layers_dropped_ || ingests_ > 0) return;
  if (!layers_.Find(key).decided) items_.Offer(key, **row);
}

std::optional<RocksEngine::Row> RocksEngine::GetBelowLayers(const std::string& key) {
  read_below_layers_ = true;
  if (std::optional<std::string> cached = items_.Find(key)) return Row(std::move(cached));
  // A Get follows each Peek that has missed. A second try would miss again.
  if (std::exchange(has_missed_, false) && key == missed_key_) return std::nullopt;
  const CachedReadsOnly no_disk(true);
  bool missed = false;
  Row row = GetNow(key, MemoryOnly(true), missed);
  if (missed) return std::nullopt;
  CacheRow(key, row, layers_dropped_);
  return row;
}

void RocksEngine::Get(std::string key, Got done) {
  pace_->NoteRequest();
  if (const WriteTable::Verdict verdict = layers_.Find(key); verdict.decided) {
    return done(verdict.value != nullptr ? std::optional(*verdict.value) : std::nullopt);
  }
  if (std::optional<Row> row = GetBelowLayers(key)) return done(*std::move(row));
  auto shared = std::make_shared<Got>(std::move(done));
  RunOn(
      key_readers_,
      [this, key = std::move(key), dropped = layers_dropped_, shared]() mutable {
        bool ignored = false;
        auto row = GetNow(key, {}, ignored);
        Answer([this, key = std::move(key), dropped, shared = std::move(shared),
                row = std::move(row)]() mutable {
          CacheRow(key, row, dropped);
          (*shared)(std::move(row));
        });
      },
      shared);
}

bool RocksEngine::Peek(const std::string& key, absl::FunctionRef<void(std::string_view)> found) {
  pace_->NoteRequest();
  if (const WriteTable::Verdict verdict = layers_.Find(key); verdict.decided) {
    if (verdict.value != nullptr) found(*verdict.value);
    return true;
  }
  const std::optional<Row> row = GetBelowLayers(key);
  has_missed_ = !row.has_value();
  if (has_missed_) missed_key_ = key;
  if (has_missed_ || !row->ok()) return false;
  if (const std::optional<std::string>& value = **row) found(*value);
  return true;
}

// While the layers answer all reads, a look into the item cache would only cost time.
void RocksEngine::Prefetch(absl::Span<const std::string> keys) {
  layers_.Prefetch(keys);
  if (std::exchange(read_below_layers_, false)) items_.PrefetchRows(keys);
}

void RocksEngine::Write(WriteBatch batch, Done done) {
  pace_->NoteRequest();
  if (!failure_.ok()) return done(failure_);
  if (layers_.active_bytes() >= generation_bytes_) {
    if (Stalled()) return done(absl::UnavailableError("the engine is behind with writing out"));
    Freeze();
  }
  Apply(std::move(batch));
  if (layers_.active_bytes() >= generation_bytes_ / 2) {
    MakeSpare();
    LookAtHurry();
  }
  done(absl::OkStatus());
}

void RocksEngine::Apply(WriteBatch batch) {
  std::vector<KeyRange> deleted;
  for (const WriteBatch::Item& item : batch.items()) {
    if (item.op == WriteBatch::Op::kDeleteRange) deleted.push_back({item.key, item.value});
    if (item.op == WriteBatch::Op::kDeleteRange || item.op == WriteBatch::Op::kDelete) {
      rows_deleted_ |= item.key.starts_with(static_cast<char>(KeyKind::kData));
    } else {
      empty_.NotePut(item.key);
    }
  }
  layers_.Apply(std::move(batch));
  if (deleted.empty()) return;
  maintenance_.SubmitAlways([this, deleted = std::move(deleted)]() mutable {
    for (KeyRange& range : deleted) reclaimer_.Deleted(std::move(range));
  });
}

void RocksEngine::WriteOutForReclaimer() {
  Answer([this] { AfterWriteOut([this](const absl::Status&) { reclaimer_.WrittenOut(); }); });
}

void RocksEngine::DivideCache() {
  maintenance_.SubmitAlways([this, queries = queries_] {
    const size_t block_bytes = BlockCacheBytes(cache_bytes_, FileBytes(), queries);
    items_.SetLimit(cache_bytes_ - block_bytes);
    const auto* table = options_.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    table->block_cache->SetCapacity(block_bytes);
  });
}

void RocksEngine::CountQuery() {
  if (++queries_ % kQueriesPerCacheDivision != 0) return;
  const size_t before = BlockCacheBytes(cache_bytes_, 0, queries_ - kQueriesPerCacheDivision);
  if (BlockCacheBytes(cache_bytes_, 0, queries_) != before) DivideCache();
}

// The engine is behind if the next generation could be full before this one is written out.
void RocksEngine::LookAtHurry() {
  const size_t next = layers_.frozen_bytes() > 0 ? layers_.active_bytes() : 0;
  if (next >= generation_bytes_ / 2 || layers_.frozen_bytes() > 3 * generation_bytes_ / 2) {
    urgency_ = Urgency::kBehind;
  } else {
    urgency_ = writing_out_ || !after_write_out_.empty() ? Urgency::kFlush : Urgency::kNone;
  }
}

// A flush still gives way to requests, since a node also flushes by itself when writes pause.
Pacer RocksEngine::MaintenancePacer() {
  return Pacer([this] {
    const Urgency urgency = urgency_;
    if (urgency == Urgency::kNone) return Pacer::kRestPieces;
    const bool yields = urgency == Urgency::kFlush && pace_->Busy(CompactionPace::Clock::now());
    return yields ? Pacer::kRestPieces : 0;
  });
}

void RocksEngine::Freeze() {
  Generation next = std::exchange(spare_, nullptr);
  if (next == nullptr) next = std::make_shared<WriteTable>(generation_bytes_);
  Generation generation = layers_.Freeze(std::move(next));
  LookAtHurry();
  maintenance_.SubmitAlways(
      [this, generation = std::move(generation),
       directory = absl::StrCat(InstallDirectory(directory_), "/", staged_++)]() mutable {
        const WriteOutWaits waits{closing_, MaintenancePacer(),
                                  [this](bool full) {
                                    no_space_ = full;
                                    Answer([this] { CheckSpace(); });
                                  },
                                  [this] { abandoned_.Discard(); },
                                  [this] { return repairer_.pausing(); }};
        // None after one that failed: its applied rows would cover the lost generation too, and a
        // restart would not apply that again.
        if (written_out_.ok()) {
          written_out_ = WriteOut(db_.get(), options_, directory, *generation, items_, waits);
          damage_.Review();
        }
        Answer([this, generation = std::move(generation), status = written_out_] {
          WrittenOut(generation, status);
        });
      });
}

void RocksEngine::MakeSpare() {
  if (spare_ != nullptr || std::exchange(making_spare_, true)) return;
  maintenance_.SubmitAlways([this] {
    auto spare = std::make_shared<WriteTable>(generation_bytes_);
    spare->Touch();
    Answer([this, spare = std::move(spare)]() mutable {
      making_spare_ = false;
      spare_ = std::move(spare);
    });
  });
}

void RocksEngine::WrittenOut(const Generation& generation, const absl::Status& status) {
  // Not RocksDB's own code: a replica takes DataLoss for damage to its group alone, but this ends
  // the node.
  if (failure_.ok() && !status.ok()) {
    failure_ = absl::AbortedError(absl::StrCat("the engine failed: ", status.message()));
  }
  // Later generations must not be reported without this one. Waiting writers learn of the failure.
  if (!failure_.ok()) return CheckWritable();
  Destroy(layers_.WrittenOut());
  DivideCache();
  LookAtHurry();
  if (listener_) {
    for (const auto& [group, index] : generation->applied()) listener_(group, index);
  }
  CheckWritable();
}

void RocksEngine::Destroy(Generation generation) {
  ++layers_dropped_;
  if (generation == nullptr) return;
  maintenance_.SubmitAlways([this, generation = std::move(generation)] {
    if (generation.use_count() != 1) return;  // A view still has it.
    // Releasing a copy synchronises with the threads that released theirs before.
    Generation(generation).reset();
    generation->Destroy(MaintenancePacer());
  });
}

void RocksEngine::WhenWritable(Task task) {
  when_writable_.push_back(std::move(task));
  // The stall may have ended since the refusal.
  Answer([this] { CheckWritable(); });
}

void RocksEngine::CheckWritable() {
  if (when_writable_.empty() || (failure_.ok() && Stalled())) return;
  for (Task& task : std::exchange(when_writable_, {})) task();
}

void RocksEngine::Scan(KeyRange range, ScanOptions options, Scanned done) {
  FASTPATH_CHECK(options.limit_rows >= 1, "a scan returns at least one row");
  View view = options.view != nullptr ? options.view : Pin();  // All steps see one moment.
  const auto* pinned = static_cast<const RocksView*>(view.get());
  rocksdb::ReadOptions read;
  read.snapshot = pinned->snapshot;
  // A query may come again soon. A walk over a table's partitions would only evict other blocks.
  const bool query = OnlyPartitionOf(range).has_value();
  const bool of_table = range.begin.starts_with(static_cast<char>(KeyKind::kData));
  read.fill_cache = of_table ? query : options.limit_rows <= kCachedScanRows;
  if (query) CountQuery();
  pace_->NoteRequest();
  const auto cached = query ? items_.FindRange(range, pinned->range_version()) : std::nullopt;
  auto scan = std::make_shared<RocksScan>(std::move(range), options, pinned->layers);
  scan->Jump(empty_, pinned->moment());
  if (cached.has_value() && scan->MergeCopied(*cached)) {
    if (!scan->result().more) return EndScan(*scan, *pinned, done);
    // The caller may scan on at once, so other work gets its turn first.
    return Answer([this, scan, view = std::move(view), pinned, done = std::move(done)]() mutable {
      EndScan(*scan, *pinned, done);
    });
  }
  if (query) scan->CopyRows();
  RunScan(std::move(scan), read, std::move(view), std::make_shared<Scanned>(std::move(done)));
}

// A step on the executor, for the layers, and one on a reader thread, in turn.
// Never without the disk: near range tombstones RocksDB 7.8's iterator then leaves
// rows out and returns OK instead of Incomplete.
void RocksEngine::RunScan(std::shared_ptr<RocksScan> scan, rocksdb::ReadOptions read, View view,
                          std::shared_ptr<Scanned> done) {
  const auto& pinned = static_cast<const RocksView&>(*view);
  scan->Jump(empty_, pinned.moment());
  if (scan->finished()) return EndScan(*scan, pinned, *done);
  scan->Prepare();
  RunOn(
      scan_readers_,
      [this, scan, read, view = std::move(view), done]() mutable {
        rocksdb::Status status = scan->Merge(db_.get(), read, damage_);
        // The view is released on the executor, like every call.
        Answer([this, scan = std::move(scan), read, view = std::move(view), done = std::move(done),
                status = std::move(status)]() mutable {
          if (!status.ok()) return (*done)(FromRocks(status));
          RunScan(std::move(scan), read, std::move(view), std::move(done));
        });
      },
      done);
}

// A cached range has RocksDB's rows from before the first generation that any view of its version
// has among its layers. So it is offered only if nothing has entered RocksDB in this version.
void RocksEngine::EndScan(RocksScan& scan, const RocksView& view, Scanned& done) {
  const bool unchanged =
      view.dropped == layers_dropped_ && layers_.frozen_bytes() == 0 && ingests_ == 0;
  if (scan.stepped_over() >= kSlowScanSteps + scan.result().rows.size()) {
    reclaimer_.SteppedOver(scan.passed(), scan.stepped_over());
  } else if (const auto copied = unchanged ? scan.Copied() : std::nullopt) {
    items_.OfferRange(scan.range(), view.range_version(), *copied);
  }
  if (scan.stepped_over() >= kStepsToRemember && OnlyPartitionOf(scan.range()).has_value()) {
    RememberEmpty(scan.BeforeFirstRow(), view);
  }
  done(std::move(scan.result()));
}

// The range was empty in the view. Since then, only an install or a batch can have added a row.
void RocksEngine::RememberEmpty(KeyRange range, const RocksView& view) {
  if (view.dropped != layers_dropped_ || ingests_ != 0) return;
  for (const KeyRange& part : empty_.UnknownParts(range)) {
    if (!layers_.StaysEmpty(view.layers, part)) return;
  }
  empty_.Add(std::move(range), layers_.sequence() + layers_dropped_);
}

void RocksEngine::AfterWriteOut(Done then) {
  after_write_out_.push_back(std::move(then));
  LookAtHurry();
  if (!writing_out_) WriteOutForWaiting();
}

void RocksEngine::WriteOutForWaiting() {
  writing_out_ = !after_write_out_.empty();
  if (!writing_out_) return;
  if (!layers_.active_empty()) Freeze();
  maintenance_.SubmitAlways([this, waiting = std::exchange(after_write_out_, {})]() mutable {
    Answer([this, waiting = std::move(waiting)]() mutable {
      for (Done& then : waiting) then(failure_);
      WriteOutForWaiting();
    });
  });
}

void RocksEngine::Flush(Done done) { AfterWriteOut(std::move(done)); }

void RocksEngine::Scrub(Done done) {
  AfterWriteOut([this, done = std::move(done)](absl::Status written) mutable {
    if (!written.ok()) return done(std::move(written));
    std::vector<std::shared_ptr<InstallFiles>> installs;
    for (const std::weak_ptr<InstallFiles>& install : installs_) {
      if (auto files = install.lock()) installs.push_back(std::move(files));
    }
    maintenance_.SubmitAlways([this, installs, done = std::move(done)]() mutable {
      scrubber_.SubmitAlways([this, status = RemoveInstallLeftovers(directory_, installs),
                              done = std::move(done)]() mutable {
        if (status.ok()) status = RewriteFiles();
        Answer([status, done = std::move(done)]() mutable { done(std::move(status)); });
      });
    });
  });
}

// A failure may show damage that was not known, and that an install has covered already.
absl::Status RocksEngine::RewriteFiles() {
  for (int attempt = 1;; ++attempt) {
    absl::Status status = ScrubFiles(db_.get(), closing_);
    damage_.Review();
    if (!absl::IsDataLoss(status)) return status;
    repairer_.SurveySuspects();
    if (attempt == kScrubAttempts || !damage_.ranges().empty()) return status;
  }
}

uint64_t RocksEngine::Bytes(const KeyRange& range, size_t rows) {
  size_t seen = 0;
  uint64_t bytes = BytesInFiles(db_.get(), range);
  for (const Generation& layer : layers_.Now().layers) {
    layer->Visit(range, false, WriteTable::kNewest, [&](WriteTable::Row row) {
      bytes += row.key.size() + (row.value != nullptr ? row.value->size() : 0);
      return ++seen < rows;
    });
  }
  return bytes;
}

// A small install goes through the table, like any batch, and shares its flush with
// other writes. Files of its own would cost a dozen syncs.
class RocksEngine::RocksInstaller : public Installer {
 public:
  RocksInstaller(RocksEngine* engine, std::vector<KeyRange> ranges, std::string directory)
      : engine_(engine),
        token_(engine->token_),
        check_(std::move(ranges)),
        directory_(std::move(directory)) {}

  ~RocksInstaller() override {
    auto alive = token_.lock();
    if (!alive || alive->engine == nullptr || files_ == nullptr) return;
    engine_->Abandon(std::move(files_));
  }

  void Add(std::vector<KeyValue> rows, Done done) override {
    if (status_.ok()) status_ = check_.Accept(rows);
    if (!status_.ok()) return AnswerStatus(std::move(done));
    if (files_ == nullptr) {
      for (const auto& [key, value] : rows) held_bytes_ += key.size() + value.size();
      held_.insert(held_.end(), std::make_move_iterator(rows.begin()),
                   std::make_move_iterator(rows.end()));
      if (held_bytes_ <= engine_->table_install_bytes_) return AnswerStatus(std::move(done));
      files_ = engine_->NewInstallFiles(directory_, check_.ranges());
      rows = std::exchange(held_, {});
    }
    AddToFiles(std::move(rows), std::move(done));
  }

  void Commit(Done done) override {
    if (status_.ok() && engine_->full()) status_ = NoSpaceForInstall();
    if (!status_.ok()) {
      if (files_ != nullptr) engine_->Abandon(std::move(files_));
      return AnswerStatus(std::move(done));
    }
    if (files_ == nullptr) {
      PutHeld();
      engine_->AfterWriteOut(std::move(done));
    } else {
      auto commit = std::make_shared<FileCommit>();
      commit->files = std::move(files_);
      commit->ranges = check_.ranges();
      commit->applied = check_.applied();
      commit->done = std::move(done);
      engine_->CommitFiles(std::move(commit));
    }
    status_ = absl::FailedPreconditionError("install: committed already");
  }

 private:
  void AnswerStatus(Done done) {
    engine_->Answer([status = status_, done = std::move(done)]() mutable { done(status); });
  }

  // Also while writes are stalled: it is small, and the group cannot go on without it.
  void PutHeld() {
    WriteBatch batch;
    for (const KeyRange& range : check_.ranges()) batch.DeleteRange(range);
    for (auto& [key, value] : held_) batch.Put(std::move(key), std::move(value));
    engine_->Apply(std::move(batch));
  }

  void AddToFiles(std::vector<KeyValue> rows, Done done) {
    auto shared = std::make_shared<Done>(std::move(done));
    engine_->RunOn(
        engine_->maintenance_,
        [engine = engine_, files = files_, rows = std::move(rows), shared]() mutable {
          engine->Answer(
              [shared = std::move(shared), status = files->Add(rows)] { (*shared)(status); });
        },
        shared);
  }

  RocksEngine* engine_;
  std::weak_ptr<Token> token_;
  InstallCheck check_;
  const std::string directory_;
  absl::Status status_;
  std::vector<KeyValue> held_;  // While they are few.
  size_t held_bytes_ = 0;
  std::shared_ptr<InstallFiles> files_;  // Null until they are many, and once committed.
};

std::shared_ptr<InstallFiles> RocksEngine::NewInstallFiles(const std::string& directory,
                                                           const std::vector<KeyRange>& ranges) {
  auto files = std::make_shared<InstallFiles>(directory, ranges, options_);
  std::erase_if(installs_, [](const auto& install) { return install.expired(); });
  installs_.push_back(files);
  return files;
}

void RocksEngine::Abandon(std::shared_ptr<InstallFiles> files) {
  abandoned_.Add(std::move(files));
  maintenance_.SubmitAlways([this] { abandoned_.Discard(); });
}

void RocksEngine::CommitFiles(std::shared_ptr<FileCommit> commit) {
  commits_.push_back(commit);
  AfterWriteOut([this, commit = std::move(commit)](absl::Status status) mutable {
    if (status.ok()) return Ingest(std::move(commit));
    if (!commit->Claim()) return;
    std::erase(commits_, commit);
    commit->done(std::move(status));
  });
}

// An install that waits behind a write-out without space must not keep that space itself.
void RocksEngine::CheckSpace() {
  CheckWritable();
  if (!no_space_) return;
  for (const std::shared_ptr<FileCommit>& commit : std::exchange(commits_, {})) {
    if (!commit->Claim()) continue;
    Abandon(std::move(commit->files));
    Done done = std::move(commit->done);  // Destroyed here, not with the commit's last owner.
    done(NoSpaceForInstall());
  }
}

// Everything written before is in RocksDB by now. Neither the generation kept for Gets nor the
// item cache may answer for the ranges once they are replaced there.
void RocksEngine::Ingest(std::shared_ptr<FileCommit> commit) {
  Destroy(layers_.Forget());
  for (const KeyRange& range : commit->ranges) items_.Forget(range);
  empty_.Clear();
  ++ingests_;
  maintenance_.SubmitAlways([this, commit = std::move(commit)]() mutable {
    if (!commit->Claim()) return Answer([this] { --ingests_; });
    std::erase_if(commit->ranges, [this](const KeyRange& range) {
      return BytesInFiles(db_.get(), range) < kReplacedBytes;
    });
    const absl::Status status = commit->files->Ingest(db_.get(), damage_.ranges());
    damage_.Review();
    for (KeyRange& replaced : commit->ranges) reclaimer_.Deleted(std::move(replaced));
    Answer([this, commit = std::move(commit), status] {
      Destroy(layers_.Forget());
      --ingests_;
      std::erase(commits_, commit);
      rows_deleted_ = true;
      const auto& applied = commit->applied;
      if (status.ok() && applied && listener_) listener_(applied->first, applied->second);
      commit->done(status);
    });
  });
}

std::unique_ptr<Installer> RocksEngine::NewInstall(std::vector<KeyRange> ranges) {
  return std::make_unique<RocksInstaller>(
      this, std::move(ranges), absl::StrCat(InstallDirectory(directory_), "/", staged_++));
}

// Files that enter an empty database leave its sequence number at 0. RocksDB 7.8 then drops their
// rows in a compaction, if a snapshot with that number still exists. This uses up one number, and
// leaves no file.
rocksdb::Status LeaveSequenceZero(rocksdb::DB& db) {
  if (db.GetLatestSequenceNumber() > 0) return rocksdb::Status::OK();
  const rocksdb::Slice unused(kUnusedKey, sizeof(kUnusedKey));
  rocksdb::WriteOptions write;
  write.disableWAL = true;
  rocksdb::CompactRangeOptions compact;
  compact.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  const rocksdb::Status deleted = db.Delete(write, unused);
  return deleted.ok() ? db.CompactRange(compact, &unused, &unused) : deleted;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const std::string& directory,
                                                        RocksOptions options, Executor* executor) {
  const absl::StatusOr<bool> created = CreateDurableDirectories(directory);
  if (!created.ok()) return created.status();
  std::shared_ptr<rocksdb::FileSystem> files =
      options.env != nullptr ? options.env->GetFileSystem()
                             : WithCachedReads(rocksdb::FileSystem::Default());
  if (options.max_open_files != 0) files = WithDescriptorLimit(files, options.max_open_files);
  RocksHooks hooks{.env = RocksEnv(files)};
  rocksdb::Options rocks_options = RocksDbOptions(options, hooks.env.get());
  rocks_options.info_log = OpenRocksLog(directory);
  rocks_options.listeners = {hooks.starved, hooks.damaged};
  hooks.pace = CompactionPace::AddTo(rocks_options);
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status = OpenDespiteDamage(rocks_options, directory, db, RocksAccess::kReadWrite);
  if (status.ok()) status = LeaveSequenceZero(*db);
  if (!status.ok()) {
    absl::Status mapped = FromRocks(status);
    return absl::Status(mapped.code(), absl::StrCat(directory, ": ", mapped.message()));
  }
  // Only the owner of the database's lock may remove them.
  absl::Status cleaned = RemoveInstallLeftovers(directory);
  if (!cleaned.ok()) return cleaned;
  return std::make_unique<RocksEngine>(directory, rocks_options, options, std::move(db),
                                       std::move(hooks), executor);
}

}  // namespace fastpath::storage
