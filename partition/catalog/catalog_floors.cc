// The floors in a table's row. A source's floor says up to which position the group forgets the
// rows that the source deleted (fence.h).
#include <string>

#include "absl/strings/str_cat.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/project.h"
#include "partition/rows/fence.h"

namespace fastpath::partition {

namespace {

api::Floor* FindFloor(api::Table& table, const std::string& source) {
  for (api::Floor& floor : *table.mutable_floors()) {
    if (floor.source() == source) {
      return &floor;
    }
  }
  return nullptr;
}

api::Floor* AddFloor(api::Table& table, const std::string& source) {
  table.add_floors()->set_source(source);
  int place = table.floors_size() - 1;
  for (; place > 0 && source < table.floors(place - 1).source(); --place) {
    table.mutable_floors()->SwapElements(place, place - 1);
  }
  return table.mutable_floors(place);
}

}  // namespace

Catalog::TableChange Catalog::RaiseFloor(const command::RaiseFloor& raise, uint32_t version,
                                         storage::WriteBatch& batch,
                                         command::Outcome& outcome) const {
  const api::Table* known = FindSpace(raise.space());
  if (known == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, "Requested resource not found");
    return {};
  }
  absl::Status valid = model::ValidateSource(raise.source());
  if (valid.ok()) {
    valid = model::ValidatePosition(raise.position());
  }
  if (known->fence_space() == 0 || !valid.ok()) {
    Refuse(outcome, api::INVALID,
           valid.ok() ? NoProjectionsMessage(known->name()) : ToStd(valid.message()));
    return {};
  }
  api::Table now = *known;
  api::Floor* floor = FindFloor(now, raise.source());
  if (floor != nullptr && raise.position() <= floor->position()) {
    return {};
  }
  const int limit = version >= kManyFloorsVersion ? model::kSourcesLimit : kFloorsLimit;
  if (floor == nullptr && now.floors_size() >= limit) {
    Refuse(outcome, api::INVALID,
           absl::StrCat("table ", now.name(), " has floors of ", limit, " sources already"));
    return {};
  }
  if (floor == nullptr) {
    floor = AddFloor(now, raise.source());
  }
  floor->set_position(raise.position());
  floor->set_under_way(true);
  return Put(std::move(now), batch);
}

Catalog::TableChange Catalog::FencesDropped(const command::DropFences& drop,
                                            storage::WriteBatch& batch) const {
  const api::Table* known = FindSpace(drop.space());
  if (known == nullptr) {
    return {};
  }
  api::Table now = *known;
  for (const api::Floor& through : drop.through()) {
    api::Floor* floor = FindFloor(now, through.source());
    if (floor != nullptr && floor->position() == through.position()) {
      floor->set_under_way(false);
    }
  }
  return Put(std::move(now), batch);
}

}  // namespace fastpath::partition
