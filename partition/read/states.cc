#include "partition/read/states.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "partition/changes/stream_row.h"
#include "partition/model/key_range.h"
#include "partition/protocol/group_id.h"
#include "partition/read/changes.h"
#include "partition/regions/clock_row.h"
#include "partition/regions/hashed_page.h"
#include "partition/rows/ttl.h"
#include "partition/state/admission.h"

namespace fastpath::partition {
namespace {

constexpr size_t kStatesPageRows = 1000;
constexpr size_t kStatesPageBytes = 1u << 20;    // The last state of a page may pass it.
constexpr size_t kFollowedPageBytes = 4u << 20;  // Of journal records, which may have images.
constexpr size_t kSpacePrefixBytes = 1 + sizeof(storage::SpaceId);  // Of a data key.

// An item's place in storage order is its data key without the space. It is the same in every
// region, and for the item's clock row.
std::string_view PlaceOfRow(std::string_view data_key) {
  return data_key.substr(kSpacePrefixBytes);
}

std::string RowAtPlace(storage::SpaceId space, std::string_view place) {
  return storage::DataKey(space, 0, {}, {}).substr(0, kSpacePrefixBytes).append(place);
}

bool ListsRegion(const api::Membership& membership, const api::Region& region) {
  return std::ranges::any_of(membership.members(), [&](const api::Region& member) {
    return member.id() == region.id() && member.cluster_id() == region.cluster_id() &&
           member.space() == region.space();
  });
}

// The caller's rights are on the table's name, so that must match too.
std::optional<Refusal> CheckRegionsOfRead(const api::Table* table,
                                          const api::ReadStatesRequest& request) {
  if (table == nullptr || table->name() != request.table() ||
      table->regions().own() != request.source().id() ||
      !ListsRegion(table->regions(), request.source())) {
    return Refusal{api::TABLE_NOT_FOUND, absl::StrCat("this cluster has no table ", request.table(),
                                                      " that is region ", request.source().name())};
  }
  if (table->regions().diverged() && !request.even_diverged()) {
    return Refusal{api::OTHER_HISTORY,
                   absl::StrCat("its copy of table ", table->name(), " has diverged")};
  }
  if (!ListsRegion(table->regions(), request.asker())) {
    return Refusal{
        api::CONDITION_FAILED,
        absl::StrCat("table ", table->name(), " does not list region ", request.asker().name())};
  }
  return std::nullopt;
}

// Fills all of a Follow's result that does not depend on its records.
std::optional<Refusal> BeginFollowing(const GroupState& state, const api::Table& table,
                                      const api::ReadStatesRequest& request,
                                      api::ReadStatesResult& page) {
  const uint32_t splits = SplitsOfId(request.group());
  if (splits > state.catalog.lineage().splits()) {
    return Refusal{api::NOT_READY, absl::StrCat("there is no group ", request.group(), " yet")};
  }
  api::ReadStreamResult shard;
  DescribeShard(state, table.journal(), splits, shard);
  const api::ReadStatesRequest::Follow& follow = request.follow();
  page.set_journal(shard.space());
  page.set_last(shard.last());
  page.set_closed(shard.closed());
  *page.mutable_successors() = shard.successors();
  page.set_after(follow.journal() == 0 ? shard.last()
                 : follow.after() == 0 ? shard.begins_after()
                                       : follow.after());
  if (follow.journal() != 0 && follow.journal() != shard.space()) {
    return Refusal{api::TRIMMED, absl::StrCat("table ", table.name(), " has another journal now")};
  }
  if (page.after() < shard.trimmed() || page.after() > shard.last()) {
    return Refusal{api::TRIMMED, absl::StrCat("the journal of table ", table.name(),
                                              " has no position ", page.after())};
  }
  if (shard.closed()) {
    if (auto witness = WitnessOfShard(state, splits)) *page.add_witnesses() = *std::move(witness);
    return std::nullopt;
  }
  const command::Link* link =
      regions::FindLink(regions::LinksOf(state.links, table.space()), request.asker().id());
  page.mutable_report()->set_stamp(state.applied.stamp);
  page.mutable_report()->set_mark(link != nullptr ? link->mark() : 0);
  page.mutable_report()->set_leaving(table.regions().leaving());
  return std::nullopt;
}

// The reads of one page. It keeps itself alive until it has answered.
class StatesReader : public std::enable_shared_from_this<StatesReader> {
 public:
  StatesReader(const GroupState& state, storage::Engine* engine, const api::Table& table,
               const api::ReadStatesRequest& request, api::ReadStatesResult page, GotStates done)
      : engine_(engine),
        view_(engine->Pin()),
        table_(table),
        rule_(table),
        own_(state.catalog.buckets()),
        first_(request.buckets().first()),
        last_(request.has_buckets() ? request.buckets().last() : UINT16_MAX),
        asker_(request.asker().id()),
        limit_(request.limit() == 0 ? kStatesPageRows
                                    : std::min<size_t>(request.limit(), kStatesPageRows)),
        limit_bytes_(request.limit_bytes() == 0
                         ? kStatesPageBytes
                         : std::min<size_t>(request.limit_bytes(), kStatesPageBytes)),
        page_(std::move(page)),
        done_(std::move(done)) {}

  void Follow() {
    std::vector<std::string> keys;
    const uint64_t through = std::min(page_.last(), page_.after() + kStatesPageRows);
    for (uint64_t sequence = page_.after() + 1; sequence <= through; ++sequence) {
      keys.push_back(StreamRowKey(page_.journal(), own_, sequence));
    }
    engine_->MultiGetAt(view_, std::move(keys), kFollowedPageBytes,
                        [self = shared_from_this()](absl::StatusOr<Values> records) {
                          const absl::Status taken =
                              records.ok() ? self->TakeRecords(*records) : records.status();
                          taken.ok() ? self->ReadWanted() : self->Finish(taken);
                        });
  }

  void ReadKeys(const Catalog& catalog, const api::ReadStatesRequest::Keys& asked) {
    for (const api::Key& key : asked.keys()) {
      model::EncodedKey encoded;
      if (auto refusal = LocateKey(catalog, table_, key, &encoded)) {
        return done_(StatesAnswer{std::move(refusal)});
      }
      if (wanted_.size() < limit_) Want(key, encoded);
    }
    ReadWanted();
  }

  void Scan(const std::string& after, const std::string& through) {
    const uint32_t first = std::max<uint32_t>(first_, own_.first);
    const uint32_t last = std::min<uint32_t>(last_, own_.last);
    if (first > last) return Finish(absl::OkStatus());
    from_ = PlaceOfRow(storage::DataKey(0, uint64_t{first} << 48, {}, {}));
    if (!after.empty()) from_ = std::max(from_, after + '\0');
    if (last < UINT16_MAX)
      until_ = PlaceOfRow(storage::DataKey(0, uint64_t{last + 1} << 48, {}, {}));
    if (!through.empty() && (until_.empty() || through < until_)) until_ = through + '\0';
    if (!until_.empty() && from_ >= until_) return Finish(absl::OkStatus());
    ScanSpace(table_.space(), &StatesReader::ScanClocks);
  }

 private:
  using Values = std::vector<std::optional<std::string>>;
  using Rows = std::vector<storage::KeyValue>;
  struct Wanted {
    api::Key key;
    std::string row;    // The item's data key. Empty: a split has given the key away.
    size_t before = 0;  // So many records, or keys of the request, come before it.
  };

  // Examines one record, or one key of the request.
  void Want(api::Key key, const model::EncodedKey& encoded) {
    const storage::Bucket bucket = storage::BucketOf(encoded.hash);
    const size_t before = examined_++;
    if (bucket < first_ || bucket > last_) return;
    Wanted& wanted = wanted_.emplace_back(Wanted{.key = std::move(key), .before = before});
    if (bucket < own_.first || bucket > own_.last) return;
    wanted.row = storage::DataKey(table_.space(), encoded.hash, encoded.partition, encoded.sort);
    to_read_.push_back(wanted.row);
    to_read_.push_back(regions::ClockRowKey(table_, wanted.row));
  }

  absl::Status TakeRecords(const Values& records) {
    absl::flat_hash_set<std::string_view> seen;
    for (size_t i = 0; i < records.size() && wanted_.size() < limit_; ++i) {
      if (!records[i].has_value()) return absl::DataLossError("a journal's record is missing");
      const absl::StatusOr<StreamRow> record = DecodeStreamRow(*records[i]);
      if (!record.ok()) return record.status();
      stamps_.push_back(record->origin.stamp);
      if (record->origin.region == asker_ || !seen.insert(record->key_parts).second) {
        ++examined_;
        continue;
      }
      absl::StatusOr<api::Key> key = model::RequestKeyOfParts(table_, record->key_parts);
      const absl::StatusOr<model::EncodedKey> encoded =
          key.ok() ? model::EncodeKey(table_, *key) : key.status();
      if (!encoded.ok()) return absl::DataLossError("the key of a journal's record is damaged");
      Want(*std::move(key), *encoded);
    }
    return absl::OkStatus();
  }

  // The engine may stop between an item and its clock row. Then that row is read alone.
  void ReadWanted() {
    if (to_read_.empty()) return Finish(AddWanted());
    std::vector<std::string> keys =
        values_.empty() ? to_read_ : std::vector<std::string>{to_read_[values_.size()]};
    engine_->MultiGetAt(view_, std::move(keys), limit_bytes_,
                        [self = shared_from_this()](absl::StatusOr<Values> values) {
                          if (!values.ok()) return self->Finish(values.status());
                          for (auto& value : *values) self->values_.push_back(std::move(value));
                          if (self->values_.size() % 2 != 0) return self->ReadWanted();
                          self->Finish(self->AddWanted());
                        });
  }

  absl::Status AddWanted() {
    size_t covered = examined_;
    auto value = values_.begin();
    for (Wanted& wanted : wanted_) {
      if (bytes_ >= limit_bytes_ || (!wanted.row.empty() && value == values_.end())) {
        covered = wanted.before;
        break;
      }
      if (wanted.row.empty()) {
        bytes_ += wanted.key.ByteSizeLong();
        *page_.add_moved() = std::move(wanted.key);
        continue;
      }
      const auto row = [](const std::optional<std::string>& read) {
        return read ? &*read : nullptr;
      };
      absl::Status added = AddState(std::move(wanted.key), row(value[0]), row(value[1]));
      if (!added.ok()) return added;
      value += 2;
    }
    if (stamps_.empty()) {
      page_.set_keys_done(static_cast<uint32_t>(covered));
    } else if (covered > 0) {
      page_.set_after(page_.after() + covered);
      page_.set_read_through(stamps_[covered - 1]);
    }
    return absl::OkStatus();
  }

  // If the scan stops at a limit, the page ends there too.
  void ScanSpace(storage::SpaceId space, void (StatesReader::*then)(Rows)) {
    storage::KeyRange range{RowAtPlace(space, from_),
                            until_.empty() ? RowAtPlace(space + 1, {}) : RowAtPlace(space, until_)};
    engine_->Scan(std::move(range),
                  {.limit_rows = limit_, .limit_bytes = limit_bytes_, .view = view_},
                  [self = shared_from_this(), then](absl::StatusOr<storage::ScanResult> found) {
                    if (!found.ok()) return self->Finish(found.status());
                    if (found->more && !found->rows.empty()) {
                      self->page_.set_scan_after(std::string(PlaceOfRow(found->rows.back().first)));
                      self->until_ = self->page_.scan_after() + '\0';
                    }
                    (*self.*then)(std::move(found->rows));
                  });
  }

  void ScanClocks(Rows items) {
    items_ = std::move(items);
    ScanSpace(table_.regions().clock_space(), &StatesReader::JoinScanned);
  }

  void JoinScanned(Rows clocks) {
    auto item = items_.begin();
    auto clock = clocks.begin();
    std::string_view added;
    while (item != items_.end() || clock != clocks.end()) {
      const bool item_first =
          clock == clocks.end() ||
          (item != items_.end() && PlaceOfRow(item->first) < PlaceOfRow(clock->first));
      const std::string& row = item_first ? item->first : clock->first;
      const std::string_view place = PlaceOfRow(row);
      if (!until_.empty() && place >= until_) break;
      if (bytes_ >= limit_bytes_ || static_cast<size_t>(page_.states_size()) == limit_) {
        page_.set_scan_after(std::string(added));
        break;
      }
      const bool has_item = item != items_.end() && PlaceOfRow(item->first) == place;
      absl::StatusOr<api::Key> key =
          model::RequestKeyOfParts(table_, storage::ParseDataKey(row)->keys);
      if (!key.ok()) return Finish(absl::DataLossError("a stored key does not decode"));
      const absl::Status status = AddState(*std::move(key), has_item ? &(item++)->second : nullptr,
                                           item_first ? nullptr : &(clock++)->second);
      if (!status.ok()) return Finish(status);
      added = place;
    }
    Finish(absl::OkStatus());
  }

  // A row that does not exist is null.
  absl::Status AddState(api::Key key, const std::string* item_row, const std::string* clock_row) {
    if (item_row == nullptr && clock_row == nullptr) return absl::OkStatus();
    std::string_view item = item_row != nullptr ? *item_row : std::string_view();
    const absl::StatusOr<ValueHeader> header =
        item_row != nullptr ? rule_.TakeHeader(item) : ValueHeader();
    const absl::StatusOr<regions::ClockRow> row =
        clock_row != nullptr ? regions::DecodeClockRow(*clock_row) : regions::ClockRow();
    if (!header.ok() || !row.ok()) return header.ok() ? row.status() : header.status();
    const absl::StatusOr<regions::Clock> clock = regions::ClockOfRows(
        table_, row->clock, item_row != nullptr ? &*header : nullptr, page_.stamp());
    if (!clock.ok()) return clock.status();
    api::ItemState& state = *page_.add_states();
    *state.mutable_key() = std::move(key);
    if (!clock->expired) *state.mutable_item() = item;
    state.set_clock(regions::EncodeClock(*clock));
    bytes_ += state.ByteSizeLong();
    return absl::OkStatus();
  }

  void Finish(const absl::Status& status) {
    status.ok() ? done_(StatesAnswer{.result = std::move(page_)}) : done_(status);
  }

  storage::Engine* const engine_;
  const storage::View view_;
  const api::Table table_;
  const ExpiryRule rule_;
  const storage::BucketRange own_;
  const uint32_t first_, last_;  // The buckets that the request asks for.
  const uint32_t asker_;
  const size_t limit_;
  const size_t limit_bytes_;
  api::ReadStatesResult page_;
  size_t bytes_ = 0;
  GotStates done_;

  // For Follow and Keys.
  size_t examined_ = 0;
  std::vector<Stamp> stamps_;  // Of the examined records.
  std::vector<Wanted> wanted_;
  std::vector<std::string> to_read_;  // The item and then the clock row of each own key,
  Values values_;                     // and the values of the first ones.

  // For Scan: the places that the page may cover. An empty `until_` is the end of the space.
  std::string from_, until_;
  Rows items_;
};

GotStates WithHashes(const std::string& known_digest, GotStates done) {
  return [known_digest, done = std::move(done)](absl::StatusOr<StatesAnswer> answer) mutable {
    if (answer.ok()) regions::HashPage(answer->result, known_digest);
    done(std::move(answer));
  };
}

}  // namespace

Witnesses WitnessesHeldOfAsker(const GroupState& state, const api::ReadStatesRequest& request) {
  const storage::SpaceId space = request.source().space();
  const command::Link* link =
      regions::FindLink(regions::LinksOf(state.links, space), request.asker().id());
  Witnesses held;
  if (link == nullptr || CheckRegionsOfRead(state.catalog.FindSpace(space), request)) return held;
  const storage::BucketRange asked{static_cast<storage::Bucket>(request.buckets().first()),
                                   static_cast<storage::Bucket>(request.buckets().last())};
  for (const api::Witness& witness : link->witnesses()) {
    if (JudgesWitness(asked, witness)) *held.Add() = witness;
  }
  return held;
}

void ReadStatesPage(const GroupState& state, storage::Engine* engine,
                    const api::ReadStatesRequest& request, GotStates done) {
  const api::Table* table = state.catalog.FindSpace(request.source().space());
  StatesAnswer answer{CheckRegionsOfRead(table, request)};
  if (answer.refusal) return done(std::move(answer));
  api::ReadStatesResult& page = answer.result;
  page.set_stamp(state.applied.stamp);
  if (auto witness = state.reigns.WitnessOf(state.catalog.buckets(), state.applied.stamp)) {
    *page.add_witnesses() = *std::move(witness);
  }
  *page.mutable_held() = WitnessesHeldOfAsker(state, request);
  if (request.has_follow()) {
    answer.refusal = BeginFollowing(state, *table, request, page);
    if (page.after() == page.last()) return done(std::move(answer));
  } else if (!request.has_scan() && !request.has_keys()) {
    answer.refusal = Refusal{api::INVALID, "read_states: neither follow, scan nor keys"};
  } else if (static_cast<size_t>(request.keys().keys_size()) > kStatesPageRows) {
    answer.refusal =
        Refusal{api::INVALID, absl::StrCat("read_states: more than ", kStatesPageRows, " keys")};
  }
  if (answer.refusal) return done(std::move(answer));
  if (request.hashed()) done = WithHashes(request.scan().digest(), std::move(done));
  const auto reader = std::make_shared<StatesReader>(state, engine, *table, request,
                                                     std::move(page), std::move(done));
  if (request.has_follow()) return reader->Follow();
  if (request.has_scan()) return reader->Scan(request.scan().after(), request.scan().through());
  reader->ReadKeys(state.catalog, request.keys());
}

}  // namespace fastpath::partition
