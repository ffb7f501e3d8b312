#include "node/io/version_hold.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/config/text_file.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "storage/applied_rows.h"
#include "storage/read_only.h"

namespace fastpath::node {

absl::StatusOr<uint32_t> ReadHeldVersion(const std::string& data) {
  const std::string path = data + "/HOLD_VERSION";
  if (struct stat file = {}; lstat(path.c_str(), &file) != 0) return 0;
  const absl::StatusOr<std::string> text = ReadTextFile(path);
  if (!text.ok()) return text.status();
  uint32_t version = 0;
  if (!absl::SimpleAtoi(*text, &version) || version < partition::kFirstVersion) {
    return absl::InvalidArgumentError(
        path + " must contain only a command version, as `fastpathd --version` prints it");
  }
  constexpr uint32_t kLowest = partition::kLowestServedVersion;
  if (version >= kLowest) return version;
  const absl::StatusOr<uint32_t> stored = VersionOfStore(data);
  if (!stored.ok()) return stored.status();
  if (*stored >= kLowest) return version;
  return absl::FailedPreconditionError(absl::StrCat(
      path, " holds command version ", version, ", but this program needs at least ", kLowest,
      ". To keep the way back, run the earlier program. Otherwise stop all nodes, remove the file "
      "on each, and start them with this program. That is final. See UPGRADING.md"));
}

absl::Status WriteHeldVersion(const std::string& data, uint32_t version) {
  const std::string path = data + "/HOLD_VERSION", draft = path + ".new";
  const int folder = open(data.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int file = open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  const bool written = folder >= 0 && file >= 0 && dprintf(file, "%u\n", version) > 0 &&
                       fsync(file) == 0 && std::rename(draft.c_str(), path.c_str()) == 0 &&
                       fsync(folder) == 0;
  const int error = errno;
  for (const int descriptor : {folder, file}) {
    if (descriptor >= 0) close(descriptor);
  }
  return written ? absl::OkStatus() : absl::ErrnoToStatus(error, "cannot write " + path);
}

absl::StatusOr<uint32_t> VersionOfStore(const std::string& data) {
  const auto engine = storage::OpenReadOnlyEngine(data + "/engine");
  if (absl::IsDataLoss(engine.status())) return engine.status();
  if (!engine.ok()) return 0;
  absl::Status status;
  storage::AppliedRows groups;
  storage::ReadAppliedRows(engine->get(), [&](absl::StatusOr<storage::AppliedRows> rows) {
    status = rows.status();
    if (rows.ok()) groups = *std::move(rows);
  });
  uint32_t version = 0;
  for (const auto& [group, applied] : groups) {
    partition::Catalog catalog(group);
    (*engine)->Get(storage::GroupKey(group, storage::GroupRow::kDescriptor), [&](const auto& row) {
      status.Update(row.status());
      if (row.ok() && row->has_value() && catalog.RestoreDescriptor(**row).ok()) {
        version = std::max(version, catalog.version());
      }
    });
  }
  if (!status.ok()) return status;
  return version;
}

}  // namespace fastpath::node
