#include "partition/catalog/catalog.h"

#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "partition/changes/tally.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/commands/table_fields.h"
#include "partition/model/changes.h"
#include "partition/model/key.h"
#include "partition/model/ttl_setting.h"
#include "partition/regions/clock.h"
#include "partition/regions/links_row.h"
#include "partition/rows/require.h"
#include "raft/codec.h"

namespace fastpath::partition {

namespace {

constexpr char kCatalogFormat = 1;  // Never-change; for both kinds of row.

std::string SpaceSuffix(storage::SpaceId space) {
  std::string suffix;
  storage::PutBig32(suffix, space);
  return suffix;
}

// The spaces that a table has besides that of its items.
std::vector<storage::SpaceId> OtherSpaces(const api::Table& table) {
  std::vector<storage::SpaceId> spaces;
  if (table.fence_space() != 0) {
    spaces.push_back(table.fence_space());
  }
  for (const api::Index& index : table.indexes()) {
    spaces.push_back(index.space());
  }
  for (const api::Stream* stream : model::StreamsOf(table)) {
    spaces.push_back(stream->space());
  }
  if (table.has_write_behind()) {
    spaces.push_back(table.write_behind().space());
  }
  if (table.has_regions()) {
    spaces.push_back(table.regions().clock_space());
  }
  return spaces;
}

// Apply relies on these rules of a global table.
bool CanBeGlobal(const api::Table& table) {
  uint32_t previous = 0;
  bool listed = false;
  for (const api::Region& member : table.regions().members()) {
    if (member.id() <= previous || member.id() > regions::kRegionIdLimit) return false;
    previous = member.id();
    listed = listed || member.id() == table.regions().own();
  }
  return listed && table.has_journal() && table.fence_space() == 0 && !table.has_write_behind();
}

// Whether the space has the records of the table's stream or journal, or its owed rows.
bool IsCounted(const api::Table& table, storage::SpaceId space) {
  return model::StreamInSpace(table, space) != nullptr || space == table.write_behind().space();
}

// A space keeps its kind of rows, and owed rows keep their space.
bool KeepsSpaces(const api::Table& known, const api::Table& now) {
  const std::vector<storage::SpaceId> kept = OtherSpaces(now);
  for (const storage::SpaceId space : OtherSpaces(known)) {
    const bool stays =
        space == known.fence_space() || std::count(kept.begin(), kept.end(), space) > 0;
    if (stays && IsCounted(known, space) != IsCounted(now, space)) return false;
    if (stays && (space == known.journal().space()) != (space == now.journal().space()))
      return false;
    const bool had_clocks = space == known.regions().clock_space();
    if (stays && had_clocks != (space == now.regions().clock_space())) return false;
  }
  const storage::SpaceId owed = now.write_behind().space();
  if (now.left_pair()) return owed == 0 && now.fence_space() == 0;
  return known.has_write_behind() ? owed == known.write_behind().space()
                                  : model::PublicStreamInSpace(known, owed) == nullptr;
}

void ShiftTable(const api::TimeShift& shift, api::Table& table) {
  api::TtlChange& change = *table.mutable_ttl_change();
  change.set_shift_s(shift.seconds());
  if (table.ttl_attribute().empty()) return;
  change.set_at(shift.at());
  change.set_lift_us(shift.lift_us());
  change.set_under_way(true);
}

bool SpaceBefore(const api::Table& table, storage::SpaceId space) { return table.space() < space; }

}  // namespace

std::vector<storage::SpaceId> SpacesIn(const api::Map& map) {
  std::set<storage::SpaceId> spaces;
  for (const api::Table& table : map.tables()) {
    spaces.insert(table.space());
    for (const storage::SpaceId other : OtherSpaces(table)) spaces.insert(other);
    for (const api::Index& index : table.indexes()) {
      spaces.insert({index.twin_space(), index.former_space()});
    }
  }
  spaces.erase(0);
  return {spaces.begin(), spaces.end()};
}

const api::Table* FirstRetiming(const std::vector<api::Table>& tables) {
  const auto found = std::find_if(tables.begin(), tables.end(), [](const api::Table& table) {
    return table.ttl_change().under_way();
  });
  return found == tables.end() ? nullptr : &*found;
}

storage::BucketRange BucketsOf(const api::GroupDescriptor& descriptor) {
  if (descriptor.first_bucket() > descriptor.last_bucket()) {
    return {.empty = true};
  }
  Require(descriptor.last_bucket() <= UINT16_MAX, "a range of buckets");
  return {static_cast<storage::Bucket>(descriptor.first_bucket()),
          static_cast<storage::Bucket>(descriptor.last_bucket()), false};
}

void SetMembers(const raft::Configuration& configuration, api::GroupDescriptor& descriptor) {
  auto fill = [](const std::vector<raft::Member>& from, auto* to) {
    to->Clear();
    for (const raft::Member& member : from) {
      api::Member* added = to->Add();
      added->set_replica(member.replica);
      added->set_node(member.node);
    }
  };
  fill(configuration.voters, descriptor.mutable_voters());
  fill(configuration.learners, descriptor.mutable_learners());
}

raft::Configuration ConfigurationOf(const api::GroupDescriptor& descriptor) {
  auto members = [](const auto& from) {
    std::vector<raft::Member> to;
    for (const api::Member& member : from) {
      to.push_back({member.replica(), member.node()});
    }
    std::sort(to.begin(), to.end());
    return to;
  };
  return {members(descriptor.voters()), {}, members(descriptor.learners())};
}

Catalog::Catalog(const api::GroupDescriptor& descriptor, uint32_t version)
    : group_(descriptor.group()),
      epoch_(descriptor.epoch()),
      version_(version),
      buckets_(BucketsOf(descriptor)) {}

const api::Table* Catalog::FindTable(std::string_view name) const {
  auto found = by_name_.find(absl::string_view(name.data(), name.size()));
  if (found == by_name_.end()) return nullptr;
  const api::Table& table = tables_[found->second];
  return table.restoring().empty() ? &table : nullptr;
}

const api::Table* Catalog::FindSpace(storage::SpaceId space) const {
  auto found = std::lower_bound(tables_.begin(), tables_.end(), space, SpaceBefore);
  return found == tables_.end() || found->space() != space ? nullptr : &*found;
}

const api::Table* Catalog::FindOwner(storage::SpaceId space) const {
  auto found = owners_.find(space);
  return found == owners_.end() ? nullptr : FindSpace(found->second);
}

const api::Table* Catalog::FindFenceSpace(storage::SpaceId space) const {
  const api::Table* table = FindOwner(space);
  return table != nullptr && table->fence_space() == space ? table : nullptr;
}

std::vector<storage::SpaceId> Catalog::spaces() const {
  std::vector<storage::SpaceId> spaces;
  for (const api::Table& table : tables_) {
    spaces.push_back(table.space());
  }
  if (!owners_.empty()) {
    for (const auto& [space, owner] : owners_) {
      spaces.push_back(space);
    }
    std::sort(spaces.begin(), spaces.end());
  }
  return spaces;
}

std::vector<storage::KeyRange> Catalog::ranges() const {
  return storage::Ranges(group_, buckets_, spaces());
}

storage::KeyRange Catalog::DataRange(storage::SpaceId space) const {
  Require(!buckets_.empty, "a group with a range");
  constexpr int kBelowBucket = 48;
  const uint64_t first = uint64_t{buckets_.first} << kBelowBucket;
  std::string end =
      buckets_.last == UINT16_MAX
          ? storage::DataKey(space + 1, 0, {}, {})
          : storage::DataKey(space, uint64_t{buckets_.last + 1u} << kBelowBucket, {}, {});
  return {storage::DataKey(space, first, {}, {}), std::move(end)};
}

api::GroupDescriptor Catalog::Descriptor(const raft::Configuration& configuration) const {
  api::GroupDescriptor descriptor;
  descriptor.set_group(group_);
  descriptor.set_epoch(epoch_);
  descriptor.set_first_bucket(buckets_.empty ? 1 : buckets_.first);
  descriptor.set_last_bucket(buckets_.empty ? 0 : buckets_.last);
  descriptor.set_splits(lineage_.splits());
  descriptor.set_born_from(lineage_.born_from());
  SetMembers(configuration, descriptor);
  return descriptor;
}

Catalog::TableChange Catalog::SetTable(const api::Table& table, Stamp stamp,
                                       storage::WriteBatch& batch,
                                       command::Outcome& outcome) const {
  if (buckets_.empty || table.space() == 0 || table.space() == UINT32_MAX) {
    Refuse(outcome, api::INVALID, "no table of a data group");
    return {};
  }
  if (table.state() == api::DELETING) {
    return Drop(table.space(), batch);
  }
  if (absl::Status valid = model::ValidateTable(table); !valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return {};
  }
  const auto& behind = table.write_behind().attributes();
  if (std::adjacent_find(behind.begin(), behind.end(), std::greater_equal<>()) != behind.end()) {
    Refuse(outcome, api::INVALID, "the attributes to write behind do not ascend");
    return {};
  }
  if (table.has_regions() && !CanBeGlobal(table)) {
    Refuse(outcome, api::INVALID,
           "the table's members or settings are not those of a global table");
    return {};
  }
  if (dropped_.contains(table.space())) {
    Refuse(outcome, api::TABLE_NOT_FOUND, "the table was deleted");
    return {};
  }
  if (!SpacesAreFree(table)) {
    Refuse(outcome, api::INVALID, "another table has a space that is this one's");
    return {};
  }
  const api::Table* known = FindSpace(table.space());
  if (known != nullptr && (known->revision() > 0 || table.revision() > 0 ||
                           !OtherSpaces(*known).empty() || !OtherSpaces(table).empty())) {
    return Update(*known, table, stamp, batch, outcome);
  }
  api::Table now = GroupsTable(table);
  if (known != nullptr && known->has_ttl_change()) {
    *now.mutable_ttl_change() = known->ttl_change();  // A repeat must not undo a shift's change.
  } else if (shifts_.seconds() != 0) {
    now.mutable_ttl_change()->set_shift_s(shifts_.seconds());
  }
  TakeIndexes(nullptr, stamp, now, batch);
  return Put(std::move(now), batch);
}

// Meta issues each space once. Only a table update adds a fence space, so it implies a revision.
bool Catalog::SpacesAreFree(const api::Table& table) const {
  if (owners_.contains(table.space()) || (table.fence_space() != 0 && table.revision() == 0)) {
    return false;
  }
  std::set<storage::SpaceId> used = {0, UINT32_MAX, table.space()};
  for (const storage::SpaceId space : OtherSpaces(table)) {
    const auto owner = owners_.find(space);
    if (!used.insert(space).second || FindSpace(space) != nullptr ||
        (owner != owners_.end() && owner->second != table.space())) {
      return false;
    }
  }
  return std::none_of(
      table.indexes().begin(), table.indexes().end(),
      [this](const api::Index& index) { return FindFenceSpace(index.space()) != nullptr; });
}

void Catalog::NoteSpaces(const api::Table& table, bool taken) {
  if (table.has_journal()) {
    journals_ += taken ? 1 : -1;
  }
  for (const storage::SpaceId space : OtherSpaces(table)) {
    if (taken) {
      owners_[space] = table.space();
    } else {
      owners_.erase(space);
    }
  }
}

Catalog::TableChange Catalog::Put(api::Table table, storage::WriteBatch& batch) const {
  PutTable(table, batch);
  return {.put = std::move(table), .dropped = {}};
}

Catalog::TableChange Catalog::Update(const api::Table& known, const api::Table& table, Stamp stamp,
                                     storage::WriteBatch& batch, command::Outcome& outcome) const {
  if (table.revision() <= known.revision()) {
    return {};  // A repeated or late command.
  }
  if (known.ttl_change().under_way()) {
    Refuse(outcome, api::TABLE_BUSY, "its TTL attribute is changing");
    return {};
  }
  if (!KeepsSpaces(known, table)) {
    Refuse(outcome, api::INVALID, "a space of the table would get other rows");
    return {};
  }
  for (const api::Stream* stream : model::StreamsOf(known)) {
    if (model::StreamInSpace(table, stream->space()) == nullptr)
      DropCounted(stream->space(), batch);
  }
  if (known.has_regions() && known.regions().clock_space() != table.regions().clock_space()) {
    batch.DeleteRange(DataRange(known.regions().clock_space()));
    batch.Delete(regions::LinksKey(group_, known.space()));
  }
  api::Table now = GroupsTable(table);
  KeepGroupsFields(known, now);
  now.mutable_ttl_change();  // The row of an updated table has it, also if it is empty.
  if (now.left_pair()) {
    if (known.fence_space() != 0) batch.DeleteRange(DataRange(known.fence_space()));
    if (known.has_write_behind()) DropCounted(known.write_behind().space(), batch);
    now.clear_floors();
  } else if (known.fence_space() != 0) {
    now.set_fence_space(known.fence_space());
  }
  if (!model::SameTtl(now, known)) {
    now.mutable_ttl_change()->set_at(stamp);
    now.mutable_ttl_change()->set_under_way(true);
    now.mutable_ttl_change()->clear_lift_us();
  }
  TakeIndexes(&known, stamp, now, batch);
  return Put(std::move(now), batch);
}

Catalog::TableChange Catalog::Retimed(storage::SpaceId space, uint64_t revision,
                                      storage::WriteBatch& batch) const {
  const api::Table* known = FindSpace(space);
  if (known == nullptr || known->revision() != revision || !known->ttl_change().under_way()) {
    return {};
  }
  api::Table now = *known;
  now.mutable_ttl_change()->set_under_way(false);
  return Put(std::move(now), batch);
}

void Catalog::Take(TableChange change) {
  if (change.put.has_value()) {
    Insert(*std::move(change.put));
  }
  if (!change.dropped.has_value()) {
    return;
  }
  if (const api::Table* known = FindSpace(*change.dropped); known != nullptr) {
    NoteSpaces(*known, /*taken=*/false);
    const bool names_repeat = by_name_.size() != tables_.size();
    by_name_.erase(known->name());
    const auto place =
        std::lower_bound(tables_.begin(), tables_.end(), *change.dropped, SpaceBefore);
    for (auto later = tables_.erase(place); later != tables_.end(); ++later) {
      by_name_[later->name()] = static_cast<size_t>(later - tables_.begin());
    }
    if (names_repeat) Reindex();
  }
  dropped_.insert(*change.dropped);
  if (dropped_.size() > kDroppedTablesKept) {
    dropped_.erase(dropped_.begin());
  }
}

void Catalog::Insert(api::Table table) {
  if (const api::Table* known = FindSpace(table.space()); known != nullptr) {
    NoteSpaces(*known, /*taken=*/false);
  }
  NoteSpaces(table, /*taken=*/true);
  auto place = std::lower_bound(tables_.begin(), tables_.end(), table.space(), SpaceBefore);
  if (place == tables_.end()) {  // The usual case for new and loaded tables.
    by_name_[table.name()] = tables_.size();
    tables_.push_back(std::move(table));
    return;
  }
  if (place->space() == table.space() && place->name() == table.name()) {
    *place = std::move(table);
    return;
  }
  if (place->space() == table.space()) {
    *place = std::move(table);
  } else {
    tables_.insert(place, std::move(table));
  }
  Reindex();
}

Catalog::TableChange Catalog::Drop(storage::SpaceId space, storage::WriteBatch& batch) const {
  if (const api::Table* known = FindSpace(space); known != nullptr) {
    batch.DeleteRange(DataRange(space));
    for (const storage::SpaceId other : OtherSpaces(*known)) {
      IsCounted(*known, other) ? DropCounted(other, batch) : batch.DeleteRange(DataRange(other));
    }
    if (known->has_regions()) batch.Delete(regions::LinksKey(group_, space));
  }
  PutDropped(space, batch);
  if (!dropped_.contains(space) && dropped_.size() == kDroppedTablesKept) {
    batch.Delete(storage::GroupKey(group_, storage::GroupRow::kTable,
                                   SpaceSuffix(std::min(space, *dropped_.begin()))));
  }
  return {.put = {}, .dropped = space};
}

void Catalog::DropCounted(storage::SpaceId space, storage::WriteBatch& batch) const {
  batch.DeleteRange(DataRange(space));
  batch.Delete(TallyKey(group_, space));
}

void Catalog::Reindex() {
  by_name_.clear();
  for (size_t i = 0; i < tables_.size(); ++i) {
    by_name_[tables_[i].name()] = i;
  }
}

void Catalog::SetVersion(uint32_t version, storage::WriteBatch& batch) {
  if (version > version_) {
    version_ = version;
    PutDescriptor(batch);
  }
}

bool Catalog::Shift(api::TimeShift shift, Stamp stamp, storage::WriteBatch& batch,
                    command::Outcome& outcome) {
  if (shift.serial() <= shifts_.last().serial()) {
    return false;
  }
  if (shift.seconds() < shifts_.seconds() || shift.seconds() > kMaxExpirySeconds ||
      shift.lift_us() / kMicrosPerSecond > kMaxExpirySeconds) {
    Refuse(outcome, api::INVALID, "the shift of log time falls, or is too large");
    return false;
  }
  if (FirstRetiming(tables_) != nullptr) {  // ExpiryRule knows only one change.
    Refuse(outcome, api::TABLE_BUSY, "the expiries of a table are changing");
    return false;
  }
  shift.set_at(stamp);
  if (shift.seconds() != shifts_.seconds()) {
    for (api::Table& table : tables_) {
      ShiftTable(shift, table);
      PutTable(table, batch);
    }
  }
  shifts_.Add(shift);
  PutDescriptor(batch);
  return true;
}

void Catalog::Reconfigured(storage::WriteBatch& batch) {
  ++epoch_;
  PutDescriptor(batch);
}

void Catalog::PutDescriptor(storage::WriteBatch& batch) const {
  std::string value(1, kCatalogFormat);
  raft::PutVarint(value, epoch_);
  raft::PutVarint(value, version_);
  value.push_back(buckets_.empty ? 1 : 0);
  storage::PutBig16(value, buckets_.first);
  storage::PutBig16(value, buckets_.last);
  shifts_.AppendTo(value);
  batch.Put(storage::GroupKey(group_, storage::GroupRow::kDescriptor), std::move(value));
}

absl::Status Catalog::RestoreDescriptor(std::string_view value) {
  constexpr size_t kRangeBytes = 5;
  uint64_t version = 0;
  if (value.empty() || value[0] != kCatalogFormat) {
    return absl::DataLossError("descriptor row of an unknown format");
  }
  value.remove_prefix(1);
  if (!raft::TakeVarint(value, epoch_) || !raft::TakeVarint(value, version) ||
      value.size() < kRangeBytes) {
    return absl::DataLossError("descriptor row cut short");
  }
  if (version > kCommandVersion) {
    return absl::UnimplementedError(absl::StrCat("the store has command version ", version,
                                                 ", this program knows up to ", kCommandVersion,
                                                 ": a newer one wrote it"));
  }
  if (!shifts_.Restore(value.substr(kRangeBytes))) {
    return absl::DataLossError("descriptor row with malformed shifts");
  }
  version_ = static_cast<uint32_t>(version);
  buckets_.empty = value[0] != 0;
  buckets_.first = static_cast<storage::Bucket>(storage::GetBig(value.substr(1, 2)));
  buckets_.last = static_cast<storage::Bucket>(storage::GetBig(value.substr(3, 2)));
  return absl::OkStatus();
}

void Catalog::PutTable(const api::Table& table, storage::WriteBatch& batch) const {
  std::string value(1, kCatalogFormat);
  value += table.SerializeAsString();
  batch.Put(storage::GroupKey(group_, storage::GroupRow::kTable, SpaceSuffix(table.space())),
            std::move(value));
}

void Catalog::PutDropped(storage::SpaceId space, storage::WriteBatch& batch) const {
  api::Table left;
  left.set_space(space);
  left.set_state(api::DELETING);
  PutTable(left, batch);
}

absl::Status Catalog::RestoreTable(std::string_view value) {
  api::Table table;
  if (value.empty() || value[0] != kCatalogFormat ||
      !table.ParseFromArray(value.data() + 1, static_cast<int>(value.size() - 1))) {
    return absl::DataLossError("table row does not parse");
  }
  if (table.state() == api::DELETING) {
    dropped_.insert(table.space());
  } else {
    Insert(std::move(table));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
