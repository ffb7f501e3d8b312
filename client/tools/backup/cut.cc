#include "client/tools/backup/cut.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/backup/row_file.h"
#include "partition/commands/table_fields.h"
#include "partition/model/key_schema.h"
#include "partition/protocol/bucket_walk.h"
#include "partition/protocol/group_id.h"

namespace fastpath::client::backup {
namespace {

// Writes wait for the slowest group, but no longer than the hold. It grows after several failed
// tries, for clusters that are slow or have many groups.
constexpr uint32_t kFirstHold_ms = 200;
constexpr uint32_t kLongestHold_ms = 2000;
constexpr int kTriesPerHold = 3;
constexpr Micros kStepTimeout_us = 3 * kSecond_us;
// Pages are read ahead up to about this size, so that large ones follow each other at the job's
// rate.
constexpr size_t kAheadBytes = 64u << 10;

using FillStep = std::function<void(const SavedGroup&, api::BackupRequest&)>;

std::vector<Cluster::Pending> SendToGroups(Cluster& cluster, const Manifest& manifest,
                                           Micros timeout, const FillStep& fill) {
  std::vector<Cluster::Pending> sent;
  for (const SavedGroup& group : manifest.groups()) {
    api::BackupRequest step;
    step.set_group(group.group());
    step.set_pin(manifest.id());
    fill(group, step);
    sent.push_back(cluster.SendToLeader(std::move(step), timeout));
  }
  return sent;
}

// Waits for all groups. The results are in the manifest's order.
absl::StatusOr<std::vector<api::Reply>> AskGroups(Cluster& cluster, const Manifest& manifest,
                                                  Micros timeout, const FillStep& fill) {
  absl::Status status;
  std::vector<api::Reply> results;
  for (const Cluster::Pending& pending : SendToGroups(cluster, manifest, timeout, fill)) {
    const Answer answer = pending();
    const uint32_t group = manifest.groups(static_cast<int>(results.size())).group();
    status.Update(StatusOf(answer, absl::StrCat("pin group ", group)));
    results.push_back(answer.reply);
  }
  if (!status.ok()) return status;
  return results;
}

// The selected tables that clients can use: their names, spaces and revisions.
using Revisions = std::map<std::string, std::pair<uint32_t, uint64_t>>;
Revisions SelectedOf(const api::Map& map, const Manifest& manifest) {
  const auto& names = manifest.selection();
  Revisions selected;
  for (const api::Table& table : map.tables()) {
    // A deletion waits for the table's archive, which may still need its first backup.
    const bool usable = table.state() == api::ACTIVE || table.state() == api::UPDATING ||
                        (table.recovery_days() != 0 && !names.empty());
    if (usable && table.restoring().empty() &&
        (names.empty() || std::binary_search(names.begin(), names.end(), table.name()))) {
      selected[table.name()] = {table.space(), table.revision()};
    }
  }
  return selected;
}

// Whether another try, or another replica, may succeed.
bool MayPass(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status);
}

absl::Status TablesChanged() {
  return absl::AbortedError("tables were created, changed or deleted while the backup began");
}

absl::Status ListParts(Cluster& cluster, const api::Map& map, const GroupRanges& groups,
                       Manifest& manifest) {
  manifest.clear_groups();
  manifest.clear_tables();
  for (const GroupRange& range : groups) manifest.add_groups()->set_group(range.group);
  const Revisions selected = SelectedOf(map, manifest);
  for (const std::string& name : manifest.selection()) {
    if (!selected.contains(name)) return absl::NotFoundError("there is no usable table " + name);
  }
  std::vector<std::string> names;
  for (const auto& [name, revision] : selected) names.push_back(name);
  const auto describe = [&](size_t i) {
    api::Request request;
    request.mutable_describe_table()->set_name(names[i]);
    return cluster.Send(std::move(request), Target::Group(0), kStepTimeout_us);
  };
  return Overlap(names.size(), kReadsInFlight, describe, [&](size_t i, const Answer& answer) {
    const absl::Status status = StatusOf(answer, "describe table " + names[i]);
    if (status.ok()) {
      *manifest.add_tables()->mutable_table() = partition::SavedInBackups(answer.reply.table());
    }
    return absl::IsNotFound(status) ? TablesChanged() : status;
  });
}

// Only the backups of archived tables need these fields.
void SetRestoreTime(const std::vector<api::Reply>& held, const std::vector<api::Reply>& pinned,
                    Manifest& manifest) {
  const auto archived = [](const SavedTable& saved) { return saved.table().recovery_days() != 0; };
  manifest.clear_restore_time();
  manifest.clear_shift_s();
  if (std::ranges::none_of(manifest.tables(), archived)) return;
  for (size_t i = 0; i < pinned.size(); ++i) {
    const uint64_t time = std::max(held[i].backup().stamp(), pinned[i].backup().restore_time());
    manifest.set_restore_time(std::max(manifest.restore_time(), time));
    manifest.set_shift_s(std::max(manifest.shift_s(), held[i].shift_s()));
  }
}

// No Pin is sent before every Hold is answered, and a Pin succeeds only directly after its Hold. So
// between the two rounds every group had exactly the state that it pins, with the buckets that its
// Hold reported. `groups` are those of the manifest, in its order.
absl::Status HoldAndPin(Cluster& cluster, const GroupRanges& groups, uint32_t hold_ms,
                        Manifest& manifest) {
  const auto hold = [&](uint32_t limit_ms, Micros timeout) {
    return AskGroups(cluster, manifest, timeout, [&](const SavedGroup&, api::BackupRequest& step) {
      step.mutable_hold()->set_limit_ms(limit_ms);
    });
  };
  // A first round holds nothing. So no write waits while a leader is found or a group wakes.
  auto held = hold(0, kStepTimeout_us);
  if (held.ok()) held = hold(hold_ms, Micros{hold_ms} * 1000);
  if (!held.ok()) return held.status();
  for (int i = 0; i < manifest.groups_size(); ++i) {
    if (absl::Status same = CheckCovered(groups[i], CoveredBy((*held)[i])); !same.ok()) return same;
    const uint64_t stamp = (*held)[i].backup().stamp();
    manifest.mutable_groups(i)->set_stamp(stamp);
    manifest.set_moment(std::max(manifest.moment(), stamp - (*held)[i].shift_s() * kSecond_us));
  }
  const auto pinned = AskGroups(cluster, manifest, kStepTimeout_us,
                                [](const SavedGroup& group, api::BackupRequest& step) {
                                  step.mutable_take()->set_stamp(group.stamp());
                                  step.mutable_take()->set_keep_seconds(kPinLife_s);
                                });
  if (!pinned.ok()) return pinned.status();
  SetRestoreTime(*held, *pinned, manifest);
  std::set<std::string> committed;
  for (const api::Reply& home : *pinned) {
    committed.insert(home.backup().committed().begin(), home.backup().committed().end());
  }
  for (int i = 0; i < manifest.groups_size(); ++i) {
    for (const std::string& holder : (*pinned)[i].backup().holders()) {
      if (committed.contains(holder)) manifest.mutable_groups(i)->add_committed(holder);
    }
  }
  return absl::OkStatus();
}

// Checks that the map still has the groups and the selected tables with which the cut began.
absl::Status CheckUnchanged(Cluster& cluster, const api::Map& before, const GroupRanges& groups,
                            const Manifest& manifest) {
  const absl::StatusOr<api::Map> after = cluster.LeadersMap(kStepTimeout_us);
  if (!after.ok()) return after.status();
  if (SelectedOf(*after, manifest) != SelectedOf(before, manifest)) return TablesChanged();
  const absl::StatusOr<GroupRanges> now = DataGroupsOf(*after);
  if (!now.ok() || *now == groups) return now.status();
  return absl::AbortedError("the groups changed while the backup began");
}

absl::Status TryCut(Cluster& cluster, uint32_t hold_ms, Manifest& manifest) {
  const absl::StatusOr<api::Map> before = cluster.LeadersMap(kStepTimeout_us);
  if (!before.ok()) return before.status();
  const absl::StatusOr<GroupRanges> groups = DataGroupsOf(*before);
  absl::Status status =
      groups.ok() ? ListParts(cluster, *before, *groups, manifest) : groups.status();
  if (!status.ok()) return status;
  status = HoldAndPin(cluster, *groups, hold_ms, manifest);
  if (status.ok()) status = CheckUnchanged(cluster, *before, *groups, manifest);
  if (!status.ok()) DropPins(cluster, manifest);
  return status;
}

bool HasRows(const api::Table& table, RowKind::Rows kind) {
  if (kind == RowKind::FENCES) return table.fence_space() != 0;
  return kind == RowKind::ITEMS || table.has_write_behind();
}

api::Request PageRequest(const Manifest& manifest, const Cursor& next) {
  const SavedGroup& group = manifest.groups(static_cast<int>(next.group()));
  const api::Table& table = manifest.tables(static_cast<int>(next.table())).table();
  api::Request request;
  request.set_follows_splits(true);  // A pin outlasts its id.
  request.mutable_backup()->set_group(group.group());
  request.mutable_backup()->set_pin(manifest.id());
  request.mutable_backup()->set_table(table.name());
  api::BackupRequest::Read& read = *request.mutable_backup()->mutable_read();
  read.set_stamp(group.stamp());
  read.set_space(table.space());
  read.set_rows(next.kind());
  read.set_after(next.after());
  read.set_multi_attribute_keys(std::ranges::any_of(table.indexes(), model::HasMultiAttributeKey));
  read.set_vectors(std::ranges::any_of(table.indexes(), &api::Index::has_vector));
  read.set_ttl_grace(table.ttl_grace_s() != 0);
  *read.mutable_committed() = group.committed();
  return request;
}

std::vector<Target> VotersOf(const api::Map& map, uint32_t group) {
  std::vector<Target> voters;
  if (const api::GroupDescriptor* holder = HolderOfId(map, group)) {
    for (const api::Member& voter : holder->voters()) voters.push_back(Target::Node(voter.node()));
  }
  return voters;
}

}  // namespace

absl::Status TakeCut(Cluster& cluster, Micros patience, Manifest& manifest) {
  const Micros deadline = cluster.Monotonic() + patience;
  uint32_t hold_ms = kFirstHold_ms;
  for (int tries = 1;; ++tries) {
    absl::Status status = TryCut(cluster, hold_ms, manifest);
    if (!MayPass(status) || cluster.Monotonic() >= deadline) return status;
    status = cluster.Sleep(static_cast<Micros>(hold_ms + cluster.Random() % hold_ms) * 1000);
    if (!status.ok()) return status;
    if (tries % kTriesPerHold == 0) hold_ms = std::min(2 * hold_ms, kLongestHold_ms);
  }
}

void KeepPins(Cluster& cluster, const Manifest& manifest) {
  SendToGroups(cluster, manifest, kStepTimeout_us, [](const SavedGroup&, api::BackupRequest& step) {
    step.mutable_keep()->set_seconds(kPinLife_s);
  });
}

void DropPins(Cluster& cluster, const Manifest& manifest) {
  AskGroups(cluster, manifest, kStepTimeout_us, [](const SavedGroup&, api::BackupRequest& step) {
    step.mutable_keep();
  }).IgnoreError();
}

bool Advance(const Manifest& manifest, const std::string& after, Cursor& cursor) {
  cursor.set_after(after);
  if (!after.empty()) return false;
  cursor.set_group((cursor.group() + 1) % static_cast<uint32_t>(manifest.groups_size()));
  if (cursor.group() != 0) return false;
  do {
    cursor.set_kind(static_cast<RowKind::Rows>((cursor.kind() + 1) % RowKind::Rows_ARRAYSIZE));
  } while (!HasRows(manifest.tables(static_cast<int>(cursor.table())).table(), cursor.kind()));
  if (cursor.kind() == RowKind::ITEMS) cursor.set_table(cursor.table() + 1);
  return true;
}

bool AtEnd(const Manifest& manifest, const Cursor& cursor) {
  return cursor.table() >= static_cast<uint32_t>(manifest.tables_size());
}

PinReader::Asked PinReader::Ask(const Cursor& cursor) {
  api::Request request = PageRequest(manifest_, cursor);
  const uint32_t group = request.backup().group();
  const Target source = sources_.try_emplace(group, Target::Group(group)).first->second;
  return {cursor, cluster_.Send(std::move(request), source, kStepTimeout_us)};
}

void PinReader::AskFrom(const Cursor& cursor) {
  if (AtEnd(manifest_, cursor)) return;
  if (asked_.empty() || !cursor.after().empty()) asked_.push_front(Ask(cursor));
  for (Cursor later = asked_.back().cursor; asked_.size() < depth_;) {
    Advance(manifest_, "", later);
    if (AtEnd(manifest_, later)) return;
    asked_.push_back(Ask(later));
  }
}

absl::StatusOr<api::BackupResult> PinReader::Read() {
  Cursor cursor = manifest_.next();
  if (asked_.empty()) AskFrom(cursor);
  Answer answer = asked_.front().page();
  asked_.pop_front();
  absl::StatusOr<api::BackupResult> page = std::move(*answer.reply.mutable_backup());
  if (answer.outcome != Outcome::kOk) {
    // The later pages may have gone to the same replica. They are asked again, from the next one.
    asked_.clear();
    depth_ = 0;
    page = ReadFromAnyVoter(answer);
    if (!page.ok()) return page;
  }
  depth_ = std::min({depth_ + 1, kReadsInFlight, kAheadBytes / (page->ByteSizeLong() + 1)});
  Advance(manifest_, page->after(), cursor);
  AskFrom(cursor);
  return page;
}

absl::StatusOr<api::BackupResult> PinReader::ReadFromAnyVoter(const Answer& failed) {
  const api::Request request = PageRequest(manifest_, manifest_.next());
  const uint32_t group = request.backup().group();
  const std::string trying = absl::StrCat("read group ", group);
  const Micros deadline = cluster_.Monotonic() + kPatience_us;
  absl::Status status = StatusOf(failed, trying);
  if (!MayPass(status)) return status;
  while (true) {
    const absl::StatusOr<api::Map> map = cluster_.LeadersMap(kPatience_us);
    if (!map.ok()) return map.status();
    const std::vector<Target> voters = VotersOf(*map, group);
    size_t lost = 0, broken = 0;
    for (const Target& voter : voters) {
      Answer answer = cluster_.Send(request, voter, kStepTimeout_us)();
      if (answer.outcome == Outcome::kOk) {
        sources_[group] = voter;
        return std::move(*answer.reply.mutable_backup());
      }
      status = StatusOf(answer, trying);
      if (!MayPass(status)) return status;
      lost += absl::IsAborted(status) ? 1 : 0;
      broken += answer.reply.code() == api::INTERNAL ? 1 : 0;
    }
    // A resumed backup would read the same bad block, even after its table has been restored.
    if (broken > 0 && broken == voters.size()) return absl::DataLossError(status.message());
    const bool late = cluster_.Monotonic() >= deadline;
    if (lost == voters.size() || (late && lost > 0)) {
      return absl::AbortedError(absl::StrCat("no replica of group ", group, " has the pin"));
    }
    if (late || !(status = cluster_.Sleep(kSecond_us / 10)).ok()) return status;
  }
}

}  // namespace fastpath::client::backup
