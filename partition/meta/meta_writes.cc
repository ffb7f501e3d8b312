// The meta group's part of the settings that decide what a write leaves behind, and whether it is
// taken: stream, journal, write-behind, read-only, needs_project_right, regions and counters. All
// groups learn `fresh_pair` and `left_pair` in the same way. Each change is a revision.
#include <algorithm>
#include <utility>

#include "partition/commands/limits.h"
#include "partition/commands/table_fields.h"
#include "partition/meta/meta.h"
#include "partition/model/changes.h"
#include "partition/model/global_table.h"
#include "partition/model/index.h"
#include "partition/model/key.h"
#include "partition/model/project.h"
#include "partition/rows/require.h"

namespace fastpath::partition {
namespace {

void KeepClosedStream(api::Table& now) {
  auto& earlier = *now.mutable_earlier_streams();
  if (earlier.size() >= model::kEarlierStreamsLimit) earlier.erase(earlier.begin());
  *earlier.Add() = now.stream();
}

// DynamoDB's API names a stream by the millisecond of its creation, so no two may share one.
Stamp CreationOfStream(const api::Table& table, Stamp stamp) {
  if (table.earlier_streams().empty()) return stamp;
  return std::max(stamp, table.earlier_streams().rbegin()->created() + model::kStreamsApart_us);
}

absl::Status SetStream(const api::UpdateTableRequest& change, api::Table& now) {
  const api::Stream& asked = change.stream();
  if (asked.closed()) {
    if (now.has_stream()) now.mutable_stream()->set_closed(true);
    return absl::OkStatus();
  }
  if (!model::HasOpenStream(now)) {
    if (now.has_stream() && change.keeps_closed_stream()) KeepClosedStream(now);
    now.clear_stream();
  } else if (asked.view() != now.stream().view()) {
    return absl::InvalidArgumentError(
        "Table already has an enabled stream with another view: close that one first");
  }
  TakeSetting(asked, *now.mutable_stream());
  now.mutable_stream()->set_keep_seconds(model::KeepSecondsOf(asked));
  return absl::OkStatus();
}

// Recovery and a SQL copy need a journal with images, and regions need one with keys at least. The
// journal stays while its view does, so that none of its readers has a gap.
void FitJournal(api::Table& now) {
  const bool images = now.recovery_days() != 0 || now.sql_copy();
  if (!images && !now.has_regions()) return now.clear_journal();
  const api::Stream::View view = images ? api::Stream::NEW_IMAGE : api::Stream::KEYS_ONLY;
  if (now.journal().view() != view) now.clear_journal();
  now.mutable_journal()->set_view(view);
  now.mutable_journal()->set_keep_seconds(model::kStreamKeepSeconds);
}

// The space stays for good, and with it the rows that are still owed.
void SetWriteBehind(const api::WriteBehind& asked, api::Table& now) {
  if (!now.has_write_behind() && !asked.items() && !asked.unfed() && asked.attributes().empty())
    return;
  api::WriteBehind& settings = *now.mutable_write_behind();
  TakeSetting(asked, settings);
  std::sort(settings.mutable_attributes()->begin(), settings.mutable_attributes()->end());
  settings.set_limit_bytes(asked.limit_bytes() == 0 ? model::kOwedBytes : asked.limit_bytes());
}

// The pair makes a table `unfed` only after PostgreSQL has taken all that it owed.
absl::Status LeavePair(api::Table& now) {
  if (!now.left_pair() && !now.write_behind().unfed())
    return absl::InvalidArgumentError("only `fastpath-pair mode` takes a table out of its pair");
  now.set_left_pair(true);
  now.clear_fence_space();
  now.clear_protected_attributes();
  now.clear_needs_project_right();
  now.clear_fresh_pair();
  now.clear_fresh_conditions();
  now.clear_write_behind();
  return absl::OkStatus();
}

}  // namespace

absl::Status Meta::HasSpacesFor(const api::Table& table) const {
  constexpr uint32_t kSpacesOfATable = model::kIndexesLimit + 4;
  const bool needs = table.has_stream() || table.has_journal() || table.has_write_behind();
  return needs && next_space_ >= UINT32_MAX - kSpacesOfATable
             ? absl::InvalidArgumentError("the cluster has issued all the spaces that there are")
             : absl::OkStatus();
}

void Meta::IssueChangeSpaces(api::Table& table, Stamp stamp) {
  if (table.has_stream() && table.stream().space() == 0) {
    table.mutable_stream()->set_space(next_space_++);
    table.mutable_stream()->set_created(CreationOfStream(table, stamp));
  }
  if (table.has_write_behind() && table.write_behind().space() == 0) {
    table.mutable_write_behind()->set_space(next_space_++);
  }
  if (table.has_journal() && table.journal().space() == 0) {
    table.mutable_journal()->set_space(next_space_++);
    table.mutable_journal()->set_created(stamp);
  }
  if (table.has_regions() && table.regions().clock_space() == 0) {
    table.mutable_regions()->set_clock_space(next_space_++);
  }
}

bool Meta::IsSoAlready(api::UpdateTableRequest change, Stamp stamp) const {
  change.clear_if_revision();
  storage::WriteBatch batch;
  command::Outcome outcome;
  return !change.has_tag() && !change.has_untag() &&
         !Meta(*this).UpdateTable(change, stamp, batch, outcome) && outcome.code() == api::OK;
}

bool Meta::ChangeWrites(const api::UpdateTableRequest& change, Stamp stamp, api::Table& table,
                        storage::WriteBatch& batch, command::Outcome& outcome) {
  api::Table now = table;
  absl::Status valid;
  if (change.has_stream()) {
    valid = SetStream(change, now);
  } else if (change.has_drop_earlier_streams()) {
    if (change.drop_earlier_streams()) now.clear_earlier_streams();
  } else if (change.has_write_behind()) {
    SetWriteBehind(change.write_behind(), now);
  } else if (change.has_recovery_days()) {
    // An archive is named by its journal, so the two begin and end together.
    if ((change.recovery_days() == 0) != (now.recovery_days() == 0)) now.clear_journal();
    now.set_recovery_days(change.recovery_days());
    FitJournal(now);
  } else if (change.has_sql_copy()) {
    now.set_sql_copy(change.sql_copy());
    FitJournal(now);
  } else if (change.has_regions()) {
    valid = SetRegions(change.regions(), now);
    FitJournal(now);
  } else if (change.has_counters()) {
    valid = model::AddCounters(change.counters().add(), now);
  } else if (change.has_restored()) {
    if (change.restored()) now.clear_restoring();
    if (change.restored() && now.regions().waiting()) {
      valid = absl::InvalidArgumentError("the table has not begun to copy from its other regions");
    }
  } else if (change.has_needs_project_right()) {
    now.set_needs_project_right(change.needs_project_right());
  } else if (change.has_fresh_pair()) {
    now.set_fresh_pair(change.fresh_pair());
  } else if (change.has_entity_rules()) {
    now.set_entity_rules(change.entity_rules());
  } else if (change.has_left_pair()) {
    if (change.left_pair()) valid = LeavePair(now);
  } else {
    Require(change.has_read_only(), "every change of writes has its own branch");
    now.set_read_only(change.read_only());
  }
  valid.Update(model::ValidateTable(now));
  valid.Update(CheckFreshWithTtl(now, /*sets_ttl=*/false));
  valid.Update(model::ValidateProtected(now));
  if (now.has_regions()) valid.Update(model::CheckMayBeGlobal(now));
  valid.Update(HasSpacesFor(now));
  if (!valid.ok()) {
    Refuse(outcome, absl::IsFailedPrecondition(valid) ? api::CONDITION_FAILED : api::INVALID,
           ToStd(valid.message()));
    return false;
  }
  if (now.SerializeAsString() == table.SerializeAsString()) return false;
  if (table.state() != api::ACTIVE && !table.only_indexes_change()) {
    Refuse(outcome, api::TABLE_BUSY, BusyMessage(table));
    return false;
  }
  IssueChangeSpaces(now, stamp);
  now.clear_only_indexes_change();
  now.set_writes_change(true);
  Revise(std::move(now), table, batch);
  return true;
}

}  // namespace fastpath::partition
