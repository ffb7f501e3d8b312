#include "partition/changes/drafts.h"

#include <utility>
#include <vector>

#include "partition/changes/owed_row.h"
#include "partition/model/codec.h"
#include "partition/model/project.h"
#include "partition/model/row_id.h"

namespace fastpath::partition {
namespace {

using model::AttributeNames;
using model::FindEncoded;
using model::WithValues;

std::vector<model::Value> ElementsOfSet(const model::Value& set) {
  std::vector<model::Value> elements;
  if (set.is(model::Type::kNumberSet)) {
    for (const model::Number& each : set.numbers()) elements.push_back(model::Value::Num(each));
  } else if (set.is(model::Type::kStringSet)) {
    for (const std::string& each : set.strings()) elements.push_back(model::Value::String(each));
  } else if (set.is(model::Type::kBinarySet)) {
    for (const std::string& each : set.strings()) elements.push_back(model::Value::Binary(each));
  }
  return elements;
}

// A set is written as an array, in its own order, and so comes back as a list.
bool EqualsColumn(std::string_view draft, std::string_view column) {
  if (draft == column) return true;
  if (draft.empty() || !column.starts_with(static_cast<char>(model::Type::kList))) return false;
  const absl::StatusOr<model::Value> set = model::DecodeValue(draft);
  const absl::StatusOr<model::Value> list = model::DecodeValue(column);
  return set.ok() && list.ok() && !list->list().empty() && ElementsOfSet(*set) == list->list();
}

// The decision for one row.
class DraftChoice {
 public:
  DraftChoice(const api::Project& row, const DraftsBefore& before, uint64_t stamp)
      : drafts_(row.drafts()),
        gone_(row.gone()),
        before_(before),
        stamp_(stamp),
        names_(model::NamesOf(drafts_.names())),
        pending_(HasPendingChange(before.owed)),
        id_(model::RowIdOf(before.item)) {
    const bool expired = id_.row.empty() && (before.item.empty() || !before.owed.row().empty());
    if (expired) id_ = {before.owed.row(), before.owed.saved()};
    held_ = WithValues({}, expired ? before.owed.values() : before.item, names_);
  }

  DraftsAfter Decide() && {
    const bool exists = !before_.item.empty() || pending_;
    if (gone_) {
      EndReplaced();
    } else if (id_.row == drafts_.row() && drafts_.saved() <= id_.saved) {
      Keep();
    } else if (id_.row.empty() && drafts_.adopts() && exists) {
      Adopt();
    } else if (drafts_.left_out() || MayBeOutdated()) {
      EndReplaced();
      after_.needs_reread = true;
    } else {
      EndReplaced();
      TakeColumns(names_);
      after_.values = model::WithRowId(held_, {drafts_.row(), drafts_.saved()});
    }
    after_.names = names_;
    after_.names.insert(after_.names.end(), {model::kRowAttribute, model::kSavedAttribute});
    std::ranges::sort(after_.names);
    return std::move(after_);
  }

 private:
  // The item may have expired after a save that these values lack.
  bool MayBeOutdated() const {
    const bool copy_meets_item = drafts_.copy() && !before_.item.empty();
    return id_.row.empty() && before_.had_row && !drafts_.reread() && !copy_meets_item;
  }

  // Those of `names` whose drafts differ from their columns.
  AttributeNames Differing(AttributeNames names) const {
    std::erase_if(names, [&](std::string_view name) {
      return EqualsColumn(FindEncoded(held_, name), FindEncoded(drafts_.values(), name));
    });
    return names;
  }

  AttributeNames Absent(AttributeNames names) const {
    std::erase_if(names, [&](std::string_view name) { return !FindEncoded(held_, name).empty(); });
    return names;
  }

  // Absent drafts get their columns' values, unless a pending save has removed them.
  void SetIfAbsent(const AttributeNames& names) {
    const AttributeNames removed = model::NamesOf(before_.owed.removed());
    held_ = WithValues(held_, drafts_.values(), model::NamesWithout(Absent(names), removed));
  }

  // Ends the pending change. Without one, it ends those of `names` that differ from their columns.
  void End(const AttributeNames& names) {
    api::Owed::Ended ended;
    ended.set_row(id_.row);
    ended.set_by_copy(drafts_.copy());
    ended.set_pending(pending_);
    if (pending_) {
      ended.set_row(before_.owed.row());
      ended.set_values(before_.owed.values());
      *ended.mutable_removed() = before_.owed.removed();
    } else {
      ended.set_values(WithValues({}, held_, Differing(names)));
      if (ended.values().empty()) return;
    }
    *after_.owes.emplace().add_ended() = std::move(ended);
  }

  void OweAgain(const AttributeNames& may_be_removed) {
    api::Owed& owes = after_.owes.emplace();
    owes.set_row(id_.row);
    owes.set_saved(id_.saved);
    owes.set_values(held_);
    for (const std::string_view name : Absent(may_be_removed)) owes.add_removed(std::string(name));
    for (const api::Owed::Older& draft : before_.owed.older()) {
      if (std::ranges::binary_search(may_be_removed, draft.name())) *owes.add_older() = draft;
    }
  }

  // Those of `names` whose columns are as new as they are, although the row lacks a pending save.
  AttributeNames Delivered(const AttributeNames& names) const {
    AttributeNames delivered;
    for (const api::Owed::Older& draft : before_.owed.older()) {
      if (draft.saved() <= drafts_.saved() && std::ranges::binary_search(names, draft.name()))
        delivered.push_back(draft.name());
    }
    return delivered;
  }

  // A copy cannot tell whether the drafts' row has lost them, so they may be the only copy.
  void EndReplaced() {
    const bool same_row = !gone_ && id_.row == drafts_.row();
    End(drafts_.copy() && !same_row ? names_ : AttributeNames());
  }

  void TakeColumns(const AttributeNames& names) {
    held_ = WithValues(held_, drafts_.values(), Differing(names));
  }

  void Keep() {
    const AttributeNames added = model::NamesOf(drafts_.added());
    const AttributeNames known = model::NamesWithout(names_, added);
    const bool behind = drafts_.saved() < id_.saved;
    const AttributeNames taken = !drafts_.copy() ? AttributeNames()
                                 : behind        ? Delivered(known)
                                                 : names_;
    if (drafts_.left_out()) {
      after_.needs_reread = !taken.empty() || !Absent(added).empty();
    } else if (drafts_.copy() && !behind) {
      if (!pending_) End(added);
      TakeColumns(taken);
    } else {
      SetIfAbsent(added);
      TakeColumns(taken);
    }
    // The stream shows each earlier save while the next one is pending. Only a copy can show that
    // the row has lost a save whose receipt is still to come.
    const bool is_echo = pending_ && !drafts_.copy() && added.empty();
    if (behind && !is_echo) OweAgain(known);
    after_.values = model::WithRowId(held_, id_);
  }

  // Nobody has saved the drafts that will overwrite them, so SQL's values may be the newer ones.
  void EndColumns() {
    std::string columns = WithValues({}, drafts_.values(), Differing(names_));
    if (columns.empty()) return;
    api::Owed::Ended& ended = *after_.owes->add_ended();
    ended.set_row(id_.row);
    ended.set_by_copy(true);
    ended.set_values(std::move(columns));
  }

  void Adopt() {
    after_.needs_reread = drafts_.left_out();
    if (!drafts_.left_out()) {
      SetIfAbsent(names_);
      id_ = {drafts_.row(), drafts_.saved()};
      if (pending_ || !Differing(names_).empty()) {
        id_.saved = NextSaved(id_.saved, stamp_);
        OweAgain(names_);
        if (!pending_) EndColumns();
      }
    }
    after_.values = model::WithRowId(held_, id_);
  }

  const api::Project::Drafts& drafts_;
  const bool gone_;
  const DraftsBefore& before_;
  const uint64_t stamp_;
  const AttributeNames names_;
  const bool pending_;
  // These two are the item's. If it has expired, its owed row stands in for it.
  model::RowId id_;
  std::string held_;
  DraftsAfter after_;
};

}  // namespace

DraftsAfter DecideDrafts(const api::Project& row, const DraftsBefore& before, uint64_t stamp) {
  return DraftChoice(row, before, stamp).Decide();
}

}  // namespace fastpath::partition
