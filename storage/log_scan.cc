#include "storage/log_scan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/crc32c.h"
#include "storage/log_segments.h"

namespace fastpath::storage {
namespace {

absl::Status Corrupt(const std::string& segment, uint64_t offset, const std::string& why) {
  return absl::DataLossError(
      absl::StrCat("log corrupt: segment ", segment, " offset ", offset, ": ", why));
}

// Which scan begins with a batch of each generation.
absl::StatusOr<std::map<uint64_t, size_t>> ByGeneration(const std::vector<SegmentScan>& scans) {
  std::map<uint64_t, size_t> by_generation;
  for (size_t i = 0; i < scans.size(); ++i) {
    if (scans[i].batches.empty()) continue;
    const uint64_t generation = scans[i].batches[0].generation;
    if (!by_generation.emplace(generation, i).second) {
      return Corrupt(scans[i].name, 0, absl::StrCat("generation ", generation, " occurs twice"));
    }
  }
  return by_generation;
}

// The newest segment's valid batches end at `newest.end()`. Headers that know of
// durable bytes beyond it, there or in a later segment, prove a loss.
absl::Status CheckTail(const std::vector<SegmentScan>& scans, const SegmentScan* newest) {
  const uint64_t generation = newest == nullptr ? 0 : newest->batches[0].generation;
  for (const SegmentScan& scan : scans) {
    for (const BatchHeader& header : scan.headers) {
      if (header.generation < generation) continue;
      if (header.through.generation == generation && newest != nullptr &&
          header.through.offset > newest->end()) {
        return Corrupt(newest->name, newest->end(),
                       absl::StrCat("a later batch, in ", scan.name, " at ", header.offset,
                                    ", was written after it was durable"));
      }
      if (header.generation > generation && header.through.generation > generation) {
        return Corrupt(scan.name, 0,
                       absl::StrCat("a later batch, at ", header.offset,
                                    ", was written after it was durable"));
      }
    }
  }
  return absl::OkStatus();
}

// A later generation outdates the record: a crash came before the next one, or an older release
// has continued the log. The recorded file may have been reused since.
absl::Status CheckRecordedEnd(const std::vector<SegmentScan>& scans, const SegmentScan* newest,
                              const RecordedEnd& recorded) {
  const LogPosition end = recorded.position;
  if (newest != nullptr && newest->batches[0].generation > end.generation) return absl::OkStatus();
  const std::string name = SegmentName(recorded.segment);
  const auto scan = std::ranges::find(scans, name, &SegmentScan::name);
  if (scan == scans.end()) {
    return absl::DataLossError(absl::StrCat("log corrupt: its newest segment, ", name,
                                            ", is missing. The file ", kLogEndFile, " names it"));
  }
  if (scan->bytes < recorded.file_bytes) {
    return Corrupt(name, scan->bytes,
                   absl::StrCat("the file ends here, but had ", recorded.file_bytes,
                                " bytes according to the file ", kLogEndFile));
  }
  const bool same = !scan->batches.empty() && scan->batches[0].generation == end.generation;
  if (same && scan->end() >= end.offset) return absl::OkStatus();
  return Corrupt(name, same ? scan->end() : 0,
                 absl::StrCat("the valid batches end here, but were durable up to offset ",
                              end.offset, " according to the file ", kLogEndFile));
}

// It follows the newest segment's valid batches, or begins a later segment.
std::optional<LogVerdict::TornTail> FindTornTail(const std::vector<SegmentScan>& scans,
                                                 const SegmentScan* newest) {
  const uint64_t generation = newest == nullptr ? 0 : newest->batches[0].generation;
  for (size_t i = 0; i < scans.size(); ++i) {
    if (&scans[i] == newest && newest->torn) return {{i, {generation, newest->end()}}};
    for (const BatchHeader& header : scans[i].headers) {
      if (header.generation > generation) return {{i, {header.generation, header.offset}}};
    }
  }
  return std::nullopt;
}

bool IsBoundary(const SegmentScan& scan, uint64_t offset) {
  return std::any_of(scan.batches.begin(), scan.batches.end(),
                     [&](const BatchHeader& batch) { return batch.end() == offset; });
}

}  // namespace

bool BatchIsWhole(const BatchHeader& header, std::string_view bytes,
                  const std::function<void(const TakenRecord&)>& visit) {
  if (bytes.size() < kBatchHeaderBytes || bytes.size() - kBatchHeaderBytes < header.body_bytes) {
    return false;
  }
  std::string_view in = bytes.substr(kBatchHeaderBytes, header.body_bytes);
  uint64_t offset = header.offset + kBatchHeaderBytes;
  uint32_t crc = 0;
  for (uint32_t i = 0; i < header.records; ++i) {
    const std::string_view crc_field = in.substr(0, 4);
    std::optional<TakenRecord> record = TakeRecord(in, header.generation, offset);
    if (!record) return false;
    crc = ExtendCrc32c(crc, crc_field);
    if (visit) visit(*record);
  }
  return in.empty() && crc == header.body_crc;
}

SegmentScanner::SegmentScanner(std::string name, Visit visit)
    : scan_{.name = std::move(name)}, visit_(std::move(visit)) {}

// Only a batch that spans pieces is copied.
void SegmentScanner::Add(std::string_view piece) {
  scan_.bytes += piece.size();
  while (!held_.empty() && !piece.empty()) {
    const std::string_view more = piece.substr(0, wanted_bytes_ - held_.size());
    held_ += more;
    piece.remove_prefix(more.size());
    held_.erase(0, Scan(held_, /*last=*/false));
  }
  if (held_.empty()) held_ = piece.substr(Scan(piece, /*last=*/false));
}

SegmentScan SegmentScanner::Finish() {
  Scan(held_, /*last=*/true);
  return std::move(scan_);
}

bool SegmentScanner::Continues(const BatchHeader& header) const {
  return header.offset == scan_.end() && header.format == kLogFormat &&
         (scan_.batches.empty() || scan_.batches[0].generation == header.generation);
}

size_t SegmentScanner::Scan(std::string_view bytes, bool last) {
  std::string_view rest = bytes;
  while (!rest.empty()) {
    const std::optional<BatchHeader> header = DecodeBatchHeader(rest, offset_);
    const bool continues = header && Continues(*header);
    wanted_bytes_ = continues ? header->end() - offset_ : kLogAlignment;
    if (!last && rest.size() < wanted_bytes_) break;
    if (header) scan_.headers.push_back(*header);
    const auto visit = [&](const TakenRecord& taken) {
      if (visit_) visit_(*header, taken);
    };
    const bool whole = continues && BatchIsWhole(*header, rest, visit);
    if (whole) {
      scan_.batches.push_back(*header);
    } else if (offset_ > 0 && offset_ == scan_.end()) {
      scan_.torn = BatchWasBegun(rest, {scan_.batches[0].generation, offset_});
    }
    // Inside a valid batch nothing is a header, whatever it looks like.
    const uint64_t step = whole ? wanted_bytes_ : kLogAlignment;
    offset_ += step;
    rest.remove_prefix(std::min<uint64_t>(step, rest.size()));
  }
  return bytes.size() - rest.size();
}

absl::StatusOr<LogVerdict> JudgeLog(const std::vector<SegmentScan>& scans,
                                    const std::optional<RecordedEnd>& recorded) {
  LogVerdict verdict;
  for (const SegmentScan& scan : scans) {
    for (const BatchHeader& header : scan.headers) {
      if (header.format != kLogFormat) {
        return absl::FailedPreconditionError(absl::StrCat("log segment ", scan.name, " has format ",
                                                          header.format, ", of a newer version"));
      }
      verdict.next_generation = std::max(verdict.next_generation, header.generation + 1);
    }
  }
  absl::StatusOr<std::map<uint64_t, size_t>> segments = ByGeneration(scans);
  if (!segments.ok()) return segments.status();
  const SegmentScan* newest = segments->empty() ? nullptr : &scans[segments->rbegin()->second];
  absl::Status tail = CheckTail(scans, newest);
  if (recorded) tail.Update(CheckRecordedEnd(scans, newest, *recorded));
  if (!tail.ok()) return tail;
  verdict.torn_tail = FindTornTail(scans, newest);
  if (newest == nullptr) return verdict;

  const uint64_t first_live = newest->batches.back().first_live;
  LogPosition at{newest->batches[0].generation, newest->end()};
  while (at.generation != 0 && at.generation >= first_live) {
    auto found = segments->find(at.generation);
    if (found == segments->end()) {
      return absl::DataLossError(absl::StrCat("log corrupt: the segment of generation ",
                                              at.generation, " is missing or damaged at offset 0"));
    }
    const SegmentScan& scan = scans[found->second];
    if (!IsBoundary(scan, at.offset)) {
      return Corrupt(scan.name, std::min(scan.end(), at.offset),
                     absl::StrCat("the log continues after offset ", at.offset));
    }
    verdict.chain.push_back({found->second, at.generation, at.offset});
    at = scan.batches[0].through;
  }
  std::reverse(verdict.chain.begin(), verdict.chain.end());
  return verdict;
}

std::vector<LogVerdict::Part> ExpectedChain(const std::vector<std::optional<BatchHeader>>& heads,
                                            size_t newest, const SegmentScan& scan) {
  std::map<uint64_t, size_t> older;
  for (size_t i = 0; i < heads.size(); ++i) {
    if (heads[i] && i != newest) older.emplace(heads[i]->generation, i);
  }
  std::vector<LogVerdict::Part> chain{{newest, scan.batches[0].generation, scan.end()}};
  LogPosition at = scan.batches[0].through;
  while (at.generation != 0 && at.generation >= scan.batches.back().first_live) {
    const auto file = older.extract(at.generation);
    if (file.empty()) break;
    chain.push_back({file.mapped(), at.generation, at.offset});
    at = heads[file.mapped()]->through;
  }
  std::reverse(chain.begin(), chain.end());
  return chain;
}

}  // namespace fastpath::storage
