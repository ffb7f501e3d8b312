#include "client/cli/import/files.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/backup/export_listing.h"

namespace fastpath::client::cli {
namespace {

namespace fs = std::filesystem;

bool IsData(const fs::path& path) {
  std::string name = path.filename().string();
  if (name.starts_with('.') || name.starts_with("manifest-")) return false;
  if (absl::EndsWithIgnoreCase(name, ".gz")) name.resize(name.size() - 3);
  for (const char* extension : {".json", ".jsonl", ".ndjson", ".csv", ".tsv", ".txt"}) {
    if (absl::EndsWithIgnoreCase(name, extension)) return true;
  }
  return false;
}

absl::Status WrongFile(const fs::path& path, const std::string& what) {
  return absl::InvalidArgumentError(absl::StrCat(path.string(), ": ", what));
}

ImportFile FileAt(const fs::path& path) {
  ImportFile file{path.string(), std::nullopt, std::nullopt};
  std::error_code failed;
  const uintmax_t bytes = fs::file_size(path, failed);
  if (!failed && fs::is_regular_file(path, failed)) file.bytes = bytes;
  return file;
}

absl::Status AddExportedFiles(const fs::path& manifest, ImportFiles& files) {
  const auto exported = backup::ReadExportListing(manifest.parent_path());
  if (!exported.ok())
    return WrongFile(manifest.parent_path(), std::string(exported.status().message()));
  for (const backup::ExportedFile& file : *exported) {
    std::error_code none;
    if (!fs::exists(file.path, none)) {
      return WrongFile(
          manifest, absl::StrCat("it lists ", file.path.filename().string(),
                                 ", which is not there: copy the whole export, and begin again"));
    }
    files.list.push_back(FileAt(file.path));
    files.list.back().items = file.items;
  }
  return absl::OkStatus();
}

absl::Status AddFolder(const fs::path& folder, ImportFiles& files) {
  std::error_code failed;
  std::vector<fs::path> manifests, data, others;
  for (fs::recursive_directory_iterator at(folder, failed), end; !failed && at != end;
       at.increment(failed)) {
    if (at->path().filename() == backup::kFilesManifestName) manifests.push_back(at->path());
    if (at.depth() > 0 || at->is_directory(failed)) continue;
    (IsData(at->path()) ? data : others).push_back(at->path());
  }
  if (failed) return WrongFile(folder, absl::StrCat("it cannot be read: ", failed.message()));
  if (manifests.size() == 1) return AddExportedFiles(manifests[0], files);
  if (manifests.size() > 1) {
    return WrongFile(folder, absl::StrCat("it holds several exports; name one of them, as ",
                                          manifests[0].parent_path().string()));
  }
  if (data.empty()) {
    return WrongFile(folder, "the folder has no data files (.json, .jsonl, .csv, .tsv, also .gz)");
  }
  std::sort(data.begin(), data.end());
  for (const fs::path& path : data) files.list.push_back(FileAt(path));
  if (!others.empty()) {
    files.remarks.push_back(absl::StrCat(folder.string(), ": ", others.size(),
                                         others.size() == 1 ? " other file is" : " other files are",
                                         " not read, as ", others[0].filename().string()));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ImportFiles> FindFiles(const std::vector<std::string>& paths) {
  ImportFiles files;
  for (const std::string& path : paths) {
    std::error_code none;
    if (path == "-") {
      files.list.push_back({path, std::nullopt, std::nullopt});
    } else if (fs::is_directory(path, none)) {
      if (absl::Status bad = AddFolder(path, files); !bad.ok()) return bad;
    } else if (!fs::exists(path, none)) {
      return absl::NotFoundError(absl::StrCat("cannot read ", path));
    } else {
      files.list.push_back(FileAt(path));
    }
  }
  return files;
}

}  // namespace fastpath::client::cli
