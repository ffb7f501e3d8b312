// Compares the replicas of one group, for `cluster digest` and `cluster reconcile`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "client/tools/cli/context.h"

namespace fastpath::client::cli {

struct GroupDigests {
  uint64_t index = 0;
  std::map<uint32_t, uint64_t> by_node;

  bool equal() const {
    return std::ranges::all_of(
        by_node, [this](const auto& one) { return one.second == by_node.begin()->second; });
  }
};

Result<GroupDigests> DigestMembers(Client& client, api::GroupDescriptor group);
void PrintDigest(const Context& context, uint32_t group, const GroupDigests& digests);

}  // namespace fastpath::client::cli
