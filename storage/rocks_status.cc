#include "storage/rocks_status.h"

#include <algorithm>
#include <string>
#include <system_error>

#include "storage/posix_files.h"

namespace fastpath::storage {

// RocksDB keeps only the text of an errno, at the end of its message.
bool IsDamage(const rocksdb::Status& status) {
  if (!status.IsIOError()) return status.IsCorruption();
  const std::string text = status.ToString();
  return std::ranges::any_of(kDamageErrors, [&](int error) {
    return text.ends_with(std::generic_category().message(error));
  });
}

absl::Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = "rocksdb: " + status.ToString();
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  if (IsDamage(status)) return absl::DataLossError(text);
  if (status.IsIncomplete() || status.IsBusy() || status.IsTryAgain()) {
    return absl::UnavailableError(text);
  }
  if (status.IsNotFound()) return absl::NotFoundError(text);
  if (status.IsInvalidArgument() || status.IsNotSupported()) {
    return absl::InvalidArgumentError(text);
  }
  return absl::InternalError(text);
}

}  // namespace fastpath::storage
