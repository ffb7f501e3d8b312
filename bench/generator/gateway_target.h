// Fastpath through DynamoDB's API: PutItem, and GetItem or a Query of one item. The table has a
// sort key, and a query asks for its prefix, as in a single-table design.
#pragma once

#include <cstdint>
#include <string>

#include "bench/generator/fastpath_target.h"

namespace fastpath::bench {

// `port` and `keys_file` are those of SdkCallers. The C++ client creates the table.
absl::StatusOr<std::unique_ptr<Target>> MakeGateway(const FastpathOptions& options, uint16_t port,
                                                    const std::string& keys_file, size_t lanes,
                                                    bool create);

}  // namespace fastpath::bench
