#include "partition/changes/tally.h"

#include "raft/codec.h"

namespace fastpath::partition {
namespace {

constexpr char kTallyFormat = 1;
constexpr uint64_t Tally::*kTallyFields[] = {&Tally::rows, &Tally::bytes, &Tally::aside,
                                             &Tally::trimmed, &Tally::trimmed_bytes};

}  // namespace

Tally TallyOf(const Tallies& tallies, storage::SpaceId space) {
  const auto found = tallies.find(space);
  return found == tallies.end() ? Tally() : found->second;
}

std::string TallyKey(raft::GroupId group, storage::SpaceId space) {
  std::string key = storage::GroupKey(group, storage::GroupRow::kTally);
  storage::PutBig32(key, space);
  return key;
}

std::string EncodeTally(const Tally& tally) {
  std::string value(1, kTallyFormat);
  for (const auto field : kTallyFields) raft::PutVarint(value, tally.*field);
  return value;
}

absl::Status RestoreTally(const storage::KeyValue& row, Tallies& tallies) {
  const std::string_view key = row.first;
  std::string_view value = row.second;
  if (key.size() != TallyKey(0, 0).size() || !value.starts_with(kTallyFormat)) {
    return absl::DataLossError("tally of an unknown format");
  }
  value.remove_prefix(1);
  const uint64_t space = storage::GetBig(key.substr(key.size() - sizeof(storage::SpaceId)));
  Tally& tally = tallies[static_cast<storage::SpaceId>(space)];
  for (const auto field : kTallyFields) {
    if (!raft::TakeVarint(value, tally.*field)) return absl::DataLossError("tally cut short");
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
