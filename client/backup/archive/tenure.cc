#include "client/backup/archive/tenure.h"

#include <algorithm>

#include "client/backup/archive/files.h"
#include "client/backup/cut.h"
#include "client/backup/folder.h"

namespace fastpath::client::backup {
namespace {

// The journal is not read meanwhile.
constexpr Micros kDeletingSlice_us = 2 * kSecond_us;

std::vector<std::string> IdsOfBases(const ArchiveState& state) {
  std::vector<std::string> ids;
  for (const ArchiveStretch& stretch : state.stretches()) {
    for (const ArchiveBase& base : stretch.bases()) ids.push_back(base.id());
  }
  return ids;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> Tenure::ListStates() {
  absl::StatusOr<std::vector<std::string>> names = NamesOrNone(archive_ / kStateFolder);
  if (!names.ok()) return names;
  for (const std::string& name : *names) {
    uint64_t fence = 0;
    if (LeadingNumber(name, fence) && fence > fence_) {
      status_ = absl::AbortedError("a later archiver has taken " + archive_.string());
    }
  }
  if (!status_.ok()) return status_;
  return names;
}

// An archiver that cannot read the archive, for lack of its key, leaves it to the earlier one.
absl::StatusOr<ArchiveState> Tenure::Claim(absl::Status& damage) {
  absl::Status status = ReadNewestState(archive_, damage).status();
  if (absl::IsDataLoss(status)) {
    return absl::DataLossError(std::string(status.message()) +
                               ". Switch the table's recovery off and on for a new archive");
  }
  if (!status.ok() && !absl::IsNotFound(status)) return status;
  status = WriteArchiveFile(archive_ / kStateFolder / ClaimName(fence_), "");
  if (status.ok()) status = ListStates().status();
  if (!status.ok()) return status;
  absl::StatusOr<ArchiveState> state = ReadNewestState(archive_, damage);
  if (absl::IsNotFound(state.status())) return ArchiveState();
  return state;
}

absl::Status Tenure::Append(ChangesFile& changes, ArchiveState& state) {
  changes.set_archive(archive_.filename());
  changes.set_number(state.next_file());
  changes.set_fence(fence_);
  if (absl::Status written = WriteChangesFile(archive_, changes); !written.ok()) return written;
  if (state.runs().empty() || state.runs().rbegin()->fence() != fence_) {
    ArchiveRun& run = *state.add_runs();
    run.set_first_file(changes.number());
    run.set_fence(fence_);
  }
  state.set_next_file(changes.number() + 1);
  state.set_bytes_since_base(state.bytes_since_base() + changes.ByteSizeLong());
  return absl::OkStatus();
}

absl::Status Tenure::Publish(const ArchiveState& state) {
  const std::string newest = StateName(fence_, ++serial_);
  const absl::Status written = WriteArchiveFile(archive_ / kStateFolder / newest, Seal(state));
  if (!written.ok()) return written;
  const absl::StatusOr<std::vector<std::string>> names = ListStates();
  if (!names.ok()) return names.status();
  old_states_.assign(names->begin(), std::lower_bound(names->begin(), names->end(), newest));
  return absl::OkStatus();
}

absl::Status Tenure::DeleteOldStates() {
  bool kept = false;
  for (auto name = old_states_.rbegin(); name != old_states_.rend(); ++name) {
    if (IsStateName(*name) && !std::exchange(kept, true)) continue;
    const absl::Status removed = RemoveAll(archive_ / kStateFolder / *name);
    if (!removed.ok()) return removed;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::set<std::string>> Tenure::LostBases(const ArchiveState& state) {
  const std::vector<std::string> ids = IdsOfBases(state);
  std::set<std::string> lost;
  if (ids.empty()) return lost;
  absl::Status status;
  const auto look_at = [&](const std::string& id) {
    const absl::StatusOr<bool> there = Exists(archive_ / kBasesFolder / id / kManifestName);
    status.Update(there.status());
    if (!there.value_or(true)) lost.insert(id);
  };
  for (const std::string& id : std::set{ids.front(), ids.back()}) look_at(id);
  if (!lost.empty()) std::for_each(ids.begin(), ids.end(), look_at);
  if (!status.ok()) return status;
  return lost;
}

// The backups are listed before the check for a successor, so none of them is a successor's.
absl::StatusOr<bool> Tenure::DeleteUnlisted(const ArchiveState& state, uint64_t first_file,
                                            const std::string& begun) {
  absl::StatusOr<std::vector<std::string>> names = NamesOrNone(archive_ / kBasesFolder);
  if (!names.ok()) return names.status();
  if (absl::Status alone = ListStates().status(); !alone.ok()) return alone;
  for (const std::string& id : IdsOfBases(state)) std::erase(*names, id);
  std::erase(*names, begun);
  const absl::StatusOr<bool> backups = DeleteBackups(*names);
  const absl::StatusOr<bool> changes = DeleteChanges(first_file);
  if (!backups.ok()) return backups.status();
  if (!changes.ok()) return changes.status();
  return *backups && *changes;
}

absl::StatusOr<bool> Tenure::DeleteBackups(const std::vector<std::string>& names) {
  bool all = true;
  for (const std::string& name : names) {
    const Location backup = archive_ / kBasesFolder / name;
    const absl::StatusOr<Manifest> manifest = ReadManifest(backup);
    if (manifest.ok() && manifest->has_next()) DropPins(cluster_, *manifest);
    const absl::Status deleted = IsId(name) ? DeleteBackup(backup) : RemoveAll(backup);
    if (!deleted.ok() && !absl::IsAborted(deleted)) return deleted;
    all &= deleted.ok();
  }
  return all;
}

absl::StatusOr<bool> Tenure::DeleteChanges(uint64_t first_file) {
  const Micros end = cluster_.Monotonic() + kDeletingSlice_us;
  const absl::StatusOr<std::vector<std::string>> folders = NamesOrNone(archive_ / kChangesFolder);
  if (!folders.ok()) return folders.status();
  const uint64_t first_folder = first_file / kChangesFilesPerFolder;
  for (const std::string& name : *folders) {
    const Location folder = archive_ / kChangesFolder / name;
    uint64_t number = 0;
    if (!LeadingNumber(name, number) || number > first_folder) continue;
    if (number < first_folder) {
      if (absl::Status removed = RemoveAll(folder); !removed.ok()) return removed;
      if (cluster_.Monotonic() >= end) return false;
      continue;
    }
    const absl::StatusOr<std::vector<std::string>> files = NamesOrNone(folder);
    if (!files.ok()) return files.status();
    for (const std::string& file : *files) {
      if (!LeadingNumber(file, number) || number >= first_file) continue;
      if (absl::Status removed = RemoveAll(folder / file); !removed.ok()) return removed;
    }
  }
  return true;
}

}  // namespace fastpath::client::backup
