#include "partition/catalog/reigns.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace fastpath::partition {
namespace {

constexpr char kReignFormat = 1;

std::string KeyOfReign(raft::GroupId group, uint64_t number) {
  std::string key = storage::GroupKey(group, storage::GroupRow::kReign);
  storage::PutBig64(key, number);
  return key;
}

}  // namespace

uint64_t Reigns::IdAt(Stamp stamp) const {
  const auto next = std::ranges::lower_bound(kept_, stamp, {}, &Reign::after);
  return next == kept_.begin() ? 0 : std::prev(next)->id;
}

std::optional<api::Witness> Reigns::WitnessOf(storage::BucketRange buckets, Stamp stamp) const {
  api::Witness witness;
  witness.set_reign(IdAt(stamp));
  if (witness.reign() == 0) return std::nullopt;
  witness.set_stamp(stamp);
  witness.mutable_buckets()->set_first(buckets.empty ? 1 : buckets.first);
  witness.mutable_buckets()->set_last(buckets.empty ? 0 : buckets.last);
  return witness;
}

bool Reigns::Holds(const api::Witness& witness, Stamp applied) const {
  if (witness.reign() == 0) return true;
  if (witness.stamp() > applied) return false;
  const uint64_t id = IdAt(witness.stamp());
  return id == witness.reign() || (id == 0 && forgotten_ > 0);
}

const api::Witness* Reigns::FirstFailing(const Witnesses& witnesses, storage::BucketRange buckets,
                                         Stamp applied) const {
  for (const api::Witness& witness : witnesses) {
    if (JudgesWitness(buckets, witness) && !Holds(witness, applied)) return &witness;
  }
  return nullptr;
}

api::HistoryResult Reigns::PartingFrom(const api::Witness& witness, Stamp applied) const {
  api::HistoryResult result;
  const auto reign = std::ranges::find(kept_, witness.reign(), &Reign::id);
  result.set_reign_known(reign != kept_.end());
  if (reign == kept_.end()) {
    result.set_parted(kept_.empty() ? applied : kept_.back().after);
  } else {
    result.set_parted(std::next(reign) == kept_.end() ? applied : std::next(reign)->after);
  }
  return result;
}

void Reigns::Begin(raft::GroupId group, uint64_t id, Stamp after, storage::WriteBatch& batch) {
  if (kept_.size() == kReignsKept) {
    batch.Delete(KeyOfReign(group, forgotten_++));
    kept_.erase(kept_.begin());
  }
  kept_.push_back({id, after});
  Put(group, kept_.size() - 1, batch);
}

void Reigns::Put(raft::GroupId group, size_t index, storage::WriteBatch& batch) const {
  std::string value(1, kReignFormat);
  storage::PutBig64(value, kept_[index].id);
  storage::PutBig64(value, kept_[index].after);
  batch.Put(KeyOfReign(group, forgotten_ + index), std::move(value));
}

void Reigns::PutAll(raft::GroupId group, storage::WriteBatch& batch) const {
  for (size_t index = 0; index < kept_.size(); ++index) Put(group, index, batch);
}

void Reigns::DeleteAll(raft::GroupId group, storage::WriteBatch& batch) const {
  for (uint64_t number = forgotten_; number < count(); ++number) {
    batch.Delete(KeyOfReign(group, number));
  }
}

absl::Status Reigns::Restore(std::string_view key, std::string_view value) {
  if (key.size() != KeyOfReign(0, 0).size() || value.size() != 17 || value[0] != kReignFormat) {
    return absl::DataLossError("a reign's row is malformed");
  }
  const uint64_t number = storage::GetBig(key.substr(key.size() - 8));
  if (kept_.empty()) forgotten_ = number;
  if (number != count()) return absl::DataLossError("a reign's row is missing");
  kept_.push_back({storage::GetBig(value.substr(1, 8)), storage::GetBig(value.substr(9))});
  return absl::OkStatus();
}

bool JudgesWitness(storage::BucketRange buckets, const api::Witness& witness) {
  const api::BucketRange& seen = witness.buckets();
  if (seen.first() > seen.last()) return buckets.empty;
  return !buckets.empty && seen.first() <= buckets.last && buckets.first <= seen.last();
}

}  // namespace fastpath::partition
