// S3's buckets and keys as paths below FOLDER/buckets. No request can name a path elsewhere.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/backup/export_listing.h"

namespace fastpath::node::gateway::backups {

// InvalidArgument: the bucket's name is malformed, the key begins with a slash or has a part "." or
// "..", or the path leads through a symbolic link.
absl::StatusOr<std::filesystem::path> ObjectPath(const std::filesystem::path& folder,
                                                 const std::string& bucket, const std::string& key);

// The files whose keys begin with `prefix`, ascending, without the manifests of exports. Also
// InvalidArgument: there is none, one is not a regular file, or an export lacks a file. The reader
// must still compare the number of items, where an export's manifest gives it.
absl::StatusOr<std::vector<client::backup::ExportedFile>> DataObjects(
    const std::filesystem::path& folder, const std::string& bucket, const std::string& prefix);

}  // namespace fastpath::node::gateway::backups
