#include "partition/read/ranges.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/admission.h"
#include "partition/expression/evaluate.h"
#include "partition/known_fields.h"
#include "partition/model/capacity.h"
#include "partition/model/key.h"
#include "partition/model/key_range.h"
#include "partition/read/page.h"

namespace fastpath::partition {

namespace {

using PageAnswer = StateMachine::PageAnswer;
using ExportAnswer = StateMachine::ExportAnswer;

constexpr uint32_t kExportDefaultBytes = 1u << 20;
constexpr uint32_t kExportLimitBytes = 2u << 20;  // One more item still fits a client frame.

Refusal InvalidRead(absl::string_view why) { return {api::INVALID, ToStd(why)}; }

// Takes the fields that queries and scans share: table, filter, projection and limit.
template <class Request>
std::optional<Refusal> TakeSharedFields(const Catalog& catalog, const Request& request,
                                        PageSpec& spec) {
  if (!FullyKnownTree(request)) {
    return Refusal{api::UNIMPLEMENTED, "the read has a field that this server does not know"};
  }
  const api::Table* table = nullptr;
  if (auto refusal = FindActiveTable(catalog, request.table(), &table)) return refusal;
  spec.table = *table;
  if (absl::Status valid = expression::ValidateProjection(request.projection()); !valid.ok()) {
    return InvalidRead(valid.message());
  }
  if (request.count_only() && request.projection_size() > 0) {
    return InvalidRead("a projection, where only the count is asked for");
  }
  spec.projection = request.projection();
  spec.count_only = request.count_only();
  spec.filtered = request.has_filter();
  spec.filter = request.filter();
  spec.version = catalog.version();
  if (request.limit() > 0) spec.limit_items = request.limit();
  spec.strong = !request.eventual();
  return std::nullopt;
}

template <class Request>
void FillPageCapacity(const Request& request, api::PageResult& result) {
  if (!request.return_capacity()) return;
  result.mutable_capacity()->set_table(request.table());
  result.mutable_capacity()->set_read_half_units(
      model::ReadHalfUnits(result.scanned_bytes(), request.eventual()));
}

// The key of a row of `table`, as requests name it.
api::Key KeyOfRow(const api::Table& table, const std::string& row) {
  const std::optional<storage::DataKeyParts> parts = storage::ParseDataKey(row);
  absl::StatusOr<api::Key> key = model::RequestKeyOfParts(table, parts->keys);
  return key.ok() ? *std::move(key) : api::Key();
}

// Moves the range to after the last page's end.
std::optional<Refusal> StartAfter(const api::QueryRequest& request, PageSpec& spec) {
  if (!request.has_start_after()) return std::nullopt;
  absl::StatusOr<model::EncodedKey> key = model::EncodeKey(spec.table, request.start_after());
  if (!key.ok()) {
    return InvalidRead(
        absl::StrCat("The provided starting key is invalid: ", key.status().message()));
  }
  const std::string row =
      storage::DataKey(spec.table.space(), key->hash, key->partition, key->sort);
  if (row < spec.range.begin || row >= spec.range.end) {
    return InvalidRead(
        "The provided starting key is outside query boundaries based on provided conditions");
  }
  if (spec.reverse) {
    spec.range.end = row;
  } else {
    spec.range.begin = row + '\0';
  }
  return std::nullopt;
}

std::optional<Refusal> LocateQuery(const Catalog& catalog, const api::QueryRequest& request,
                                   PageSpec& spec) {
  if (auto refusal = TakeSharedFields(catalog, request, spec)) return refusal;
  absl::StatusOr<model::KeyPartRange> keys = model::RangeOfQuery(
      spec.table, request.partition(), request.has_sort() ? &request.sort() : nullptr);
  if (!keys.ok()) return InvalidRead(keys.status().message());
  if (request.has_filter()) {
    absl::Status valid = expression::ValidateQueryFilter(spec.table, request.filter());
    if (!valid.ok()) return InvalidRead(valid.message());
  }
  if (!catalog.Owns(storage::BucketOf(keys->hash))) {
    return Refusal{api::WRONG_GROUP, absl::StrCat("the partition key is not in the range of group ",
                                                  catalog.group())};
  }
  spec.reverse = request.reverse();
  spec.range = {storage::DataKey(spec.table.space(), keys->hash, keys->begin, {}),
                storage::DataKey(spec.table.space(), keys->hash, keys->end, {})};
  return StartAfter(request, spec);
}

std::optional<Refusal> CheckStart(const api::ScanRequest& request, const PageSpec& spec,
                                  const model::HashRange& segment, uint64_t first,
                                  std::string* after) {
  if (!request.has_start_after()) return std::nullopt;
  absl::StatusOr<model::EncodedKey> key = model::EncodeKey(spec.table, request.start_after());
  if (!key.ok()) {
    return InvalidRead(
        absl::StrCat("The provided starting key is invalid: ", key.status().message()));
  }
  if (first < segment.first || first > segment.last) {
    return InvalidRead(
        absl::StrCat("The provided starting key is invalid: Invalid ExclusiveStartKey. Please use "
                     "ExclusiveStartKey with correct Segment. TotalSegments: ",
                     std::max(request.total_segments(), 1u), " Segment: ", request.segment()));
  }
  *after = storage::DataKey(spec.table.space(), key->hash, key->partition, key->sort) + '\0';
  return std::nullopt;
}

// `next_hash`: where the segment continues in the next group, or 0 if it ends in this one.
std::optional<Refusal> LocateScan(const Catalog& catalog, const api::ScanRequest& request,
                                  PageSpec& spec, uint64_t* next_hash) {
  if (auto refusal = TakeSharedFields(catalog, request, spec)) return refusal;
  const auto segment = model::HashesOfSegment(request.segment(), request.total_segments());
  if (!segment.ok()) return InvalidRead(segment.status().message());
  if (request.has_filter()) {
    absl::Status valid = expression::ValidateCondition(request.filter());
    if (!valid.ok()) return InvalidRead(valid.message());
  }
  const auto first = model::FirstHashOfScan(request);
  if (!first.ok()) return InvalidRead(first.status().message());
  if (!request.has_start_after() && *first > segment->last) {
    return InvalidRead("start_hash: past the segment");
  }
  std::string after;
  if (auto refusal = CheckStart(request, spec, *segment, *first, &after)) return refusal;
  if (!catalog.Owns(storage::BucketOf(*first))) {
    return Refusal{api::WRONG_GROUP,
                   absl::StrCat("the scan does not begin in group ", catalog.group())};
  }
  // The range ends with the segment or with the group, whichever is first.
  const uint64_t group_last = (uint64_t{catalog.buckets().last} << 48) | (UINT64_MAX >> 16);
  const storage::SpaceId space = spec.table.space();
  spec.range = catalog.DataRange(space);
  spec.range.begin = after.empty() ? storage::DataKey(space, *first, {}, {}) : std::move(after);
  if (segment->last <= group_last && segment->last != UINT64_MAX) {
    spec.range.end = storage::DataKey(space, segment->last + 1, {}, {});
  }
  *next_hash = segment->last > group_last ? group_last + 1 : 0;
  if (request.limit_bytes() > 0) {
    spec.limit_bytes = std::min<uint64_t>(request.limit_bytes(), kPageLimitBytes);
    spec.one_at_least = false;
  }
  return std::nullopt;
}

// Adds to a result the fields that depend on the kind of request, such as where it continues.
using FinishPage = absl::AnyInvocable<void(const Page&, api::PageResult&)>;

// The read keeps no reference to `state`: a snapshot may replace that before the page is complete.
void StartPage(const GroupState& state, storage::Engine* engine, PageSpec spec, Stamp now,
               FinishPage finish, StateMachine::GotPage done) {
  spec.now = now;
  spec.applied = state.applied.stamp;
  const Stamp stamp = state.applied.stamp;
  ReadPage(engine, engine->Pin(), std::move(spec),
           [stamp, finish = std::move(finish),
            done = std::move(done)](absl::StatusOr<Page> page) mutable {
             if (!page.ok()) return done(page.status());
             PageAnswer answer{.needs_time_entry = page->needs_time_entry, .stamp = stamp};
             answer.result = std::move(page->result);
             finish(*page, answer.result);
             done(std::move(answer));
           });
}

}  // namespace

void ReadQuery(const GroupState& state, storage::Engine* engine, const api::QueryRequest& request,
               Stamp now, StateMachine::GotPage done) {
  PageSpec spec;
  std::optional<Refusal> refusal = LocateQuery(state.catalog, request, spec);
  if (refusal.has_value()) return done(PageAnswer{.refusal = std::move(refusal)});
  auto finish = [request, table = spec.table](const Page& page, api::PageResult& result) {
    if (page.more) *result.mutable_last_key() = KeyOfRow(table, page.last_row);
    FillPageCapacity(request, result);
  };
  StartPage(state, engine, std::move(spec), now, std::move(finish), std::move(done));
}

void ReadScan(const GroupState& state, storage::Engine* engine, const api::ScanRequest& request,
              Stamp now, StateMachine::GotPage done) {
  PageSpec spec;
  uint64_t next_hash = 0;
  std::optional<Refusal> refusal = LocateScan(state.catalog, request, spec, &next_hash);
  if (refusal.has_value()) return done(PageAnswer{.refusal = std::move(refusal)});
  auto finish = [request, next_hash, table = spec.table](const Page& page,
                                                         api::PageResult& result) {
    if (!page.last_row.empty()) *result.mutable_last_key() = KeyOfRow(table, page.last_row);
    result.set_more(page.more);
    if (!page.more) result.set_next_hash(next_hash);
    FillPageCapacity(request, result);
  };
  StartPage(state, engine, std::move(spec), now, std::move(finish), std::move(done));
}

// An export scans the whole group without a filter, on any replica. Its resume point is a row's
// key, and its limit counts encoded bytes.
void ReadExport(const GroupState& state, storage::Engine* engine, const api::ExportRequest& request,
                Stamp now, absl::AnyInvocable<void(absl::StatusOr<ExportAnswer>)> done) {
  const api::Table* table = nullptr;
  if (auto refusal = FindActiveTable(state.catalog, request.table(), &table)) {
    return done(ExportAnswer{.refusal = std::move(refusal)});
  }
  PageSpec spec;
  spec.table = *table;
  spec.range = state.catalog.DataRange(table->space());
  if (!request.after().empty()) {
    if (request.after() < spec.range.begin || request.after() >= spec.range.end) {
      return done(ExportAnswer{
          .refusal = Refusal{api::INVALID, "export.after: not a resume point of this group"}});
    }
    spec.range.begin = request.after() + '\0';
  }
  spec.limit_bytes = UINT64_MAX;
  spec.limit_result_bytes = std::min(
      request.limit_bytes() == 0 ? kExportDefaultBytes : request.limit_bytes(), kExportLimitBytes);
  auto after = std::make_shared<std::string>();
  auto finish = [after](const Page& page, api::PageResult&) {
    if (page.more) *after = page.last_row;
  };
  StartPage(state, engine, std::move(spec), now, std::move(finish),
            [after, done = std::move(done)](absl::StatusOr<PageAnswer> page) mutable {
              if (!page.ok()) return done(page.status());
              ExportAnswer answer;
              answer.result.mutable_items()->Swap(page->result.mutable_items());
              answer.result.set_after(std::move(*after));
              done(std::move(answer));
            });
}

std::optional<storage::KeyRange> RowsOf(const Catalog& catalog, const api::QueryRequest& request) {
  PageSpec spec;
  if (LocateQuery(catalog, request, spec).has_value()) return std::nullopt;
  return std::move(spec.range);
}

std::optional<storage::KeyRange> RowsOf(const Catalog& catalog, const api::ScanRequest& request) {
  PageSpec spec;
  uint64_t next_hash = 0;
  if (LocateScan(catalog, request, spec, &next_hash).has_value()) return std::nullopt;
  return std::move(spec.range);
}

}  // namespace fastpath::partition
