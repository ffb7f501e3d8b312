// Rights on the items with certain keys (cluster/manual/operate/KEYS.md "Permissions by partition
// key"). Keys are compared in their encoded form, which is canonical: 1 and 1.0 have the same
// bytes. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "partition/api.pb.h"

namespace fastpath::auth {

// The items that a request can reach. The values are encoded, and may be malformed.
struct Reach {
  std::string_view partition;
  // No sort key is outside these two. An empty one is no bound.
  std::string_view lowest_sort;
  std::string_view highest_sort;
};

// Whether the right's keys include all of `reach`. It looks at neither the table nor the verbs.
bool Includes(const api::PartitionRight& right, const Reach& reach);

// Checks all but the table's name.
absl::Status CheckPartitionRight(const api::PartitionRight& right);

// For people, in ASCII: `read and write orders ["ana", 42, prefix "acme/"]`.
std::string InWords(const api::PartitionRight& right);

}  // namespace fastpath::auth
