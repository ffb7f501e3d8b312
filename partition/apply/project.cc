#include "partition/apply/project.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/write.h"
#include "partition/changes/drafts.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/attributes.h"
#include "partition/model/codec.h"
#include "partition/model/item_limit.h"
#include "partition/model/project.h"
#include "partition/model/row_id.h"
#include "partition/rows/fence.h"
#include "partition/rows/ttl.h"

namespace fastpath::partition {

namespace {

bool HasName(const model::AttributeNames& names, std::string_view name) {
  return std::binary_search(names.begin(), names.end(), name);
}

// The item with its key alone.
std::string ItemOfKey(const api::Table& table, const api::Key& key) {
  std::string item;
  const std::string& partition = table.partition_key().name();
  const std::string& sort = table.sort_key().name();
  if (!sort.empty() && sort < partition) {
    model::AppendAttribute(item, sort, key.sort());
  }
  model::AppendAttribute(item, partition, key.partition());
  if (partition < sort) {
    model::AppendAttribute(item, sort, key.sort());
  }
  return item;
}

size_t KeyAttributes(const api::Table& table) { return table.sort_key().name().empty() ? 1 : 2; }

// An attribute flows one way. If it is written behind, the source's value is only an older copy.
model::AttributeNames NotWrittenBehind(
    const api::Table& table, const google::protobuf::RepeatedPtrField<std::string>& names) {
  const auto& behind = table.write_behind().attributes();
  return behind.empty() ? model::NamesOf(names)
                        : model::NamesWithout(model::NamesOf(names), model::NamesOf(behind));
}

// Applies one projected row to its item.
class Projecting {
 public:
  Projecting(const api::Table& table, const api::Project& project, uint32_t version, Stamp stamp,
             Cell& cell, ProjectedRows& rows, command::Outcome& outcome)
      : table_(table),
        project_(project),
        version_(version),
        stamp_(stamp),
        cell_(cell),
        fence_(*rows.fence),
        rows_(rows),
        outcome_(outcome),
        owned_(NotWrittenBehind(table, project.owned())),
        left_out_(NotWrittenBehind(table, project.left_out())) {}

  absl::Status Run();

 private:
  void TakeNewest(const Fence* known, std::string_view floor);
  void TakeOlder(Fence known);
  absl::Status Decide(const std::optional<Fence>& known);
  void TakeDraftsAgain(const Fence& known);
  void NoteDrafts();
  // Sets the outcome and returns false if the table cannot hold the item.
  bool SetAttributes(const model::AttributeNames& names, bool may_go, bool may_stay = false);
  void NoteVersion(const model::AttributeNames& may_miss);
  // Reports the `names` that `item` lacks.
  void NoteMissing(std::string_view item, const model::AttributeNames& names);

  const api::Table& table_;
  const api::Project& project_;
  const uint32_t version_;
  const Stamp stamp_;
  Cell& cell_;
  Cell& fence_;
  ProjectedRows& rows_;
  command::Outcome& outcome_;
  const model::AttributeNames owned_;
  const model::AttributeNames left_out_;
  std::optional<DraftsAfter> drafts_;
};

absl::Status Projecting::Run() {
  if (table_.write_behind().items() || table_.write_behind().unfed()) {
    Refuse(outcome_, api::STALE, "Fastpath leads this table");
    return absl::OkStatus();
  }
  if (project_.has_drafts() && !model::KeepsRowIds(table_)) {
    Refuse(outcome_, api::TABLE_BUSY,
           absl::StrCat("table ", table_.name(), " does not write drafts with row ids behind"));
    return absl::OkStatus();
  }
  const std::string_view floor = FloorOf(table_, project_.source());
  const std::string& position = project_.position();
  std::optional<Fence> known;
  if (fence_.present()) {
    absl::StatusOr<Fence> decoded = DecodeFence(fence_.Encoded());
    if (!decoded.ok()) {
      return decoded.status();
    }
    if (!Forgotten(*decoded, floor)) {
      known = *std::move(decoded);
    }
  }
  if (absl::Status decided = Decide(known); !decided.ok()) {
    return decided;
  }
  const size_t length = known.has_value() ? known->position.size() : floor.size();
  if (length != 0 && position.size() != length) {
    Refuse(outcome_, api::INVALID,
           absl::StrCat("position: ", position.size(), " bytes, and earlier ones of source ",
                        project_.source(), " have ", length));
  } else if (known.has_value() && position == known->position && drafts_.has_value()) {
    TakeDraftsAgain(*known);
  } else if (known.has_value() && position <= known->position) {
    TakeOlder(*std::move(known));
  } else if (!known.has_value() && position <= floor) {
    Refuse(outcome_, api::TOO_OLD,
           absl::StrCat("source ", project_.source(),
                        " has forgotten what it deleted since: read the row again"));
  } else {
    TakeNewest(known.has_value() ? &*known : nullptr, floor);
  }
  return absl::OkStatus();
}

// An older row never touches the drafts.
absl::Status Projecting::Decide(const std::optional<Fence>& known) {
  if (!project_.has_drafts() || (known.has_value() && project_.position() < known->position)) {
    return absl::OkStatus();
  }
  const absl::StatusOr<api::Owed> owed = DecodeOwed(rows_.owed->EncodedIfPresent());
  if (owed.ok()) {
    const bool had_row = known.has_value() && !known->gone;
    drafts_ = DecideDrafts(project_, {cell_.EncodedAt(stamp_), *owed, had_row}, stamp_);
  }
  return owed.status();
}

// The newest row comes again, as it does after a reread. Like any stale row, it creates no item.
void Projecting::TakeDraftsAgain(const Fence& known) {
  const std::string_view item = cell_.EncodedAt(stamp_);
  const bool changes = drafts_->owes.has_value() ||
                       !model::FirstDifference(item, drafts_->values, drafts_->names).empty();
  if (known.gone != project_.gone() || (item.empty() && !known.gone)) {
    return TakeOlder(known);
  }
  if (!changes) {
    TakeOlder(known);
  } else if (SetAttributes({}, project_.gone(), /*may_stay=*/true)) {
    NoteVersion(left_out_);
  } else {
    return;
  }
  NoteDrafts();
}

// An item that has expired at once needs no drafts.
void Projecting::NoteDrafts() {
  rows_.owes = std::move(drafts_->owes);
  if (drafts_->needs_reread && cell_.VisibleAt(stamp_)) {
    outcome_.mutable_write()->add_missing(model::kRowAttribute);
  }
}

void Projecting::TakeNewest(const Fence* known, std::string_view floor) {
  Fence now{.position = project_.position(), .gone = project_.gone(), .left = {}};
  for (const std::string_view name : left_out_) {
    const Fence::Left* before = known == nullptr ? nullptr : known->Find(name);
    now.left.push_back({std::string(name), before != nullptr  ? before->position
                                           : known != nullptr ? known->position
                                                              : std::string(floor)});
  }
  // A row that comes or goes always gives a new version, which refuses the former row's seeds.
  const bool may_stay =
      version_ >= kUnchangedRowVersion && known != nullptr && known->gone == now.gone;
  if (!SetAttributes(model::NamesWithout(owned_, left_out_), project_.gone(), may_stay)) {
    return;
  }
  if (!Forgotten(now, floor)) {
    fence_.ReplaceOwned(EncodeFence(now), {stamp_, 0});
  } else if (fence_.present()) {
    fence_.Remove();
  }
  NoteVersion(left_out_);
  if (drafts_.has_value()) {
    NoteDrafts();
  }
}

// An older row sets only the attributes that newer rows left out. It never recreates an item that
// has expired or was deleted here.
void Projecting::TakeOlder(Fence known) {
  model::AttributeNames told;
  for (Fence::Left& left : known.left) {
    if (left.position < project_.position() && project_.position() < known.position &&
        HasName(owned_, left.name) && !HasName(left_out_, left.name)) {
      told.push_back(left.name);
      left.position = project_.position();
    }
  }
  const bool there = cell_.VisibleAt(stamp_);
  if (told.empty() || !there) {
    Refuse(outcome_, api::STALE, "the item has what is newer, or the same");
    if (known.gone && version_ >= kCutVersion) {
      outcome_.mutable_write()->set_cut(fence_.header().version);
    }
    if (project_.position() == known.position) {
      // Report them again: the sender may have died before it could reread the row.
      NoteMissing(there ? cell_.Encoded() : std::string_view(), left_out_);
    }
    return;
  }
  if (SetAttributes(told, /*may_go=*/false)) {
    fence_.ReplaceOwned(EncodeFence(known), {stamp_, 0});
    NoteVersion(told);
  }
}

// `may_go`: an item that has only its key afterwards is removed, and none is made.
// `may_stay`: an item that has these values already keeps its version.
bool Projecting::SetAttributes(const model::AttributeNames& names, bool may_go, bool may_stay) {
  const bool there = cell_.VisibleAt(stamp_);
  if (may_go && !there) {
    if (cell_.present()) {
      cell_.Remove();  // It has expired.
    }
    return true;
  }
  const std::string anew = there ? std::string() : ItemOfKey(table_, project_.key());
  std::string item =
      model::WithValues(there ? cell_.Encoded() : std::string_view(anew), project_.values(), names);
  if (drafts_.has_value()) {
    item = model::WithValues(item, drafts_->values, drafts_->names);
  }
  if (may_go && model::CountAttributes(item) == KeyAttributes(table_)) {
    cell_.Remove();
    return true;
  }
  if (model::IsTooLarge(item)) {
    Refuse(outcome_, api::TOO_LARGE, kItemTooLargeMessage);
    return false;
  }
  if (version_ < kUnfitKeysVersion &&
      !FitsIndexes(table_, version_, item, cell_.EncodedAt(stamp_), outcome_)) {
    return false;
  }
  const uint64_t expiry = ExpirySeconds(table_, item, stamp_);
  const bool confirms = there && drafts_ && cell_.header().version == kUnconfirmedVersion;
  if (may_stay && there && !confirms && item == cell_.Encoded() &&
      expiry == cell_.header().expiry_seconds) {
    return true;
  }
  cell_.ReplaceOwned(std::move(item), {stamp_, expiry});
  return true;
}

void Projecting::NoteVersion(const model::AttributeNames& may_miss) {
  const bool there = cell_.present();
  outcome_.mutable_write()->set_version(there ? cell_.header().version : 0);
  NoteMissing(there ? cell_.Encoded() : std::string_view(), may_miss);
}

void Projecting::NoteMissing(std::string_view item, const model::AttributeNames& names) {
  for (const std::string_view name : names) {
    if (model::FindEncoded(item, name).empty()) {
      outcome_.mutable_write()->add_missing(name.data(), name.size());
    }
  }
}

}  // namespace

absl::Status ExecuteProject(const api::Table& table, const api::Project& project, uint32_t version,
                            Stamp stamp, Cell& cell, ProjectedRows& rows,
                            command::Outcome& outcome) {
  return Projecting(table, project, version, stamp, cell, rows, outcome).Run();
}

}  // namespace fastpath::partition
