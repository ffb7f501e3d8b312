#include "client/backup/archive/past.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/archive/files.h"
#include "client/backup/archive/history.h"
#include "client/backup/archive/last_items.h"
#include "client/backup/row_file.h"
#include "client/backup/s3_manifests.h"
#include "partition/model/backup_rows.h"
#include "partition/model/codec.h"
#include "partition/model/expiry.h"

namespace fastpath::client::backup {
namespace {

constexpr size_t kPastPageBytes = 256u << 10;
constexpr uint64_t kRowsBetweenStops = 4096;  // A job notices so often that it must end.

// The files from which one table is restored.
struct PastSource {
  const Archive* archive = nullptr;
  const ArchiveStretch* stretch = nullptr;
  const ArchiveBase* base = nullptr;
};

absl::StatusOr<PastSource> SourceOf(const Archive& archive, uint64_t at_s) {
  if (absl::Status has = CheckRestorable(archive, at_s); !has.ok()) return has;
  PastSource source{&archive};
  for (const ArchiveStretch& stretch : archive.state.stretches()) {
    for (const ArchiveBase& base : stretch.bases()) {
      if (base.from_s() <= at_s && at_s <= stretch.until_s()) source = {&archive, &stretch, &base};
    }
  }
  return source;
}

// The items, the buffers of their temporary files, and the files being read each take a quarter of
// a job's memory. The last quarter is for the new table or the export's files.
constexpr size_t kPartsOfPast = 3;
MemoryBudget::Share MemoryOfPast(Cluster* cluster, const PastOptions& options) {
  MemoryBudget& budget = cluster == nullptr ? MemoryBudget::Unlimited() : cluster->memory();
  return budget.NoteCopy(kPartsOfPast * std::min(options.memory_bytes, budget.job_bytes() / 4));
}

// The items of some tables at one time. Each table's backup comes first, and then its changes up to
// that time in the journal's order. The last value of each key counts.
class PastItems {
 public:
  using Take = absl::FunctionRef<absl::Status(size_t table, api::BackupRows& page)>;

  // A `cluster` that is stopped ends the work. It may be null.
  PastItems(Cluster* cluster, uint64_t at_s, const PastOptions& options)
      : cluster_(cluster),
        at_s_(at_s),
        memory_(MemoryOfPast(cluster, options)),
        items_(memory_.bytes() / kPartsOfPast, options.temporary_folder) {}

  // `progress` gets the rows of all tables so far, and the share of this one.
  absl::Status Read(const PastSource& source, const OnProgress& progress) {
    ttl_attribute_ = TtlAttributeAt(source.archive->state, at_s_);
    absl::Status status = ReadBase(source, progress);
    if (status.ok()) status = ReadChanges(source, progress);
    ++tables_;
    return status;
  }

  // Tables are numbered in the order of their reading.
  absl::Status Drain(Take take) {
    api::BackupRows page;
    size_t table = 0, bytes = 0;
    const auto pass_on = [&] {
      absl::Status status = page.items().empty() ? absl::OkStatus() : take(table, page);
      page.Clear();
      bytes = 0;
      return status;
    };
    const absl::Status status = items_.Drain([&](const std::string& key, std::string& item) {
      uint64_t owner = 0;
      LeadingNumber(key, owner);
      absl::Status passed =
          owner != table || bytes >= kPastPageBytes ? pass_on() : absl::OkStatus();
      table = owner;
      bytes += item.size();
      page.add_items(std::move(item));
      return passed;
    });
    return status.ok() ? pass_on() : status;
  }

  const Manifest& last_backup() const { return last_backup_; }
  double drained_share() const { return items_.drained_share(); }

 private:
  absl::Status ReadBase(const PastSource& source, const OnProgress& progress) {
    const Location path = source.archive->path / kBasesFolder / source.base->id();
    const absl::StatusOr<OpenBackup> backup = OpenBackup::At(path);
    if (!backup.ok()) return MissingAsDamage(backup.status());
    last_backup_ = backup->manifest;
    if (last_backup_.id() != source.base->id() || last_backup_.tables_size() != 1 ||
        last_backup_.tables(0).table().space() != source.archive->table().space()) {
      return Damaged(path / kManifestName, "it is the manifest of another backup");
    }
    const SavedTable& saved = last_backup_.tables(0);
    const uint64_t before = rows_read_;
    const auto all = static_cast<double>(TotalsOf(last_backup_).items + 1);
    const auto take = [&](api::BackupRows& rows) {
      const auto keys = model::KeysOfRows(saved.table(), rows);
      absl::Status status = keys.status();
      for (int i = 0; status.ok() && i < rows.items_size(); ++i) {
        status = Put((*keys)[i].partition + (*keys)[i].sort, std::move(*rows.mutable_items(i)));
      }
      progress(rows_read_, static_cast<double>(rows_read_ - before) / all / 2);
      return status;
    };
    for (const SavedFile& file : saved.files()) {
      if (file.kind() != RowKind::ITEMS) continue;
      absl::Status status = ReadRowFile(FolderOf(path, last_backup_, saved), file, take);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // The first files also have changes that the backup has already. They do no harm: all of them are
  // up to the backup's time, so each item's last one is among them.
  absl::Status ReadChanges(const PastSource& source, const OnProgress& progress) {
    const Archive& archive = *source.archive;
    const uint64_t first = source.base->first_file(), end = source.stretch->end_file();
    for (uint64_t number = first; number < end; ++number) {
      absl::StatusOr<ChangesFile> file = ReadChangesFile(archive.path, archive.state, number);
      if (!file.ok()) return file.status();
      for (ChangesFile::Change& change : *file->mutable_changes()) {
        if (change.time_s() > at_s_) continue;
        if (!change.item().empty() && !HasKey(archive.table(), change.item(), change.key())) {
          return Damaged(PathOfChanges(archive.path, archive.state, number),
                         "an item does not fit the table");
        }
        absl::Status status = Put(change.key(), std::move(*change.mutable_item()));
        if (!status.ok()) return status;
      }
      progress(rows_read_,
               (1 + static_cast<double>(number - first) / static_cast<double>(end - first)) / 2);
      if (file->until_s() >= at_s_) break;
    }
    return absl::OkStatus();
  }

  static bool HasKey(const api::Table& table, const std::string& item, const std::string& key) {
    if (!model::ValidateItem(item).ok()) return false;
    const absl::StatusOr<model::EncodedKey> own = model::KeyOfItem(table, item);
    return own.ok() && own->partition + own->sort == key;
  }

  bool IsExpired(const std::string& item) const {
    if (ttl_attribute_.empty()) return false;
    const std::string_view encoded = model::FindEncoded(item, ttl_attribute_);
    if (encoded.empty()) return false;
    const absl::StatusOr<model::Value> expiry = model::DecodeValue(encoded);
    return expiry.ok() && model::HasExpired(*expiry, at_s_);
  }

  absl::Status Put(const std::string& key, std::string item) {
    if (++rows_read_ % kRowsBetweenStops == 0 && cluster_ != nullptr) {
      if (absl::Status going = cluster_->Sleep(0); !going.ok()) return going;
    }
    if (!item.empty() && IsExpired(item)) item.clear();
    return items_.Put(absl::StrCat(tables_, "-", key), std::move(item));
  }

  Cluster* const cluster_;
  const uint64_t at_s_;
  const MemoryBudget::Share memory_;
  LastItems items_;  // A key begins with its table's number and a dash.
  size_t tables_ = 0;
  uint64_t rows_read_ = 0;
  std::string ttl_attribute_;  // Of the table that is being read.
  Manifest last_backup_;
};

absl::Status ReadOneTable(const Archive& archive, uint64_t at_s, PastItems& items) {
  const absl::StatusOr<PastSource> source = SourceOf(archive, at_s);
  return source.ok() ? items.Read(*source, [](uint64_t, double) {}) : source.status();
}

// Writes the items into the files of the manifest's only table.
absl::Status WritePastItems(Cluster& cluster, PastItems& items, const Location& place,
                            WriteBatch& batch, SavedTable& saved) {
  std::optional<RowWriter> writer;
  const auto open = [&] {
    const SavedFile about = NextFileOf(saved, RowKind::ITEMS);
    absl::StatusOr<std::unique_ptr<FileSink>> sink = batch.Create(place.name() / about.name());
    if (!sink.ok()) return sink.status();
    writer.emplace(*std::move(sink), about);
    return absl::OkStatus();
  };
  const auto close = [&] {
    const absl::StatusOr<SavedFile> file = writer->Finish();
    if (file.ok()) *saved.add_files() = *file;
    return file.status();
  };
  absl::Status status = open();
  if (!status.ok()) return status;
  status = items.Drain([&](size_t, const api::BackupRows& page) {
    absl::Status added = cluster.Sleep(0);
    if (added.ok() && writer->bytes() >= cluster.memory().file_bytes()) {
      added = close();
      if (added.ok()) added = open();
    }
    return added.ok() ? writer->Add(page) : added;
  });
  return status.ok() ? close() : status;
}

absl::Status WritePastExport(Cluster& cluster, PastItems& items, const Location& place,
                             Manifest& manifest) {
  const std::unique_ptr<WriteBatch> batch = place.store()->NewBatch(place.name());
  SavedTable& saved = *manifest.mutable_tables(0);
  absl::Status status = WritePastItems(cluster, items, place, *batch, saved);
  if (status.ok()) status = batch->Sync();  // Each manifest lists only durable files.
  manifest.set_saved(static_cast<uint64_t>(cluster.Wall()));
  if (status.ok()) status = WriteS3Manifests(place, manifest, saved, *batch);
  if (status.ok()) status = batch->Sync();
  return status.ok() ? ReplaceFile(place / kManifestName, Seal(manifest)) : status;
}

}  // namespace

absl::Status RestoreAt(Cluster& cluster, std::vector<PastTable> tables, uint64_t at_s,
                       const RestoreOptions& options, const PastOptions& past) {
  std::vector<PastSource> sources;
  std::vector<api::Table> wanted;
  for (PastTable& table : tables) {
    const absl::StatusOr<PastSource> source = SourceOf(table.archive, at_s);
    if (!source.ok()) return source.status();
    sources.push_back(*source);
    if (source->stretch->shift_s() != sources[0].stretch->shift_s()) {
      return absl::OutOfRangeError(absl::StrCat("the cluster's time was being repaired at ",
                                                SecondText(at_s), ": choose another time"));
    }
    const std::string settings = Md5().Add(table.wanted.SerializeAsString()).Finish();
    table.wanted.set_restoring(
        absl::StrCat(ArchiveId(table.archive.state.cluster_id(), table.archive.table()), "@", at_s,
                     "/", absl::BytesToHexString(settings)));
    wanted.push_back(std::move(table.wanted));
  }
  PastItems items(&cluster, at_s, past);
  const auto read = [&] {
    absl::Status status;
    for (size_t i = 0; status.ok() && i < sources.size(); ++i) {
      status = items.Read(sources[i], [&](uint64_t rows, double share) {
        options.verifying(rows,
                          (static_cast<double>(i) + share) / static_cast<double>(sources.size()));
      });
    }
    return status;
  };
  const auto fill = [&](NewTables& made) {
    uint64_t loaded = 0;
    return items.Drain([&](size_t table, api::BackupRows& page) {
      loaded += static_cast<uint64_t>(page.items_size());
      options.loading(loaded, items.drained_share());
      return made.Add(table, page);
    });
  };
  return RestoreTables(cluster, std::move(wanted), options, read, fill);
}

absl::StatusOr<Manifest> ExportAt(Cluster& cluster, const Archive& archive, uint64_t at_s,
                                  const Location& folder, const std::string& id,
                                  const ExportPlace& place, const PastOptions& past) {
  PastItems items(&cluster, at_s, past);
  if (absl::Status read = ReadOneTable(archive, at_s, items); !read.ok()) return read;
  Manifest manifest;
  manifest.set_format(kManifestFormat);
  manifest.set_id(id);
  manifest.set_cluster_id(archive.state.cluster_id());
  manifest.add_selection(archive.table().name());
  *manifest.mutable_place() = place;
  manifest.set_moment(at_s * uint64_t{kSecond_us});
  *manifest.mutable_groups() = items.last_backup().groups();  // Readers demand some.
  api::Table& table = *manifest.add_tables()->mutable_table() = PlainCopy(archive.table());
  table.set_space(archive.table().space());
  table.set_created(archive.table().created());
  const auto lock = LockFolder(folder / id, Access::kWrite);
  if (!lock.ok()) return lock.status();
  const absl::Status written = WritePastExport(cluster, items, folder / id, manifest);
  if (written.ok()) return manifest;
  RemoveAll(folder / id).IgnoreError();
  return written;
}

absl::Status ReadItemsAt(const Archive& archive, uint64_t at_s,
                         absl::FunctionRef<absl::Status(std::string item)> take,
                         const PastOptions& past) {
  PastItems items(nullptr, at_s, past);
  if (absl::Status read = ReadOneTable(archive, at_s, items); !read.ok()) return read;
  return items.Drain([&](size_t, api::BackupRows& page) {
    absl::Status status;
    for (int i = 0; status.ok() && i < page.items_size(); ++i) {
      status = take(std::move(*page.mutable_items(i)));
    }
    return status;
  });
}

}  // namespace fastpath::client::backup
