#include "node/gateway/backups/buckets.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/folder.h"

namespace fastpath::node::gateway::backups {
namespace {

namespace fs = std::filesystem;

using Objects = std::map<fs::path, std::optional<uint64_t>>;  // With their numbers of items.

constexpr size_t kObjectsLimit = 50'000;  // Of one import, as in DynamoDB.
constexpr size_t kKeyPartLimitBytes = 255;

bool IsBucketName(const std::string& name) {
  return !name.empty() && absl::ascii_isalnum(static_cast<unsigned char>(name[0])) &&
         std::all_of(name.begin(), name.end(), [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
         });
}

bool IsAboutData(const std::string& name) {
  return name.starts_with("manifest-summary.") || name.starts_with("manifest-files.") ||
         name == client::backup::kLockName || name.ends_with(client::backup::kOtherRowsSuffix);
}

absl::Status BadKey(const std::string& key, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("S3 key \"", absl::CHexEscape(key), "\": ", why));
}

absl::Status NotWhole(const std::string& prefix, const fs::path& file) {
  return BadKey(prefix, absl::StrCat(absl::CHexEscape(file.filename().string()),
                                     " of its export is missing or cut off"));
}

// DynamoDB's manifest has no sizes, so its numbers of items go to `objects`, for the reader.
absl::Status CheckForeignExport(const fs::path& export_folder, const fs::path& begin,
                                const std::string& prefix, Objects& objects) {
  const fs::path manifest = export_folder / client::backup::kFilesManifestName;
  std::error_code none;
  if (!fs::exists(manifest, none)) return absl::OkStatus();
  for (const fs::path& path : {manifest, export_folder / client::backup::kSummaryManifestName}) {
    const fs::file_status kind = fs::symlink_status(path, none);
    if (fs::exists(kind) && !fs::is_regular_file(kind)) {
      return BadKey(path.filename(), "it is not a regular file");
    }
  }
  const auto files = client::backup::ReadExportListing(export_folder);
  if (!files.ok()) return BadKey(prefix, absl::CHexEscape(files.status().message()));
  for (const client::backup::ExportedFile& file : *files) {
    if (!file.path.native().starts_with(begin.native())) continue;
    std::error_code missing;
    const bool empty = fs::file_size(file.path, missing) == 0;
    if (missing || (empty && file.items > 0u)) return NotWhole(prefix, file.path);
    if (const auto object = objects.find(file.path); object != objects.end()) {
      object->second = file.items;
    }
  }
  return absl::OkStatus();
}

// If `export_folder` has an export, its files of items below `begin` must all be there, and whole.
// A file that is missing, or cut between two parts, would otherwise go unnoticed.
absl::Status CheckExport(const fs::path& export_folder, const fs::path& begin,
                         const std::string& prefix, Objects& objects) {
  const absl::StatusOr<client::backup::Manifest> ours = client::backup::ReadManifest(export_folder);
  if (!ours.ok()) return CheckForeignExport(export_folder, begin, prefix, objects);
  if (ours->has_next()) return BadKey(prefix, "it has an export that is unfinished");
  for (const client::backup::SavedTable& table : ours->tables()) {
    for (const client::backup::SavedFile& file : table.files()) {
      const fs::path path = FolderOf(export_folder, *ours, table) / file.name();
      if (IsAboutData(path.filename()) || !path.native().starts_with(begin.native())) continue;
      std::error_code missing;
      if (fs::file_size(path, missing) != file.bytes()) return NotWhole(prefix, path);
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<fs::path> ObjectPath(const fs::path& folder, const std::string& bucket,
                                    const std::string& key) {
  if (!IsBucketName(bucket)) return absl::InvalidArgumentError("Invalid S3Bucket: " + bucket);
  if (key.starts_with('/') || std::any_of(key.begin(), key.end(), absl::ascii_iscntrl)) {
    return BadKey(key, "it begins with a slash or has a control character");
  }
  fs::path path = folder;
  for (const fs::path& part : fs::path("buckets") / bucket / key) {
    if (part == "." || part == ".." || part.native().size() > kKeyPartLimitBytes) {
      return BadKey(key, "a part is \".\", \"..\" or longer than 255 bytes");
    }
    std::error_code none;
    if (fs::is_symlink(path /= part, none)) return BadKey(key, "it leads through a symbolic link");
  }
  return path;
}

absl::StatusOr<std::vector<client::backup::ExportedFile>> DataObjects(const fs::path& folder,
                                                                      const std::string& bucket,
                                                                      const std::string& prefix) {
  const absl::StatusOr<fs::path> begin = ObjectPath(folder, bucket, prefix);
  if (!begin.ok()) return begin.status();
  Objects objects;
  std::set<fs::path> exports;  // Folders that may have a manifest.
  std::error_code failed;
  for (fs::recursive_directory_iterator at(begin->parent_path(), failed), end; !failed && at != end;
       at.increment(failed)) {
    const fs::file_status kind = at->symlink_status(failed);
    const std::string name = at->path().filename();
    client::backup::Manifest ours;
    if (!at->path().native().starts_with(begin->native())) {
      at.disable_recursion_pending();
    } else if (!fs::is_regular_file(kind)) {
      if (!fs::is_directory(kind)) return BadKey(name, "it is not a regular file");
    } else if (name == client::backup::kFilesManifestName ||
               (name == client::backup::kManifestName && ReadSealed(at->path(), ours).ok())) {
      exports.insert(at->path().parent_path());
    } else if (!IsAboutData(name)) {
      objects.try_emplace(at->path());
      const fs::path parent = at->path().parent_path();
      if (parent.filename() == "data") exports.insert(parent.parent_path());
    }
    if (objects.size() > kObjectsLimit) return BadKey(prefix, "it has more than 50,000 objects");
  }
  if (failed) return BadKey(prefix, failed.message());
  for (const fs::path& each : exports) {
    if (absl::Status whole = CheckExport(each, *begin, prefix, objects); !whole.ok()) return whole;
  }
  if (objects.empty()) return BadKey(prefix, "no object of the bucket has this prefix");
  std::vector<client::backup::ExportedFile> files;
  files.reserve(objects.size());
  for (const auto& [path, items] : objects) files.push_back({path, items});
  return files;
}

}  // namespace fastpath::node::gateway::backups
