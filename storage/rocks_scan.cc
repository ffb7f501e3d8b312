#include "storage/rocks_scan.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "raft/check.h"
#include "raft/codec.h"
#include "rocksdb/perf_context.h"
#include "storage/partition_filter.h"

namespace fastpath::storage {
namespace {

// Limit for one step through the layers: bounds the copying on the executor. A few more
// than a small scan wants, for those that turn out to be deleted. If that is not enough, the steps
// grow.
constexpr size_t kStepRows = 4096;
constexpr size_t kSpareRows = 32;
constexpr size_t kStepGrowth = 4;
// Often there is one row to skip, or none.
constexpr size_t kNextsBeforeSeek = 4;
constexpr size_t kCopiedRowsLimitBytes = 15u << 10;  // The item cache takes no more.

using TableFilter = std::function<bool(const rocksdb::TableProperties&)>;

// Since RocksDB 11.9 the option is a pointer, so `filter` must outlive the iterator.
template <typename Option>
void SetTableFilter(Option& option, TableFilter& filter) {
  if constexpr (std::is_pointer_v<Option>) {
    option = &filter;
  } else {
    option = std::move(filter);
  }
}

class ScanReads final : public CheckedReads {
 public:
  explicit ScanReads(const SkippedBlocks& skipped) : skipped_(skipped) {}

 private:
  bool Supply(const Block& block) override {
    if (!skipped_.Has(block.file, block.offset)) return false;
    block.Clear();
    return true;
  }

  const SkippedBlocks& skipped_;
};

std::string_view TakeCopiedText(std::string_view& copied) {
  uint64_t size = 0;
  FASTPATH_CHECK(raft::TakeVarint(copied, size) && size <= copied.size(), "copied rows are whole");
  return std::exchange(copied, copied.substr(size)).substr(0, size);
}

void AppendCopiedText(std::string& copied, std::string_view text) {
  raft::PutVarint(copied, text.size());
  copied.append(text);
}

}  // namespace

RocksScan::RocksScan(KeyRange range, const ScanOptions& options, LayerView layers)
    : range_(std::move(range)),
      rest_(range_),
      passed_(range_),
      reverse_(options.reverse),
      skip_to_(options.skip_to),
      limit_rows_(options.limit_rows),
      limit_bytes_(options.limit_bytes),
      step_rows_(std::min(std::min(limit_rows_, kStepRows) + kSpareRows, kStepRows)),
      layers_(std::move(layers)),
      finished_(rest_.begin >= rest_.end) {
  FASTPATH_CHECK(!reverse_ || !skip_to_, "a scan skips forwards only");
}

void RocksScan::Jump(const EmptyRanges& empty, uint64_t moment) {
  if (finished_) return;
  const std::optional<KeyRange> before = begun_ && copied_ ? std::optional(rest_) : std::nullopt;
  empty.Jump(rest_, reverse_, moment);
  finished_ = rest_.begin >= rest_.end;
  if (!begun_) passed_ = rest_;
  if (before.has_value() && *before != rest_) copied_.reset();
}

void RocksScan::Prepare() {
  step_ = ReadLayers(layers_, rest_, reverse_, step_rows_, limit_bytes_);
  if (step_.range != skipped_for_) skipped_ = {};
}

KeyRange RocksScan::BeforeFirstRow() const {
  if (result_.rows.empty()) return range_;
  const std::string& first = result_.rows.front().first;
  return reverse_ ? KeyRange{first + '\0', range_.end} : KeyRange{range_.begin, first};
}

bool RocksScan::Before(const rocksdb::Slice& a, const std::string& b) const {
  const int order = a.compare(b);
  return reverse_ ? order > 0 : order < 0;
}

bool RocksScan::Deleted(const rocksdb::Slice& key) const {
  return std::any_of(step_.deleted.begin(), step_.deleted.end(), [&](const KeyRange& range) {
    return key.compare(range.begin) >= 0 && key.compare(range.end) < 0;
  });
}

bool RocksScan::Take(std::string key, std::string value) {
  const bool full = result_.rows.size() >= limit_rows_ || bytes_ >= limit_bytes_;
  if (full && !result_.rows.empty()) {
    result_.more = finished_ = true;
    (reverse_ ? passed_.begin : passed_.end) = reverse_ ? std::move(key) : std::move(key) + '\0';
    return false;
  }
  bytes_ += key.size() + value.size();
  if (skip_to_) wanted_from_ = skip_to_(key);
  result_.rows.emplace_back(std::move(key), std::move(value));
  return true;
}

void RocksScan::Skip(rocksdb::Iterator& at, LayerRows::Rows::iterator& layer) {
  const auto unwanted = [&] { return at.Valid() && at.key().compare(wanted_from_) < 0; };
  for (size_t i = 0; i < kNextsBeforeSeek && unwanted(); ++i) at.Next();
  if (unwanted()) at.Seek(wanted_from_);
  while (layer != step_.rows.end() && layer->first < wanted_from_) ++layer;
}

void RocksScan::CopyRows() {
  if (!skip_to_ && !finished_) copied_.emplace();
}

void RocksScan::Pass(rocksdb::Iterator& at) {
  if (copied_ && copied_->size() + at.key().size() + at.value().size() > kCopiedRowsLimitBytes) {
    copied_.reset();
  }
  if (copied_) {
    AppendCopiedText(*copied_, at.key().ToStringView());
    AppendCopiedText(*copied_, at.value().ToStringView());
  }
  reverse_ ? at.Prev() : at.Next();
}

std::optional<std::string> RocksScan::Copied() const {
  if (!copied_) return std::nullopt;
  std::string copied;
  AppendCopiedText(copied, passed_.begin);
  AppendCopiedText(copied, passed_.end);
  return std::move(copied) + *copied_;
}

// A scan in the other direction has copied the rows in the other order, so they are sorted here.
void RocksScan::AddCopied(std::string_view copied) {
  LayerRows::Rows& rows = step_.rows;
  const std::ptrdiff_t of_layers = std::ssize(rows);
  while (!copied.empty()) {
    const std::string_view key = TakeCopiedText(copied);
    const std::string_view value = TakeCopiedText(copied);
    if (key < step_.range.begin || key >= step_.range.end) continue;
    rows.emplace_back(key, Deleted(key) ? std::nullopt : std::optional<std::string>(value));
  }
  const auto before = [this](const auto& a, const auto& b) { return Before(a.first, b.first); };
  const auto middle = rows.begin() + of_layers;
  if (middle != rows.end() && before(rows.back(), *middle)) std::reverse(middle, rows.end());
  if (of_layers == 0) return;
  std::inplace_merge(rows.begin(), middle, rows.end(), before);
  // Of equal keys, the layer's row is first, and hides the other.
  rows.erase(std::ranges::unique(rows, {}, &LayerRows::Rows::value_type::first).begin(),
             rows.end());
}

bool RocksScan::MergeCopied(std::string_view copied) {
  const std::string_view begin = TakeCopiedText(copied), end = TakeCopiedText(copied);
  const KeyRange known{std::string(std::max<std::string_view>(begin, rest_.begin)),
                       std::string(std::min<std::string_view>(end, rest_.end))};
  const bool has_start = reverse_ ? known.end == rest_.end : known.begin == rest_.begin;
  if (skip_to_ || !has_start || known.begin >= known.end) return false;
  step_ = ReadLayers(layers_, known, reverse_, step_rows_, limit_bytes_);
  AddCopied(copied);
  LayerRows::Rows& rows = step_.rows;
  const auto live =
      std::ranges::count_if(rows, [](const auto& row) { return row.second.has_value(); });
  if (step_.range != rest_ && static_cast<size_t>(live) <= limit_rows_) return false;
  result_.rows.reserve(std::min(rows.size(), limit_rows_));
  for (auto& [key, value] : rows) {
    if (!value) {
      ++stepped_over_;
    } else if (!Take(std::move(key), *std::move(value))) {
      break;
    }
  }
  finished_ = true;
  return true;
}

void RocksScan::MergeRows(rocksdb::Iterator* at) {
  reverse_ ? at->SeekToLast() : at->SeekToFirst();
  auto layer = step_.rows.begin();
  bool room = true;
  if (!begun_) result_.rows.reserve(std::min(limit_rows_, kSpareRows));
  while (room && (at->Valid() || layer != step_.rows.end())) {
    const bool below =
        at->Valid() && (layer == step_.rows.end() || Before(at->key(), layer->first));
    if (below) {
      const bool deleted = Deleted(at->key());
      if (!deleted) room = Take(at->key().ToString(), at->value().ToString());
      stepped_over_ += deleted ? 1 : 0;
      Pass(*at);
    } else {
      if (layer->second) room = Take(layer->first, *std::move(layer->second));
      stepped_over_ += layer->second ? 0 : 1;
      if (at->Valid() && at->key().compare(layer->first) == 0) {  // Hidden by the layer's row.
        Pass(*at);
      }
      ++layer;
    }
    if (skip_to_) Skip(*at, layer);
  }
}

rocksdb::Status RocksScan::ReadStep(rocksdb::DB* db, rocksdb::ReadOptions& read) {
  const rocksdb::Slice lower(step_.range.begin), upper(step_.range.end);
  read.iterate_lower_bound = &lower;
  read.iterate_upper_bound = &upper;
  read.fill_cache = read.fill_cache && skipped_.empty();
  TableFilter filter;
  if (const std::optional<PartitionDigest> partition = OnlyPartitionOf(step_.range)) {
    filter = [digest = *partition](const rocksdb::TableProperties& table) {
      return MayHold(table, digest);
    };
    SetTableFilter(read.table_filter, filter);
  }
  ScanReads reads(skipped_);
  const std::unique_ptr<rocksdb::Iterator> at(db->NewIterator(read));
  MergeRows(at.get());
  failed_read_ = reads.failure();
  return failed_read_ ? failed_read_->status : at->status();
}

rocksdb::Status RocksScan::Merge(rocksdb::DB* db, rocksdb::ReadOptions read, RocksDamage& damage) {
  const uint64_t& tombstones = rocksdb::get_perf_context()->internal_delete_skipped_count;
  const uint64_t tombstones_before = tombstones;
  const size_t rows_before = result_.rows.size(), bytes_before = bytes_;
  std::string wanted_before = wanted_from_;
  if (rocksdb::Status status = ReadStep(db, read); !status.ok()) {
    RocksFiles::Of(db).Count(status);
    const rocksdb::SequenceNumber view = read.snapshot != nullptr
                                             ? read.snapshot->GetSequenceNumber()
                                             : db->GetLatestSequenceNumber();
    if (!failed_read_ || !damage.LetScanSkip(*failed_read_, step_.range, view, skipped_))
      return status;
    result_.rows.resize(rows_before);
    bytes_ = bytes_before;
    wanted_from_ = std::move(wanted_before);
    result_.more = finished_ = false;
    (reverse_ ? passed_.begin : passed_.end) = reverse_ ? rest_.begin : rest_.end;
    copied_.reset();
    skipped_for_ = step_.range;
    return rocksdb::Status::OK();
  }
  begun_ = true;
  step_rows_ = std::min(step_rows_ * kStepGrowth, kStepRows);
  stepped_over_ += tombstones - tombstones_before;
  (reverse_ ? rest_.end : rest_.begin) = reverse_ ? step_.range.begin : step_.range.end;
  if (skip_to_) rest_.begin = std::max(rest_.begin, wanted_from_);
  finished_ = finished_ || rest_.begin >= rest_.end;
  return rocksdb::Status::OK();
}

}  // namespace fastpath::storage
