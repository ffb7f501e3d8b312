#include "client/tools/cli/replaced_file.h"

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "client/tools/backup/store.h"
#include "client/tools/cli/storage.h"

namespace fastpath::client::cli {
namespace {

constexpr size_t kFileStartLimitBytes = 64u << 10;  // Far more than a key's file has.

// Empty if the file has nothing to lose.
absl::StatusOr<std::string> StartOfFile(const Context& context, const std::string& path) {
  std::error_code none;
  if (!std::filesystem::is_regular_file(path, none)) return "";
  const absl::StatusOr<backup::Location> file = Locate(context, path);
  const auto source = file.ok() ? file->store()->Open(file->name()) : file.status();
  if (!source.ok()) return source.status();
  std::string start(kFileStartLimitBytes, '\0');
  size_t size = 0;
  while (size < start.size()) {
    const absl::StatusOr<size_t> read = (*source)->Read(start.data() + size, start.size() - size);
    if (!read.ok()) return read.status();
    if (*read == 0) break;
    size += *read;
  }
  start.resize(size);
  return start;
}

}  // namespace

bool MayReplace(const Context& context, const std::string& path, WhyFileStays why_it_stays) {
  const absl::StatusOr<std::string> start = StartOfFile(context, path);
  if (start.ok() && start->find_first_not_of(" \t\r\n") == std::string::npos) return true;
  const std::string why = start.ok()
                              ? why_it_stays(*start)
                              : absl::StrCat("cannot be read (", start.status().message(), ")");
  if (why.empty()) return true;
  PrintError(absl::StrCat("nothing was done: ", path, " ", why,
                          ". Name another file, or first remove this one"));
  return false;
}

}  // namespace fastpath::client::cli
