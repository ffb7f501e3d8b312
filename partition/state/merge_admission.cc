#include "partition/state/merge_admission.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/commands/known_fields.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/regions/clock.h"
#include "partition/state/admission.h"

namespace fastpath::partition {
namespace {

// A merge writes a counter's sum into the item under this name.
bool MayBeCounter(const api::Table& table, const std::string& name) {
  return name.size() <= model::kAttributeNameLimitBytes && model::IsUtf8(name) &&
         name != table.partition_key().name() && name != table.sort_key().name();
}

// These two return an empty text if they find no fault.
std::string FaultOfClock(const api::Table& table, const api::ItemState& sent, Stamp sender_stamp) {
  if (sent.clock().size() > kClockLimitBytes) return "its clock is too large";
  const absl::StatusOr<regions::Clock> clock = regions::DecodeClock(sent.clock());
  if (!clock.ok() || clock->winner.stamp == 0) return "its clock is malformed";
  if (regions::HighestStamp(*clock) > sender_stamp) return "its clock is ahead of its sender";
  if (clock->expired && !sent.item().empty()) return "it has expired, but has an item";
  for (const regions::Counter& counter : clock->counters) {
    if (!MayBeCounter(table, counter.name)) return "its clock has a counter with an invalid name";
  }
  return "";
}

std::string FaultOfItem(const api::Table& table, const std::string& item,
                        const model::EncodedKey& key) {
  if (item.empty()) return "";
  if (absl::Status valid = model::ValidateItem(item); !valid.ok()) return ToStd(valid.message());
  const absl::StatusOr<model::EncodedKey> own = model::KeyOfItem(table, item);
  const bool matches = own.ok() && own->partition == key.partition && own->sort == key.sort;
  return matches ? "" : "its item has another key";
}

std::optional<Refusal> CheckStates(const Catalog& catalog, const api::Table& table,
                                   const command::Merge& merge, std::vector<std::string>* keys) {
  for (const api::ItemState& sent : merge.states()) {
    model::EncodedKey key;
    const std::optional<Refusal> misplaced = LocateKey(catalog, table, sent.key(), &key);
    std::string fault = misplaced ? misplaced->message : FaultOfItem(table, sent.item(), key);
    if (fault.empty()) fault = FaultOfClock(table, sent, merge.sender_stamp());
    if (!fault.empty()) {
      return Refusal{api::INVALID, absl::StrCat("state ", keys->size(), ": ", fault)};
    }
    keys->push_back(storage::DataKey(table.space(), key.hash, key.partition, key.sort));
  }
  return std::nullopt;
}

}  // namespace

std::optional<Refusal> CheckMerge(const GroupState& state, const command::Merge& merge,
                                  std::vector<std::string>* keys) {
  const api::Table* table = state.catalog.FindSpace(merge.space());
  const command::Links& links = regions::LinksOf(state.links, merge.space());
  if (table == nullptr || regions::FindLink(links, merge.region()) == nullptr) {
    return Refusal{api::CONDITION_FAILED,
                   absl::StrCat("region ", merge.region(), " is no peer of the table")};
  }
  if (table->regions().waiting()) {
    return Refusal{api::CONDITION_FAILED, "some members may not list this region yet"};
  }
  if (table->regions().diverged()) return Refusal{api::CONDITION_FAILED, "this copy has diverged"};
  const storage::BucketRange& own = state.catalog.buckets();
  if (merge.buckets().first() != own.first || merge.buckets().last() != own.last) {
    return Refusal{api::WRONG_GROUP,
                   absl::StrCat("group ", state.catalog.group(), " has other buckets")};
  }
  if (!FullyKnown(merge)) {
    return Refusal{api::UNIMPLEMENTED, "a state has a field that this server does not know"};
  }
  if (merge.states_size() > kMergeStatesLimit) {
    return Refusal{api::INVALID, absl::StrCat("more than ", kMergeStatesLimit, " states")};
  }
  if (merge.witnesses_size() > kWitnessesLimit) {
    return Refusal{api::INVALID, absl::StrCat("more than ", kWitnessesLimit, " witnesses")};
  }
  if (merge.mark() > merge.sender_stamp()) {
    return Refusal{api::INVALID, "the mark is ahead of its sender"};
  }
  return CheckStates(state.catalog, *table, merge, keys);
}

}  // namespace fastpath::partition
