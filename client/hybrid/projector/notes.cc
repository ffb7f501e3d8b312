#include "client/hybrid/projector/notes.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/sort_place.h"
#include "client/hybrid/postgres/refusals.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/key.h"
#include "partition/model/row_id.h"
#include "partition/requests/aside_hashes.h"
#include "partition/requests/barrier_index.h"
#include "partition/requests/barrier_range.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kNotedRowLimitBytes = 1000;  // It is a part of the note's key.
constexpr size_t kEscapedBytes = 200;         // An escape has four bytes for one.
// A note knows so many attributes. The row counts for all values of the others.
constexpr size_t kNotedAttributesLimit = 100;

bool HasTypeOfKey(const client::Value& value) {
  return value.is(model::Type::kNumber) || value.is(model::Type::kString) ||
         value.is(model::Type::kBinary);
}

void AddHashesOfValue(std::string_view name, const client::Value& value, KeyHashes& row) {
  const uint64_t attribute = requests::AsideKnows(name);
  row.values.push_back(requests::AsideHas(name, ""));
  if (!HasTypeOfKey(value)) {
    AddValuePlace(attribute, std::nullopt, row);
    return AddValueHash(attribute, std::nullopt, row);
  }
  std::string part;
  model::AppendKeyPart(part, value);
  AddValuePlace(attribute, SortPlaceOf(value), row);
  AddValueHash(attribute, model::KeyHash(part), row);
  row.values.push_back(requests::AsideHas(name, part));
}

void AddToldValues(const std::vector<client::Item::Change>& told, KeyHashes& row) {
  for (size_t i = 0; i < std::min(told.size(), kNotedAttributesLimit); ++i) {
    const auto& [name, value] = told[i];
    row.values.push_back(requests::AsideKnows(name));
    if (value) AddHashesOfValue(name, *value, row);
  }
}

// No program can give attributes to a row whose key is invalid, so it has only those of mappings.
void AddLackOfOthers(const BoundMapping& mapping, KeyHashes& row) {
  std::vector<std::string> names = mapping.owned();
  for (const AttributeRule& draft : mapping.mapping().write_behind)
    names.push_back(draft.attribute);
  if (mapping.mapping().has_drafts())
    names.insert(names.end(), {model::kRowAttribute, model::kSavedAttribute});
  const std::set<uint64_t> known(row.values.begin(), row.values.end());
  for (const std::string& name : names) {
    const uint64_t attribute = requests::AsideKnows(name);
    if (!known.contains(attribute)) row.values.push_back(requests::AsideDoubts(attribute));
  }
  row.values.push_back(requests::kAsideLacksOthers);
}

// A note that lacks one of these fields knows no attribute.
void ReadNotedValues(const client::Item& note, KeyHashes& row) {
  const client::Result<std::vector<uint64_t>> values = note.Get<std::vector<uint64_t>>("values");
  const client::Value* const item = note.Find("item");
  if (!values.ok() || item == nullptr || !item->is(model::Type::kList)) return;
  if (note.Find("value_places") == nullptr) return;
  row.value_places = TextAt(note, "value_places");
  row.values = *values;
  row.item = item->list();
}

uint64_t HashOfKeyValue(const client::Value& value) {
  std::string part;
  model::AppendKeyPart(part, value);
  return model::KeyHash(part);
}

KeyHashes HashesOfValidKey(std::vector<client::Value> parts) {
  KeyHashes hashes{HashOfKeyValue(parts[0])};
  if (parts.size() > 1) {
    hashes.sort = HashOfKeyValue(parts[1]);
    hashes.place = SortPlaceOf(parts[1]);
  }
  hashes.item = std::move(parts);
  return hashes;
}

std::optional<client::Value> AskedKeyValue(const std::string& encoded) {
  const absl::StatusOr<client::Value> value = model::DecodeValue(encoded);
  if (!value.ok() || !HasTypeOfKey(*value)) return std::nullopt;
  return *value;
}

std::optional<uint64_t> HashOfAskedValue(const std::string& encoded) {
  const std::optional<client::Value> value = AskedKeyValue(encoded);
  return value ? std::optional(HashOfKeyValue(*value)) : std::nullopt;
}

// The range begins with the key `from`. A zero byte after a place gives the next one.
SortPlaces AskedSortPlaces(const api::BarrierRequest& request, int from) {
  const auto excluded = [&](int bound) {
    return std::any_of(
        request.keys().begin() + from + 2, request.keys().end(),
        [&](const api::Key& key) { return key.sort() == request.keys(from + bound).sort(); });
  };
  SortPlaces range;
  const std::optional<client::Value> low = AskedKeyValue(request.keys(from).sort());
  if (low) range.begin = SortPlaceOf(*low);
  if (const std::optional<client::Value> high = AskedKeyValue(request.keys(from + 1).sort())) {
    std::string end = SortPlaceOf(*high);
    if (range.begin.starts_with(end)) {
      end.resize(kSortPlaceLimitBytes + 1, '\xff');
    } else if (!excluded(1)) {
      end.push_back('\0');
    }
    range.end = std::move(end);
  }
  if (low && excluded(0)) range.begin.push_back('\0');
  return range;
}

// Requires NamesTerms. Malformed bounds exclude nothing.
ReadReach ReachOfAskedTerms(const api::BarrierRequest& request) {
  ReadReach read;
  read.terms = requests::AsideTermsOf(request);
  read.clearance = requests::AsideClearance(request);
  read.partition = HashOfAskedValue(request.keys(0).partition());
  if (!absl::SimpleAtoi(request.keys(requests::kTermsFirstHashAt).sort(), &read.scanned.first) ||
      !absl::SimpleAtoi(request.keys(requests::kTermsLastHashAt).sort(), &read.scanned.last) ||
      read.scanned.first > read.scanned.last) {
    read.scanned = model::HashRange();
  }
  const std::string& hashed = request.keys(requests::kTermsHashedAt).sort();
  if (!hashed.empty()) read.hashed = requests::AsideKnows(hashed);
  const int bounds = requests::kTermsNamesAt + 2 * static_cast<int>(read.terms.size()) + 1;
  if (request.keys_size() >= bounds + 2) read.range = AskedSortPlaces(request, bounds);
  return read;
}

}  // namespace

std::string NotedRow(const std::string& row) {
  if (row.size() <= kNotedRowLimitBytes && model::IsUtf8(row)) return row;
  return absl::StrCat(AsUtf8(row.substr(0, kEscapedBytes)), " #",
                      absl::Hex(model::XxHash64(row, 0)));
}

KeyHashes HashesOf(const client::Projection& row) {
  std::vector<client::Value> parts(1, row.key.partition);
  if (row.key.sort) parts.push_back(*row.key.sort);
  KeyHashes hashes = HashesOfValidKey(std::move(parts));
  std::vector<client::Item::Change> told;
  for (const std::string& name : row.owned) {
    if (std::ranges::count(row.left_out, name) > 0) continue;
    told.emplace_back(name, std::nullopt);
    if (const client::Value* value = row.values.Find(name)) told.back().second = *value;
  }
  AddToldValues(told, hashes);
  return hashes;
}

KeyHashes HashesOf(const BoundMapping& mapping, const RowChange& row) {
  const std::vector<client::Value> parts = mapping.FittingKeyParts(row);
  KeyHashes hashes{requests::kUnfitKeyHash};
  if (parts.size() == mapping.mapping().key.size()) {
    hashes = HashesOfValidKey(parts);
  } else if (!parts.empty()) {
    hashes =
        KeyHashes{HashOfKeyValue(parts[0]), requests::kUnfitKeyHash, mapping.UnfitSortPlace(row)};
  }
  AddToldValues(mapping.ToldValues(row), hashes);
  if (hashes.item.empty()) AddLackOfOthers(mapping, hashes);
  return hashes;
}

KeyHashes WithOlderItem(KeyHashes row, const api::Table& table,
                        const std::optional<client::Item>& older) {
  // A Projection does not have the names of its key.
  std::vector<client::Item::Change> key;
  key.emplace_back(table.partition_key().name(), row.item.front());
  if (row.item.size() > 1) key.emplace_back(table.sort_key().name(), row.item.back());
  AddToldValues(key, row);
  row.item.clear();
  if (!older) return row;
  for (const auto& [name, value] : *older) {
    if (std::ranges::count(row.values, requests::AsideKnows(name)) > 0)
      AddHashesOfValue(name, value, row);
  }
  return row;
}

ReadReach ReachOfKey(const client::Key& key) {
  return {HashOfKeyValue(key.partition),
          key.sort ? std::optional(HashOfKeyValue(*key.sort)) : std::nullopt};
}

std::vector<ReadReach> ReachesOf(const api::BarrierRequest& request) {
  if (requests::NamesTerms(request)) return {ReachOfAskedTerms(request)};
  if (requests::NamesRange(request)) {
    return {ReadReach{HashOfAskedValue(request.keys(0).partition()), std::nullopt,
                      AskedSortPlaces(request, 0)}};
  }
  std::vector<ReadReach> reaches;
  for (const api::Key& key : request.keys()) {
    reaches.push_back({HashOfAskedValue(key.partition()),
                       request.whole_partitions() ? std::nullopt : HashOfAskedValue(key.sort())});
  }
  return reaches;
}

absl::Status ReadNotes(client::Client& client, const std::string& pair,
                       absl::FunctionRef<void(Aside)> take) {
  client::Pages pages(
      client, kPairTable,
      client::ScanOptions().Filter(client::Attr("key").BeginsWith(pair + "/aside/")));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (page.code() == api::TABLE_NOT_FOUND) break;
    if (!page.ok()) return ToStatus(page.failure(), "read the rows that are set aside");
    for (const client::Item& note : page->items) {
      KeyHashes key;
      if (note.Find("partition") != nullptr) key.partition = NumberAt(note, "partition");
      if (note.Find("sort") != nullptr) key.sort = NumberAt(note, "sort");
      if (note.Find("place") != nullptr) key.place = TextAt(note, "place");
      ReadNotedValues(note, key);
      take({TextAt(note, "mapping"), TextAt(note, "row"),
            Position::Decode(TextAt(note, "position")).value_or(Position{}), TextAt(note, "reason"),
            key});
    }
  }
  return absl::OkStatus();
}

absl::Status RewriteOldNotes(Records& records, const std::vector<Mapping>& mappings) {
  const auto queried = [&](const std::string& name) {
    return std::ranges::any_of(
        mappings, [&](const Mapping& mapping) { return mapping.query && mapping.name == name; });
  };
  if (std::ranges::none_of(mappings, [](const Mapping& each) { return each.query.has_value(); }))
    return absl::OkStatus();
  absl::Status status;
  const absl::Status read = ReadNotes(records.client(), records.pair(), [&](const Aside& note) {
    const std::optional<std::string> reason = WithoutOldMessage(note.reason);
    if (!status.ok() || !reason || !queried(note.mapping)) return;
    const auto saved =
        records.client()
            .Update(client::Key(kPairTable, records.AsideName(note.mapping, note.row)),
                    client::Update().Set("reason", *reason), client::Attr("reason") == note.reason)
            .Wait();
    if (!saved.ok() && saved.code() != api::CONDITION_FAILED)
      status = ToStatus(saved.failure(), "rewrite the reason of a row that is set aside");
  });
  return read.ok() ? status : read;
}

absl::StatusOr<std::map<std::string, uint64_t>> CountNotes(client::Client& client,
                                                           const std::string& pair) {
  std::map<std::string, uint64_t> counts;
  const absl::Status status =
      ReadNotes(client, pair, [&](const Aside& note) { ++counts[note.mapping]; });
  if (!status.ok()) return status;
  return counts;
}

}  // namespace fastpath::hybrid
