#include "partition/apply/seed.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "partition/apply/write.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/attributes.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/item_limit.h"
#include "partition/model/project.h"
#include "partition/model/seed.h"
#include "partition/rows/ttl.h"

namespace fastpath::partition {
namespace {

// The attributes that the seed may change.
model::AttributeNames SeededNames(const api::Table& table, const api::Project& seed,
                                  std::string_view item, const api::Owed& owed) {
  const auto lists = [](const auto& names, std::string_view name) {
    return std::binary_search(names.begin(), names.end(), name);
  };
  const bool only_absent = seed.position() == model::SeedPosition(model::kSeedAnyVersion);
  model::AttributeNames names = model::NamesOf(seed.owned());
  std::erase_if(names, [&](std::string_view name) {
    return !lists(table.write_behind().attributes(), name) || lists(owed.removed(), name) ||
           !model::FindEncoded(owed.values(), name).empty() ||
           (only_absent && !model::FindEncoded(item, name).empty());
  });
  return names;
}

bool IsSeededVersion(const api::Project& seed, Stamp version) {
  return seed.position() == model::SeedPosition(model::kSeedAnyVersion) ||
         seed.position() == model::SeedPosition(version);
}

}  // namespace

absl::Status ExecuteSeed(const api::Table& table, const api::Project& seed, uint32_t version,
                         Stamp stamp, Cell& cell, Cell* owed, command::Outcome& outcome) {
  if (owed == nullptr || table.write_behind().items() || table.write_behind().unfed() ||
      table.write_behind().row_ids()) {
    Refuse(outcome, api::STALE, "the table has no attributes that can be seeded");
    return absl::OkStatus();
  }
  if (!cell.VisibleAt(stamp) || !IsSeededVersion(seed, cell.header().version)) {
    Refuse(outcome, api::STALE, "the item is gone, or has another version");
    return absl::OkStatus();
  }
  const absl::StatusOr<api::Owed> known = DecodeOwed(owed->EncodedIfPresent());
  if (!known.ok()) return known.status();
  const std::string_view before = cell.Encoded();
  std::string item =
      model::WithValues(before, seed.values(), SeededNames(table, seed, before, *known));
  const size_t keys = table.sort_key().name().empty() ? 1 : 2;
  if (item == before) {
    outcome.mutable_write()->set_version(0);
  } else if (seed.gone() && model::CountAttributes(item) == keys) {
    cell.Remove();
    outcome.mutable_write()->set_version(0);
  } else if (model::IsTooLarge(item)) {
    Refuse(outcome, api::TOO_LARGE, kItemTooLargeMessage);
  } else if (version >= kUnfitKeysVersion || FitsIndexes(table, version, item, before, outcome)) {
    const uint64_t expiry = ExpirySeconds(table, item, stamp);
    cell.ReplaceOwned(std::move(item), {stamp, expiry});
    outcome.mutable_write()->set_version(stamp);
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
