#include "client/backup/restore.h"

#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/cipher.h"
#include "client/backup/row_file.h"
#include "partition/commands/table_fields.h"
#include "partition/model/backup_rows.h"

namespace fastpath::client::backup {
namespace {

// Reads tables of a backup one after the other, and reports the progress over all.
class Pass {
 public:
  Pass(const OpenBackup& backup, const std::vector<Restored>& tables, const OnProgress& progress)
      : backup_(backup), progress_(progress) {
    for (const Restored& table : tables) all_.Add(*table.saved);
  }

  absl::Status Read(const SavedTable& saved,
                    const std::function<absl::Status(api::BackupRows&)>& take) {
    const Location folder = FolderOf(backup_.path, backup_.manifest, saved);
    for (const SavedFile& file : saved.manifests()) {
      const absl::StatusOr<std::string> text = ReadSmallFile(folder / file.name());
      if (!text.ok()) return MissingAsDamage(text.status());
      if (Md5().Add(*text).Finish() != file.md5()) {
        return Damaged(folder / file.name(), "its checksum is not the manifest's");
      }
    }
    for (const SavedFile& file : saved.files()) {
      absl::Status status = ReadRowFile(folder, file, [&](api::BackupRows& rows) {
        done_.items += static_cast<uint64_t>(rows.items_size());
        done_.rows += static_cast<uint64_t>(model::CountRows(rows));
        progress_(done_.items,
                  static_cast<double>(done_.rows) / static_cast<double>(all_.rows + 1));
        return take(rows);
      });
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

 private:
  const OpenBackup& backup_;
  const OnProgress& progress_;
  Totals all_, done_;
};

absl::Status CheckWanted(const api::Map& map, const std::vector<api::Table>& tables) {
  std::set<std::string> names;
  for (const api::Table& wanted : tables) {
    if (!names.insert(wanted.name()).second) {
      return absl::InvalidArgumentError("two tables would be named " + wanted.name());
    }
    absl::Status status = model::ValidateTable(wanted);
    if (status.ok()) status = CheckNameIsFree(map, wanted);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Fill(Pass pass, const std::vector<Restored>& tables, NewTables& made) {
  for (size_t i = 0; i < tables.size(); ++i) {
    absl::Status status = pass.Read(*tables[i].saved, [&](api::BackupRows& rows) {
      if (tables[i].wanted.fence_space() == 0) rows.clear_fences();
      if (!tables[i].wanted.has_write_behind()) rows.clear_owed();
      return made.Add(i, rows);
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<OpenBackup> OpenBackup::At(const Location& path) {
  OpenBackup backup{path};
  auto lock = LockFolder(path, Access::kRead);
  if (absl::IsUnavailable(lock.status())) return lock.status();
  if (lock.ok()) backup.lock = *std::move(lock);
  absl::StatusOr<Manifest> manifest = ReadManifest(path);
  if (!manifest.ok()) return manifest.status();
  if (manifest->has_next()) return absl::FailedPreconditionError(path.string() + " is unfinished");
  backup.manifest = *std::move(manifest);
  return backup;
}

std::vector<Restored> AllTablesOf(const Manifest& manifest) {
  std::vector<Restored> tables;
  for (const SavedTable& saved : manifest.tables()) tables.push_back({&saved, saved.table()});
  return tables;
}

api::Table PlainCopy(const api::Table& table) {
  api::Table plain = partition::PlainCopyOf(table);
  // These are present even if empty. The bytes identify a restore that an older program has begun.
  plain.mutable_sort_key();
  plain.mutable_throughput();
  return plain;
}

absl::Status Verify(const OpenBackup& backup, const std::vector<Restored>& tables,
                    const OnProgress& progress) {
  Pass pass(backup, tables, progress);
  for (const Restored& table : tables) {
    absl::Status status = pass.Read(*table.saved, [&](const api::BackupRows& rows) {
      return model::KeysOfRows(table.saved->table(), rows).status();
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Restore(Cluster& cluster, const OpenBackup& backup, std::vector<Restored> tables,
                     const RestoreOptions& options) {
  std::vector<api::Table> all;
  for (auto& [saved, wanted] : tables) {
    const std::string contents =
        Md5().Add(saved->SerializeAsString()).Add(wanted.SerializeAsString()).Finish();
    wanted.set_restoring(absl::StrCat(backup.manifest.id(), "/", absl::BytesToHexString(contents)));
    all.push_back(wanted);
  }
  return RestoreTables(
      cluster, std::move(all), options, [&] { return Verify(backup, tables, options.verifying); },
      [&](NewTables& made) { return Fill(Pass(backup, tables, options.loading), tables, made); });
}

absl::Status RestoreTables(Cluster& cluster, std::vector<api::Table> wanted,
                           const RestoreOptions& options, absl::FunctionRef<absl::Status()> verify,
                           absl::FunctionRef<absl::Status(NewTables&)> fill) {
  const absl::StatusOr<api::Map> map = cluster.LeadersMap(0);
  absl::Status status = map.ok() ? CheckWanted(*map, wanted) : map.status();
  if (status.ok() && options.verify_first) status = verify();
  if (!status.ok()) return status;
  NewTables made(cluster, std::move(wanted), options.bytes_per_second);
  // All names are taken first, so that no application creates one of the tables meanwhile.
  status = made.Create(*map, options.created);
  if (status.ok() && !options.verify_first) status = verify();
  if (status.ok()) status = fill(made);
  if (status.ok()) status = made.Finish();
  if (absl::IsDataLoss(status) || IsKeyRefusal(status)) made.Discard();
  return status.ok() ? made.Open() : status;
}

}  // namespace fastpath::client::backup
