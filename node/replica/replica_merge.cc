// Proposes the Merges of the group's links (node/DESIGN.md "Serving other regions").
#include <algorithm>
#include <utility>

#include "node/replica/replica.h"
#include "partition/commands/command_traits.h"
#include "partition/state/admission.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

using MergedKeys = google::protobuf::RepeatedPtrField<api::Key>;

std::string WantedKeyOf(const api::Table& table, const model::EncodedKey& key) {
  return storage::DataKey(table.space(), key.hash, key.partition, key.sort);
}

void NoteSkipped(const api::Table& table, uint32_t region, const MergedKeys& keys,
                 const command::Outcome& outcome, Micros now, WantedItems& wanted) {
  std::vector<bool> skipped(keys.size());
  for (const uint32_t number : outcome.skipped()) skipped[number] = true;
  for (int i = 0; i < keys.size(); ++i) {
    const absl::StatusOr<model::EncodedKey> key = model::EncodeKey(table, keys[i]);
    if (!key.ok()) continue;
    skipped[i] ? wanted.Add(WantedKeyOf(table, *key), region, now)
               : wanted.Remove(WantedKeyOf(table, *key), region);
  }
}

}  // namespace

void Replica::ProposeMerge(command::Command* command, ProposedDone done) {
  if (!serving()) return Propose(command, std::move(done));  // It words the refusal.
  const command::Merge& merge = command->merge();
  if (const auto refusal = machine_->AdmitMerge(merge)) {
    return std::move(done)({.code = refusal->code, .message = refusal->message});
  }
  // Apply would refuse it, so it stays out of the log.
  if (const partition::Stamp now = LogNow(); now <= merge.sender_stamp()) {
    const uint64_t ahead_us = std::min<uint64_t>(merge.sender_stamp() - now, INT64_MAX / 2) + 1;
    return std::move(done)({.code = api::NOT_READY,
                            .message = "the peer's log time is ahead of this group's",
                            .ahead_us = static_cast<Micros>(ahead_us)});
  }
  MergedKeys keys;
  for (const api::ItemState& state : merge.states()) *keys.Add() = state.key();
  // A holder may have been decided long ago. The link's next try then finds its items free.
  std::vector<partition::Holder> holders = machine_->HoldersOf(merge);
  Propose(command, [this, space = merge.space(), region = merge.region(), keys = std::move(keys),
                    done = std::move(done)](const Proposed& proposed) mutable {
    const bool applied = proposed.code == api::OK && proposed.outcome->code() == api::OK;
    if (applied && (!wanted_.empty() || !proposed.outcome->skipped().empty())) {
      if (const api::Table* table = machine_->state().catalog.FindSpace(space)) {
        NoteSkipped(*table, region, keys, *proposed.outcome, env_.clock->Monotonic(), wanted_);
      }
    }
    std::move(done)(proposed);
  });
  if (!holders.empty()) hooks_.settle(std::move(holders), [](Settled) {});
}

// The refusal is lasting, so that the transaction gives up its other locks instead of waiting. A
// step that takes no locks is never refused.
std::optional<Proposed> Replica::RefusalForWanted(const command::Transact& transact) {
  if (!partition::TakesLocks(transact)) return std::nullopt;
  const Micros now = env_.clock->Monotonic();
  for (const command::Write& write :
       transact.has_begin() ? transact.begin().writes() : transact.prepare().writes()) {
    const api::Table* table = machine_->state().catalog.FindSpace(write.space());
    if (table == nullptr || !table->has_regions()) continue;
    const absl::StatusOr<model::EncodedKey> key = partition::KeyOfWrite(*table, write);
    if (!key.ok() || !wanted_.Has(WantedKeyOf(*table, *key), now)) continue;
    return Proposed{.code = api::OVERLOADED,
                    .message = "a change from another region waits for an item",
                    .lasting = true};
  }
  return std::nullopt;
}

}  // namespace fastpath::node
