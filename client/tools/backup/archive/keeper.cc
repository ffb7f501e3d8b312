#include "client/tools/backup/archive/keeper.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/tools/backup/archive/deletion.h"
#include "client/tools/backup/archive/roster.h"

namespace fastpath::client::backup {
namespace {

constexpr Micros kLongestLookPause_us = 30 * kSecond_us;
constexpr Micros kCountingEvery_us = 60 * kSecond_us;
constexpr Micros kHourly_us = 3600 * kSecond_us;
// A share's client may remember for a minute that a file was missing.
constexpr int kLooksBeforeWarning = 3;
constexpr Micros kChorePatience_us = 120 * kSecond_us;
constexpr int kLooksBetweenSweepsOfDamage = 10;

Location PathOfProbe(const Location& folder, const std::string& id) {
  return folder / kArchivesFolder / ("probe-" + absl::BytesToHexString(id));
}

}  // namespace

Micros Keeper::look_every() const {
  return std::clamp(options_.save_every, kSecond_us, kLongestLookPause_us);
}

void Keeper::Do(Chore& chore, Micros every, absl::FunctionRef<absl::Status()> work) {
  if (cluster_.Monotonic() < chore.due) return;
  const absl::Status status = work();
  chore.trouble.Note(status, cluster_.Monotonic());
  chore.due = cluster_.Monotonic() + (status.ok() ? every : std::min(every / 8, look_every()));
  failure_.Update(status);
}

absl::Status Keeper::Step(bool leads, uint64_t journals) {
  if (std::exchange(leads_, leads) != leads) leading_ = {};
  if (absl::Status known = Learn(journals); !known.ok()) return known;
  const auto archived = [](const api::Table& table) { return table.recovery_days() != 0; };
  if (std::ranges::none_of(map_.tables(), archived)) {
    marker_ = probe_ = leading_.probing = {};
  } else if (view_.place.id().empty()) {
    // After an upgrade, the archivers' nodes may not be those that have the files.
    Do(marker_, look_every(), [&] { return MakePlace(cluster_, folder_, map_, view_); });
  } else {
    Do(marker_, look_every(), [&] { return CheckMarker(folder_, view_.place); });
    if (marker_.trouble.status().ok()) {
      if (leads_) Do(leading_.probing, kHourly_us, [&] { return WriteProbe(); });
      Do(probe_, look_every(), [&] { return FindProbe(); });
    }
  }
  if (leads_) Lead();
  return std::exchange(failure_, {});
}

absl::Status Keeper::Learn(uint64_t journals) {
  if (journals_ != journals) {
    absl::StatusOr<api::Map> map = cluster_.LeadersMap(0);
    if (!map.ok()) return map.status();
    map_ = *std::move(map);
    journals_ = journals;
    leading_.renewing.due = leading_.sweeping.due = 0;
  }
  absl::StatusOr<PlaceView> view = ReadPlace(cluster_, map_.cluster_id(), kNoAnchor);
  if (!view.ok()) return view.status();
  if (view->owner != view_.owner || view->place.id() != view_.place.id()) {
    marker_ = probe_ = {};
    leading_ = {};
  }
  if (view->place.probe() != view_.place.probe()) probe_.due = 0;
  if (view->place.wants_probe() && leading_.probing.trouble.status().ok()) leading_.probing.due = 0;
  view_ = *std::move(view);
  return absl::OkStatus();
}

// A marker can be copied, and so can any probe from before this node's start.
absl::Status Keeper::FindProbe() {
  if (!asked_for_probe_) {
    const auto asked = ChangePlace(cluster_, [](ArchivePlace& all) { all.set_wants_probe(true); });
    asked_for_probe_ = asked.ok();
    return asked.status();
  }
  if (view_.place.probe().empty() || view_.place.probe() == found_probe_) return absl::OkStatus();
  const Location probe = PathOfProbe(folder_, view_.place.probe());
  const absl::StatusOr<bool> there = Exists(probe);
  if (there.value_or(false)) found_probe_ = view_.place.probe();
  if (there.value_or(true)) return there.status();
  return Misplaced(absl::StrCat(
      "it lacks ", probe.string(),
      ", which another node has written. So one of them has only a copy as its backup.folder"));
}

void Keeper::Lead() {
  const bool placed = !view_.place.id().empty();
  if (placed) Do(leading_.counting, kCountingEvery_us, [&] { return AdvanceRunningTime(); });
  if (!marker_.trouble.status().ok()) return;
  if (cluster_.Monotonic() < options_.start.until && options_.start.had_journals) return;
  // The sweep goes first. It may find another history, which only the next step learns.
  if (placed && leading_.sweeping.due != 0) {
    Do(leading_.renewing, 24 * kHourly_us, [&] { return RenewFiles(); });
  }
  // Without archived tables nothing watches the marker, but an archive may still await its end.
  const bool away = placed && cluster_.Monotonic() >= leading_.sweeping.due &&
                    !CheckMarker(folder_, view_.place).ok();
  Do(leading_.sweeping, away ? look_every() : kHourly_us, [&] { return Sweep(); });
  if (leading_.damaged.empty()) return;
  leading_.sweeping.due = std::min(
      leading_.sweeping.due, cluster_.Monotonic() + kLooksBetweenSweepsOfDamage * look_every());
}

// It adds only a time in which nobody else has added, so two leaders never count it twice.
absl::Status Keeper::AdvanceRunningTime() {
  const Micros elapsed =
      leading_.counted_until == 0 ? 0 : cluster_.Monotonic() - leading_.counted_until;
  const absl::StatusOr<ArchivePlace> now = ChangePlace(cluster_, [&](ArchivePlace& place) {
    if (place.running_s() != leading_.running_s) return;
    place.set_running_s(place.running_s() + static_cast<uint64_t>(elapsed / kSecond_us));
  });
  if (!now.ok()) return now.status();
  leading_.running_s = now->running_s();
  leading_.counted_until = cluster_.Monotonic();
  return absl::OkStatus();
}

absl::Status Keeper::WriteProbe() {
  const std::string id = RandomId(cluster_), old = view_.place.probe();
  absl::Status written = ReplaceFile(PathOfProbe(folder_, id), "Every node must find this file.\n");
  if (!written.ok()) return written;
  const absl::StatusOr<ArchivePlace> now = ChangePlace(cluster_, [&](ArchivePlace& place) {
    place.set_probe(id);
    place.clear_wants_probe();
  });
  if (!now.ok()) return now.status();
  view_.place.set_probe(id);
  asked_for_probe_ = true;
  probe_.due = 0;
  if (!old.empty()) RemoveAll(PathOfProbe(folder_, old)).IgnoreError();
  return written;
}

absl::Status Keeper::RenewFiles() {
  absl::Status status = CheckMarker(folder_, view_.place);
  if (IsMisplaced(status)) return absl::OkStatus();  // It has its own warning.
  if (status.ok()) status = RenewMarker(folder_, view_.place);
  if (!status.ok()) return status;
  const absl::StatusOr<ArchiveWitnesses> earlier = WitnessesOfRoster(folder_, view_.owner);
  if (!earlier.ok()) return earlier.status();
  const absl::StatusOr<Testimony> testimony = JudgeWitnesses(cluster_, *earlier);
  if (!testimony.ok()) return testimony.status();
  if (testimony->other_history)
    return LeaveArchives(cluster_, view_, "the list of the archived tables");
  return WriteRoster(folder_, view_.owner, map_, testimony->witnesses);
}

absl::Status Keeper::Sweep() {
  SweepNews news;
  absl::Status status = SweepArchives(cluster_, folder_, news);
  if (status.ok() || !news.damaged.empty()) leading_.damaged = std::move(news.damaged);
  return status;
}

std::vector<std::string> Keeper::Warnings() const {
  std::vector<std::string> warnings;
  const Micros patience = kLooksBeforeWarning * look_every();
  const bool unmarked = IsMisplaced(marker_.trouble.status());
  const bool unprobed = IsMisplaced(probe_.trouble.status());
  if (marker_.trouble.Lasts(unmarked ? kSecond_us : kChorePatience_us)) {
    warnings.push_back("does not find the archives' place: " + marker_.trouble.text());
  } else if (probe_.trouble.Lasts(unprobed ? patience : kChorePatience_us)) {
    warnings.push_back("does not share the archives' place: " + probe_.trouble.text());
  }
  if (!leads_) return warnings;
  for (const std::string& notice : view_.place.notices()) {
    warnings.push_back(
        absl::StrCat("reports that ", notice, ". `fastpath backup acknowledge` ends this warning"));
  }
  for (const Chore* chore :
       {&leading_.counting, &leading_.probing, &leading_.renewing, &leading_.sweeping}) {
    if (!chore->trouble.Lasts(kChorePatience_us)) continue;
    warnings.push_back("cannot look after the archives' folder: " + chore->trouble.text());
    break;
  }
  for (const std::string& damage : leading_.damaged) {
    warnings.push_back(absl::StrCat(
        "cannot read ", damage,
        ". Make the file readable, or move that archive's folder away, which gives up its times"));
  }
  return warnings;
}

}  // namespace fastpath::client::backup
