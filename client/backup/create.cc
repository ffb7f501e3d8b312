#include "client/backup/create.h"

#include <fcntl.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/backup/cut.h"
#include "client/backup/row_file.h"
#include "client/backup/s3_manifests.h"
#include "client/internal/tables.h"
#include "partition/model/backup_rows.h"

namespace fastpath::client::backup {
namespace {

// A backup is resumed from the end of its last whole file. So a file ends after a tenth of the time
// so far, within these limits.
constexpr Micros kShortestFile_us = kSecond_us;
constexpr Micros kLongestFile_us = 30 * kSecond_us;
constexpr Micros kKeepEvery_us = 30 * kSecond_us;

bool HasRows(const api::Table& table, RowKind::Rows kind) {
  if (kind == RowKind::FENCES) return table.fence_space() != 0;
  return kind == RowKind::ITEMS || table.has_write_behind();
}

// The source has asked all groups for the highest floor, even if some have not raised it yet.
void NoteFloor(const api::Floor& floor, api::Table& table) {
  auto& floors = *table.mutable_floors();
  const auto known = std::find_if(floors.begin(), floors.end(), [&](const api::Floor& other) {
    return other.source() == floor.source();
  });
  api::Floor& highest = known == floors.end() ? *floors.Add() : *known;
  highest.set_source(floor.source());
  if (floor.position() > highest.position()) highest.set_position(floor.position());
}

// Copies pages from the pins into files, from the manifest's cursor on.
class Copy {
 public:
  Copy(Cluster& cluster, FilePath backup, const CreateOptions& options, Manifest& manifest)
      : cluster_(cluster), backup_(std::move(backup)), options_(options), manifest_(manifest) {}

  absl::Status Run() {
    absl::Status status = Save();
    if (status.ok()) options_.pinned(manifest_);
    if (status.ok()) Estimate();
    while (status.ok() && next().table() < static_cast<uint32_t>(manifest_.tables_size())) {
      status = CopyPage();
    }
    for (SavedTable& saved : *manifest_.mutable_tables()) {
      if (status.ok()) status = WriteS3Manifests(backup_, manifest_, saved);
    }
    if (!status.ok()) return status;
    manifest_.clear_next();
    return Save();
  }

 private:
  Cursor& next() { return *manifest_.mutable_next(); }
  SavedTable& table() { return *manifest_.mutable_tables(static_cast<int>(next().table())); }

  absl::Status Save() {
    manifest_.set_saved(static_cast<uint64_t>(cluster_.Wall()));
    return ReplaceFile(backup_ / kManifestName, Seal(manifest_));
  }

  // Only for the progress, so it gives up at the first failure.
  void Estimate() {
    for (const SavedTable& saved : manifest_.tables()) {
      const Answer size =
          cluster_.Begin([name = saved.table().name()](Core& core, Core::Done done) {
            internal::TableSize(core, name, kSecond_us, std::move(done));
          })();
      if (size.outcome != Outcome::kOk) return;
      expected_items_ += size.reply.table_size().items();
    }
  }

  absl::Status CopyPage() {
    if (cluster_.Monotonic() >= keep_at_) {
      keep_at_ = cluster_.Monotonic() + kKeepEvery_us;
      KeepPins(cluster_, manifest_);
    }
    const absl::StatusOr<api::BackupResult> page = reader_.Read(manifest_);
    absl::Status status = page.status();
    if (status.ok() && !writer_) status = OpenFile();
    if (!status.ok()) return status;
    SavedTable& saved = table();
    for (const api::Floor& floor : page->floors()) NoteFloor(floor, *saved.mutable_table());
    const bool last = Advance(page->after());
    if (!last) reader_.ReadAhead(manifest_);  // The node reads while this page is compressed.
    if (model::CountRows(page->rows()) > 0) status = writer_->Add(page->rows());
    if (status.ok() && (last || cluster_.Monotonic() >= close_at_)) status = CloseFile(saved);
    items_ += static_cast<uint64_t>(page->rows().items_size());
    options_.progress(items_, static_cast<double>(items_) /
                                  static_cast<double>(std::max(expected_items_, items_ + 1)));
    return status.ok() ? throttle_.Pay(page->ByteSizeLong()) : status;
  }

  // Moves the cursor past a page. True: the next page has another kind of rows, or another table.
  bool Advance(const std::string& after) {
    next().set_after(after);
    if (!after.empty()) return false;
    next().set_group((next().group() + 1) % static_cast<uint32_t>(manifest_.groups_size()));
    if (next().group() != 0) return false;
    do {
      next().set_kind(static_cast<RowKind::Rows>((next().kind() + 1) % RowKind::Rows_ARRAYSIZE));
    } while (!HasRows(table().table(), next().kind()));
    if (next().kind() == RowKind::ITEMS) next().set_table(next().table() + 1);
    return true;
  }

  // A resumed backup arrives at the same name, and overwrites the file that was cut off.
  absl::Status OpenFile() {
    const bool items = next().kind() == RowKind::ITEMS;
    SavedFile about;
    about.set_kind(next().kind());
    about.set_name(absl::StrFormat("%s/%06d%s", items ? "data" : "fastpath",
                                   table().files_size() + 1,
                                   items ? ".json.gz" : kOtherRowsSuffix));
    const FilePath path = FolderOf(backup_, manifest_, table()) / about.name();
    if (absl::Status made = MakeFolder(path.parent_path()); !made.ok()) return made;
    absl::StatusOr<File> file = File::Open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW);
    if (!file.ok()) return file.status();
    writer_.emplace(*std::move(file), std::move(about));
    const Micros now = cluster_.Monotonic();
    close_at_ = now + std::clamp((now - began_) / 10, kShortestFile_us, kLongestFile_us);
    return SyncFolder(path.parent_path());
  }

  absl::Status CloseFile(SavedTable& saved) {
    const absl::StatusOr<SavedFile> file = writer_->Finish();
    writer_.reset();
    if (!file.ok()) return file.status();
    *saved.add_files() = *file;
    return Save();
  }

  Cluster& cluster_;
  const FilePath backup_;
  const CreateOptions& options_;
  Manifest& manifest_;
  PinReader reader_{cluster_};
  Throttle throttle_{cluster_, options_.bytes_per_second};
  std::optional<RowWriter> writer_;
  const Micros began_ = cluster_.Monotonic();
  Micros close_at_ = 0;
  Micros keep_at_ = began_;
  uint64_t items_ = TotalsOf(manifest_).items;
  uint64_t expected_items_ = 0;
};

// A backup that was killed before its first manifest may have pins. One with its id replaces them.
// Only the folder's newest id is taken again, so that ids stay in the order of their moments.
std::string BegunOrNewId(Cluster& cluster, const FilePath& folder) {
  std::string newest;
  for (const std::string& name : NamesIn(folder).value_or(std::vector<std::string>())) {
    if (IsId(name)) newest = std::max(newest, name);
  }
  if (newest.empty()) return NewId(cluster);
  const Listed last{folder / newest, ReadManifest(folder / newest)};
  return last.only_begun() && !IsBeingWritten(last.path) ? newest : NewId(cluster);
}

// The id of an interrupted backup of this series, or else a new one. Deletes interrupted backups
// whose pins have expired.
std::string ResumedOrNewId(Cluster& cluster, const FilePath& folder, const Manifest& wanted) {
  std::string id = BegunOrNewId(cluster, folder);
  for (const Listed& old : ListBackups(folder).value_or(std::vector<Listed>())) {
    if (!old.manifest.ok() || !SameSeries(wanted, *old.manifest) || IsBeingWritten(old.path))
      continue;
    const absl::StatusOr<Manifest> now = ReadManifest(old.path);  // Its writer may just have ended.
    if (!now.ok() || !now->has_next()) continue;
    if (cluster.Wall() < static_cast<Micros>(now->saved()) + kPinLife_s * kSecond_us) {
      id = now->id();
    } else {
      DeleteBackup(old.path).IgnoreError();
    }
  }
  return id;
}

// The old manifest goes first: no crash may leave it with files of the new moment.
absl::Status StartAfresh(Cluster& cluster, const FilePath& backup, Micros patience,
                         Manifest& manifest) {
  for (const char* name : {kManifestName, "tables", "data", "fastpath"}) {
    if (absl::Status removed = RemoveAll(backup / name); !removed.ok()) return removed;
  }
  manifest.mutable_next()->Clear();
  return TakeCut(cluster, patience, manifest);
}

// Requires the lock of `backup`. A manifest with a cursor is resumed.
absl::Status Complete(Cluster& cluster, const FilePath& backup, const CreateOptions& options,
                      Manifest& manifest) {
  for (int starts = 0;; ++starts) {
    if (starts > 0 || !manifest.has_next()) {
      absl::Status cut = StartAfresh(cluster, backup, options.cut_patience, manifest);
      if (!cut.ok()) {
        RemoveAll(backup).IgnoreError();
        return cut;
      }
    }
    absl::Status status = Copy(cluster, backup, options, manifest).Run();
    if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return status;
    DropPins(cluster, manifest);
    if (!absl::IsAborted(status) || starts == options.fresh_starts) {
      if (!status.ok()) RemoveAll(backup).IgnoreError();
      return status;
    }
    options.remark(absl::StrCat(status.message(), ": starting over at a new moment"));
  }
}

}  // namespace

absl::StatusOr<Manifest> NewSeries(Cluster& cluster, const std::vector<std::string>& tables) {
  const absl::StatusOr<api::Map> map = cluster.LeadersMap(0);
  if (!map.ok()) return map.status();
  Manifest manifest;
  manifest.set_format(kManifestFormat);
  manifest.set_cluster_id(map->cluster_id());
  for (const std::string& name : std::set(tables.begin(), tables.end())) {
    manifest.add_selection(name);
  }
  return manifest;
}

absl::StatusOr<Manifest> CreateBackup(Cluster& cluster, const FilePath& folder,
                                      const CreateOptions& options) {
  absl::StatusOr<Manifest> series = NewSeries(cluster, options.tables);
  if (!series.ok()) return series;
  Manifest manifest = *std::move(series);
  if (options.place) *manifest.mutable_place() = *options.place;
  manifest.set_id(options.id.empty() ? ResumedOrNewId(cluster, folder, manifest) : options.id);
  const FilePath backup = folder / manifest.id();
  const absl::StatusOr<File> lock = LockFolder(backup, Access::kWrite);
  if (!lock.ok()) return lock.status();
  if (absl::StatusOr<Manifest> begun = ReadManifest(backup); begun.ok()) {
    if (!SameSeries(manifest, *begun)) return absl::AbortedError(backup.string() + " is in use");
    if (!begun->has_next()) return begun;  // Another process has resumed it meanwhile.
    manifest = *std::move(begun);
    options.remark(absl::StrCat("resuming the backup of ", TimeText(manifest.moment()), " after ",
                                TotalsOf(manifest).items, " items"));
  }
  if (absl::Status made = Complete(cluster, backup, options, manifest); !made.ok()) return made;
  return manifest;
}

}  // namespace fastpath::client::backup
