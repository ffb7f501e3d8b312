#include "partition/protocol/broken_links.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"

namespace fastpath::partition {
namespace {

constexpr char kUnheardPrefix[] = "does not hear node ";

}  // namespace

std::string BrokenLinkWarning(uint32_t unheard_node) {
  return absl::StrCat(kUnheardPrefix, unheard_node,
                      ". Follow \"No leader, or a node cut off\" in the runbook");
}

std::string LaggingNodeWords(uint32_t node) {
  return absl::StrCat(" group(s) in which node ", node, " is more than ");
}

std::string NarrowLinkWords(uint32_t sender) {
  return absl::StrCat("has a narrow or congested link from node ", sender, ": ");
}

void KeepLinksBetweenAnsweringNodes(const api::Map& map,
                                    std::map<uint32_t, api::StatusResult>& status_by_node) {
  std::set<std::string> kept;
  for (const api::Node& node : map.nodes()) {
    const auto status = status_by_node.find(node.id());
    const bool answers = status != status_by_node.end() && status->second.node() == node.id() &&
                         status->second.cluster_id() == map.cluster_id();
    if (answers) kept.insert(BrokenLinkWarning(node.id()));
  }
  const auto is_needless = [&](const std::string& warning) {
    return warning.starts_with(kUnheardPrefix) && !kept.contains(warning);
  };
  for (auto& [node, status] : status_by_node) {
    auto& warnings = *status.mutable_warnings();
    warnings.erase(std::remove_if(warnings.begin(), warnings.end(), is_needless), warnings.end());
  }
}

}  // namespace fastpath::partition
