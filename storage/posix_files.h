// Making a directory, reading its files, and errno as a Status: shared by the
// disks over a real filesystem. Blocking; thread-safe.
#pragma once

#include <cerrno>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/disk.h"

namespace fastpath::storage {

// The device has failed, or the file system has found a wrong checksum or structure.
inline constexpr int kDamageErrors[] = {EIO, EBADMSG, EUCLEAN};

// ResourceExhausted: no space; DataLoss: one of kDamageErrors. The message
// names `what` was tried with `file`.
absl::Status ErrnoStatus(const char* what, const std::string& file, int error);

// Makes the directory unless it exists, and syncs its name. True: it is new.
absl::StatusOr<bool> CreateDurableDirectory(const std::string& directory);
// The same, after its missing parents.
absl::StatusOr<bool> CreateDurableDirectories(const std::string& directory);

// Exactly `bytes` bytes, fewer only at the end of the file called `name`.
absl::StatusOr<std::string> ReadUpTo(int fd, uint64_t offset, size_t bytes,
                                     const std::string& name);

// The regular files, by name.
absl::StatusOr<std::vector<Disk::Entry>> ListFiles(const std::string& directory, int directory_fd);

}  // namespace fastpath::storage
