#include "partition/read/changes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/auth/session_owner.h"
#include "partition/changes/owed_row.h"
#include "partition/changes/stream_row.h"
#include "partition/model/changes.h"
#include "partition/model/history.h"
#include "partition/model/key_range.h"
#include "partition/protocol/group_id.h"
#include "partition/read/resume.h"
#include "partition/state/admission.h"

namespace fastpath::partition {
namespace {

constexpr size_t kChangePageBytes = 1u << 20;
constexpr int kOtherTablesLimit = 1000;

uint32_t ChangePageRows(uint32_t asked) {
  return asked == 0 ? model::kChangePageRows : std::min(asked, model::kChangePageRows);
}

// The part of a table that a read needs after the call.
api::Table KeySchemaOf(const api::Table& table) {
  api::Table schema;
  *schema.mutable_partition_key() = table.partition_key();
  *schema.mutable_sort_key() = table.sort_key();
  return schema;
}

absl::Status SetStoredKey(const api::Table& schema, std::string_view parts, api::Key& key) {
  absl::StatusOr<api::Key> decoded = model::RequestKeyOfParts(schema, parts);
  if (!decoded.ok()) return absl::DataLossError("the key of a stored change does not decode");
  key = *std::move(decoded);
  return absl::OkStatus();
}

std::optional<Refusal> CheckStreamPosition(const api::Table& table, const api::Stream& stream,
                                           raft::GroupId group, const api::ReadStreamResult& page,
                                           bool eventual) {
  const auto shard = [&] { return absl::StrCat(" of table ", table.name(), " in group ", group); };
  if (page.after() < model::OriginOfShard(stream, page.trimmed())) {
    return Refusal{api::TRIMMED,
                   absl::StrCat("position ", page.after(), shard(), " is in an earlier stream. ",
                                model::kOtherStreamAdvice)};
  }
  if (page.after() < page.begins_after()) {
    return Refusal{api::INVALID, absl::StrCat("read_stream.after: record ", page.after() + 1,
                                              " is before the shard", shard())};
  }
  if (page.after() < page.trimmed()) {
    return Refusal{api::TRIMMED, absl::StrCat("the reader fell behind: records ", page.after() + 1,
                                              " to ", page.trimmed(), shard(), " are gone")};
  }
  if (page.after() > page.last() && !eventual) {
    return Refusal{api::INVALID,
                   absl::StrCat("read_stream.after: there is no record ", page.after(),
                                "; the newest is ", page.last(), ". The position may be in ",
                                "another stream. ", model::kOtherStreamAdvice)};
  }
  return std::nullopt;
}

// A write gets at least its stamp as its restore time, and a transaction at least that of its
// locks. The locks, the tally and the applied stamp are all of the same moment.
Stamp BoundOfJournal(const GroupState& state, const api::Table& table) {
  const storage::KeyRange items = state.catalog.DataRange(table.space());
  const auto& locks = state.locks.by_key();
  Stamp bound = state.applied.stamp;
  for (auto it = locks.lower_bound(items.begin); it != locks.end() && it->first < items.end; ++it) {
    bound = std::min(bound, it->second.stamp - 1);
  }
  return bound;
}

// Requires a shard that no split has closed.
void AddOtherJournals(const GroupState& state, const api::ReadStreamRequest& request,
                      api::ReadStreamResult& page) {
  for (const std::string& name : request.other_tables()) {
    const api::Table* table = nullptr;
    const bool told = !FindActiveTable(state.catalog, name, &table) && table->has_journal() &&
                      !table->journal().closed() &&
                      BoundOfJournal(state, *table) == state.applied.stamp;
    page.add_other_spaces(told ? table->journal().space() : 0);
    page.add_other_lasts(told ? TallyOf(state.tallies, table->journal().space()).last() : 0);
  }
}

Refusal StreamReplaced(const api::Table& table) {
  return {api::STREAM_NOT_FOUND, absl::StrCat("table ", table.name(), " has another stream now. ",
                                              model::kOtherStreamAdvice)};
}

std::optional<Refusal> CheckStreamSpace(const api::Table& table, const api::Stream* stream,
                                        const api::ReadStreamRequest& request) {
  if (stream != nullptr && request.space() == stream->space()) return std::nullopt;
  if (stream != nullptr && request.space() == 0 && !request.journal()) return std::nullopt;
  if (stream != nullptr && !request.journal()) return StreamReplaced(table);
  const char* has = !request.journal()  ? "no stream"
                    : stream == nullptr ? "no journal"
                                        : "another journal now";
  return Refusal{api::STREAM_NOT_FOUND, absl::StrCat("table ", table.name(), " has ", has)};
}

// Whether a newer stream had replaced this one before the split, which may be null.
bool WasReplacedAt(const Lineage::Split* split, const GroupState& state,
                   const api::Stream& stream) {
  if (split == nullptr || !stream.closed()) return false;
  bool newer = false;
  for (const api::Stream* each : model::PublicStreamsOf(*state.catalog.FindOwner(stream.space()))) {
    if (newer && Lineage::EndOf(split, each->space()) != nullptr) return true;
    newer = newer || each->space() == stream.space();
  }
  return false;
}

// Fills all of the result but the records.
std::optional<Refusal> BeginStreamPage(const GroupState& state, const api::Table& table,
                                       const api::ReadStreamRequest& request,
                                       api::ReadStreamResult& page) {
  const api::Stream* stream = model::StreamToRead(table, request);
  const uint32_t splits = SplitsOfId(request.group());
  if (splits > state.catalog.lineage().splits()) {
    return Refusal{api::NOT_READY, absl::StrCat("there is no group ", request.group(), " yet")};
  }
  if (request.other_tables_size() > (request.journal() ? kOtherTablesLimit : 0)) {
    return Refusal{api::INVALID, absl::StrCat("read_stream.other_tables: at most ",
                                              kOtherTablesLimit, ", and only for a journal")};
  }
  if (auto refusal = CheckStreamSpace(table, stream, request)) return refusal;
  if (!state.reigns.Holds(request.witness(), state.applied.stamp)) {
    return Refusal{api::OTHER_HISTORY, "the witness fails on this replica"};
  }
  if (auto witness = WitnessOfShard(state, splits)) *page.mutable_witness() = *std::move(witness);
  DescribeShard(state, *stream, splits, page);
  if (request.journal() && !page.closed()) {
    page.set_bound(BoundOfJournal(state, table));
    page.set_locked(page.bound() < state.applied.stamp);
    AddOtherJournals(state, request, page);
  }
  const uint64_t after = request.after() == 0 ? page.begins_after() : request.after();
  page.set_after(request.from() == api::ReadStreamRequest::OLDEST   ? page.trimmed()
                 : request.from() == api::ReadStreamRequest::NEWEST ? page.last()
                                                                    : after);
  if (const api::Stream* next = model::NextStream(table, stream->space())) {
    page.set_replaced_by(next->space());
    const bool at_end = page.after() >= page.last() && page.successors().empty();
    if (at_end && !request.follows_streams()) return StreamReplaced(table);
  }
  return CheckStreamPosition(table, *stream, GroupIdOf(state.catalog.group(), splits), page,
                             request.eventual());
}

absl::Status AddStreamRecords(const std::vector<std::optional<std::string>>& values,
                              const api::Table& schema, bool keys_only,
                              api::ReadStreamResult& page) {
  size_t bytes = 0;
  for (const std::optional<std::string>& value : values) {
    // The engine can be one chunk ahead of the tally.
    if (!value.has_value()) return absl::UnavailableError("the stream is being trimmed or dropped");
    bytes += value->size();
    if (bytes > kChangePageBytes && !page.records().empty()) break;
    const absl::StatusOr<StreamRow> row = DecodeStreamRow(*value);
    if (!row.ok()) return row.status();
    api::StreamRecord& record = *page.add_records();
    page.set_after(page.after() + 1);
    record.set_sequence(page.after());
    record.set_stamp(row->origin.stamp);
    record.set_restore_time(row->origin.restore_time);
    record.set_region(row->origin.region);
    record.set_written(row->origin.written);
    record.set_kind(row->kind);
    record.set_cause(row->origin.cause);
    if (!row->origin.transaction.empty()) *record.mutable_transaction() = row->origin.transaction;
    if (!row->origin.source.empty()) *record.mutable_source() = row->origin.source;
    if (!keys_only && !row->old_item.empty()) *record.mutable_old_item() = row->old_item;
    if (!keys_only && !row->new_item.empty()) *record.mutable_new_item() = row->new_item;
    absl::Status keyed = SetStoredKey(schema, row->key_parts, *record.mutable_key());
    if (!keyed.ok()) return keyed;
  }
  return absl::OkStatus();
}

// A stored id names a session, so readers get another one.
void HideSessions(api::ReadStreamResult& page) {
  for (api::StreamRecord& record : *page.mutable_records()) {
    if (record.transaction().empty()) continue;
    record.set_transaction(auth::PublicTransactionId(record.transaction()));
  }
}

absl::Status AddOwedRows(const storage::ScanResult& found, const api::Table& schema,
                         api::ReadOwedRequest::Rows wanted, api::ReadOwedResult& page) {
  for (const auto& [key, value] : found.rows) {
    std::string_view bytes = value;
    const absl::StatusOr<ValueHeader> header = TakeValueHeader(bytes);
    absl::StatusOr<api::Owed> owed = header.ok() ? DecodeOwed(bytes) : header.status();
    if (!owed.ok()) return owed.status();
    const auto kind =
        owed->refusal().empty() ? api::ReadOwedRequest::WAITING : api::ReadOwedRequest::ASIDE;
    if (wanted != api::ReadOwedRequest::ALL && wanted != kind) continue;
    owed->set_version(header->version);
    absl::Status keyed =
        SetStoredKey(schema, storage::ParseDataKey(key)->keys, *owed->mutable_key());
    if (!keyed.ok()) return keyed;
    *page.add_rows() = *std::move(owed);
  }
  if (found.more && !found.rows.empty()) page.set_after(found.rows.back().first);
  return absl::OkStatus();
}

// Sets the counts of the result, and `range` if there are rows to read. With a key, only the begin
// of the range is set.
std::optional<Refusal> BeginOwedPage(const GroupState& state, const api::Table& table,
                                     const api::ReadOwedRequest& request, api::ReadOwedResult& page,
                                     storage::KeyRange& range) {
  model::EncodedKey key;
  if (request.has_key()) {
    if (auto refusal = LocateKey(state.catalog, table, request.key(), &key)) return refusal;
  }
  if (!table.has_write_behind()) return std::nullopt;
  const Tally tally = TallyOf(state.tallies, table.write_behind().space());
  page.set_waiting(tally.rows - tally.aside);
  page.set_aside(tally.aside);
  page.set_bytes(tally.bytes);
  page.set_limit_bytes(OwedLimitBytes(table, state.catalog.buckets()));
  const uint64_t wanted = request.rows() == api::ReadOwedRequest::WAITING ? page.waiting()
                          : request.rows() == api::ReadOwedRequest::ASIDE ? page.aside()
                          : request.rows() == api::ReadOwedRequest::ALL   ? tally.rows
                                                                          : 0;
  if (wanted == 0) return std::nullopt;
  if (request.has_key()) {
    range.begin = OwedKey(table, key);
    return std::nullopt;
  }
  range = state.catalog.DataRange(table.write_behind().space());
  if (request.after().empty()) return std::nullopt;
  auto rest = RowsFrom(state.catalog, table.write_behind().space(), request.after() + '\0');
  if (!rest) {
    return Refusal{api::INVALID, "read_owed.after: not a resume point of this table and group"};
  }
  range = rest->begin == rest->end ? storage::KeyRange() : *std::move(rest);
  return std::nullopt;
}

}  // namespace

std::optional<api::Witness> WitnessOfShard(const GroupState& state, uint32_t splits) {
  storage::BucketRange buckets = state.catalog.buckets();
  const Lineage::Split* ending = state.catalog.lineage().Ending(splits);
  if (ending == nullptr) return state.reigns.WitnessOf(buckets, state.applied.stamp);
  buckets.last = static_cast<storage::Bucket>(ending->child().last_bucket());
  return state.reigns.WitnessOf(buckets, ending->stamp());
}

// The group's rows hold the records of all its shards, one after the other.
void DescribeShard(const GroupState& state, const api::Stream& stream, uint32_t splits,
                   api::ReadStreamResult& page) {
  const Tally tally = TallyOf(state.tallies, stream.space());
  const Lineage::Split* beginning = state.catalog.lineage().Beginning(splits);
  const Lineage::Split* ending = state.catalog.lineage().Ending(splits);
  page.set_space(stream.space());
  page.set_begins_after(model::OriginOfShard(stream, tally.trimmed));
  if (const Lineage::End* before = Lineage::EndOf(beginning, stream.space())) {
    page.set_parent(beginning->id());
    page.set_begins_after(before->last());
  }
  page.set_last(tally.last());
  page.set_closed(stream.closed() || ending != nullptr);
  if (WasReplacedAt(beginning, state, stream)) {
    page.set_last(page.begins_after());
    page.set_before_stream(true);
  } else if (ending != nullptr && !WasReplacedAt(ending, state, stream)) {
    const Lineage::End* end = Lineage::EndOf(ending, stream.space());
    page.set_last(end != nullptr ? end->last() : page.begins_after());
    page.set_before_stream(end == nullptr);
    page.add_successors(GroupIdOf(state.catalog.group(), splits + 1));
    page.add_successors(ending->child().group());
  }
  page.set_trimmed(std::clamp(tally.trimmed, page.begins_after(), page.last()));
}

// Records are read by their keys. New ones are then found in the engine's memory, on this thread.
void ReadStreamPage(const GroupState& state, storage::Engine* engine,
                    const api::ReadStreamRequest& request, GotStream done) {
  const api::Table* table = nullptr;
  StreamAnswer answer{FindActiveTable(state.catalog, request.table(), &table)};
  if (!answer.refusal) answer.refusal = BeginStreamPage(state, *table, request, answer.result);
  const api::ReadStreamResult& page = answer.result;
  if (answer.refusal || page.after() >= page.last()) return done(std::move(answer));
  std::vector<std::string> keys;
  const uint64_t through = std::min(page.last(), page.after() + ChangePageRows(request.limit()));
  for (uint64_t sequence = page.after() + 1; sequence <= through; ++sequence) {
    keys.push_back(StreamRowKey(page.space(), state.catalog.buckets(), sequence));
  }
  engine->MultiGetSome(
      std::move(keys), kChangePageBytes,
      [answer = std::move(answer), schema = KeySchemaOf(*table), keys_only = request.keys_only(),
       done = std::move(done)](const auto& values) mutable {
        const absl::Status read = values.ok()
                                      ? AddStreamRecords(*values, schema, keys_only, answer.result)
                                      : values.status();
        HideSessions(answer.result);
        read.ok() ? done(std::move(answer)) : done(read);
      });
}

void ReadOwedPage(const GroupState& state, storage::Engine* engine,
                  const api::ReadOwedRequest& request, GotOwed done) {
  const api::Table* table = nullptr;
  storage::KeyRange range;
  OwedAnswer answer{FindActiveTable(state.catalog, request.table(), &table)};
  if (!answer.refusal) answer.refusal = BeginOwedPage(state, *table, request, answer.result, range);
  if (answer.refusal || range.begin.empty()) return done(std::move(answer));
  auto finish = [answer = std::move(answer), schema = KeySchemaOf(*table), wanted = request.rows(),
                 done = std::move(done)](const absl::StatusOr<storage::ScanResult>& found) mutable {
    const absl::Status read =
        found.ok() ? AddOwedRows(*found, schema, wanted, answer.result) : found.status();
    read.ok() ? done(std::move(answer)) : done(read);
  };
  if (!request.has_key()) {
    return engine->Scan(
        std::move(range),
        {.limit_rows = ChangePageRows(request.limit()), .limit_bytes = kChangePageBytes},
        std::move(finish));
  }
  engine->Get(range.begin, [key = range.begin, finish = std::move(finish)](auto value) mutable {
    if (!value.ok()) return finish(value.status());
    storage::ScanResult found;
    if (value->has_value()) found.rows.emplace_back(std::move(key), **std::move(value));
    finish(std::move(found));
  });
}

}  // namespace fastpath::partition
