// Files of access keys, for nodes and `fastpath key import`. A file has one line "ID SECRET" per
// key; empty lines and lines that begin with # are skipped. It can also be the table that AWS's
// console saves, with the columns "Access key ID" and "Secret access key". No message contains a
// secret. Pure and thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace fastpath::auth {

using AccessKeys = std::map<std::string, std::string>;  // Secrets by id.

// InvalidArgument: the key is malformed or already in `keys`.
absl::Status AddAccessKey(const std::string& id, const std::string& secret, AccessKeys& keys);

// `file` names the text in errors.
absl::Status ParseAccessKeys(std::string_view text, const std::string& file, AccessKeys& keys);

}  // namespace fastpath::auth
