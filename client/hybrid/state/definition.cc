#include "client/hybrid/state/definition.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/state/record_fields.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kPlacesLimit = 100;
constexpr size_t kLeftDatabasesLimit = 20;
constexpr uint64_t kPlaceRunsForS = 20;  // After it was seen.
constexpr std::chrono::seconds kDefinitionCallLimit{3};

constexpr char kRowIdsMark[] = "row ids ";
constexpr uint64_t kAboveAllEdits = uint64_t{1} << 62;

void MarkRowIds(PairDefinition& definition) {
  PairDefinition::Numbered& mappings = definition.mappings;
  mappings.text = absl::StrCat(kRowIdsMark, mappings.number, " ", mappings.text);
  mappings.number = kAboveAllEdits;
  if (!definition.past.displaced.empty()) definition.past.displaced.insert(0, kRowIdsMark);
}

void UnmarkRowIds(PairDefinition& definition) {
  PairDefinition::Numbered& mappings = definition.mappings;
  definition.row_ids = mappings.text.starts_with(kRowIdsMark);
  if (!definition.row_ids) return;
  const std::pair<std::string, std::string> parts =
      absl::StrSplit(absl::StripPrefix(mappings.text, kRowIdsMark), ' ');
  mappings.number = NumberOf<uint64_t>(parts.first);
  mappings.text = parts.second;
  definition.past.displaced =
      std::string(absl::StripPrefix(definition.past.displaced, kRowIdsMark));
}

std::string DefinitionName(const Records& records) { return records.pair() + "/definition"; }

client::Value NumberedValue(const PairDefinition::Numbered& value) {
  return client::Value::Map(
      client::MakeItem({{"text", value.text}, {"number", value.number}, {"first", value.first}}));
}

PairDefinition::Numbered NumberedAt(const client::Item& item, const char* name) {
  const client::Value* const value = item.Find(name);
  if (value == nullptr || !value->is(model::Type::kMap)) return {};
  const client::Item& map = value->map();
  return {TextAt(map, "text"), NumberAt(map, "number"), TextAt(map, "first")};
}

client::Value PlaceValue(const PairDefinition::Place& place) {
  return client::Value::Map(client::MakeItem({{"host", place.host},
                                              {"file", place.file},
                                              {"mappings", NumberedValue(place.mappings)},
                                              {"database", NumberedValue(place.database)},
                                              {"matched", place.matched},
                                              {"born", place.born},
                                              {"started", place.started},
                                              {"passed", place.passed},
                                              {"seen", place.seen_s},
                                              {"warning", place.warning}}));
}

PairDefinition::Place PlaceIn(const client::Item& map) {
  PairDefinition::Place place{TextAt(map, "host"),         TextAt(map, "file"),
                              NumberedAt(map, "mappings"), NumberedAt(map, "database"),
                              TruthAt(map, "matched"),     NumberAt(map, "born"),
                              NumberAt(map, "started"),    NumberAt(map, "passed"),
                              NumberAt(map, "seen"),       TextAt(map, "warning")};
  place.mappings.new_place = place.mappings.number == place.born;
  return place;
}

}  // namespace

void PairDefinition::Keep(const Place& place) {
  std::erase_if(places, [&](const Place& each) {
    return each.host == place.host && each.file == place.file;
  });
  if (places.size() >= kPlacesLimit) places.erase(places.begin());
  places.push_back(place);
}

void PairDefinition::MoveTo(const Numbered& next) {
  if (!database.text.empty()) left.push_back(database.text);
  std::erase(left, next.text);
  if (left.size() > kLeftDatabasesLimit) left.erase(left.begin());
  database = next;
}

rollout::History PairDefinition::MappingsHistory() const {
  rollout::History history{counter, mappings, past, {}, kPlacesLimit};
  for (const Place& place : places) history.places.push_back({place.Name(), place.mappings});
  return history;
}

void PairDefinition::TakeMappings(const rollout::History& history) {
  mappings = history.current;
  past = history.past;
}

bool PairDefinition::WasRedeployed(const Place& place, Numbered Place::*which,
                                   const std::string& text) const {
  return std::ranges::any_of(places, [&](const Place& other) {
    const Numbered& theirs = other.*which;
    return place.started != 0 && other.host == place.host && other.started > place.started &&
           other.born > place.passed && theirs.number != 0 && theirs.first != text &&
           theirs.text != text;
  });
}

std::vector<std::string> PairDefinition::Warnings() const {
  std::vector<std::string> warnings;
  for (const Place& place : places) {
    if (place.warning.empty() || place.seen_s + kPlaceRunsForS < static_cast<uint64_t>(NowS()))
      continue;
    warnings.push_back(
        absl::StrCat("the daemon on ", place.host, " with ", place.file, " ", place.warning));
  }
  return warnings;
}

absl::StatusOr<PairDefinition> ReadDefinition(Records& records) {
  const auto got = records.client()
                       .Get(client::Key(kPairTable, DefinitionName(records)),
                            client::GetOptions().Deadline(kDefinitionCallLimit))
                       .Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the pair's definition");
  if (!got->item) return PairDefinition();
  const client::Item& item = *got->item;
  PairDefinition read{NumberAt(item, "counter"),    NumberedAt(item, "mappings"),
                      NumberedAt(item, "database"), TextAt(item, "address"),
                      NumberAt(item, "inherited"),  {},
                      TextsAt(item, "left")};
  read.past = {TextsAt(item, "replaced"), TextAt(item, "displaced"),
               static_cast<int64_t>(NumberAt(item, "displaced_until_ms"))};
  UnmarkRowIds(read);
  const client::Value* const places = item.Find("places");
  if (places == nullptr || !places->is(model::Type::kList)) return read;
  for (const client::Value& place : places->list()) {
    if (place.is(model::Type::kMap)) read.places.push_back(PlaceIn(place.map()));
  }
  return read;
}

absl::Status SaveDefinition(Records& records, PairDefinition definition) {
  if (definition.row_ids) MarkRowIds(definition);
  std::vector<client::Value> places;
  for (const PairDefinition::Place& place : definition.places) places.push_back(PlaceValue(place));
  const rollout::Past& past = definition.past;
  const client::Item item = client::MakeItem({{"key", DefinitionName(records)},
                                              {"counter", definition.counter},
                                              {"mappings", NumberedValue(definition.mappings)},
                                              {"database", NumberedValue(definition.database)},
                                              {"address", definition.address},
                                              {"inherited", definition.inherited_s},
                                              {"left", TextList(definition.left)},
                                              {"replaced", TextList(past.replaced)},
                                              {"displaced", past.displaced},
                                              {"displaced_until_ms", past.displaced_until_ms},
                                              {"places", client::Value::List(std::move(places))}});
  const client::Condition unchanged = definition.counter == 1
                                          ? client::AttrNotExists("counter")
                                          : client::Attr("counter") == definition.counter - 1;
  const auto put =
      records.client()
          .Put(kPairTable, item, client::PutOptions(unchanged).Deadline(kDefinitionCallLimit))
          .Wait();
  if (put.code() == api::CONDITION_FAILED)
    return absl::AbortedError("another daemon has just saved the pair's definition");
  return put.ok() ? absl::OkStatus() : ToStatus(put.failure(), "save the pair's definition");
}

}  // namespace fastpath::hybrid
