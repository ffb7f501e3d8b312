// The warning of a node that does not hear another one. The node cannot tell a broken link from a
// node that is down, but a tool that has asked all nodes can. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "partition/api.pb.h"

namespace fastpath::partition {

// For StatusResult.warnings. Never-change: tools of other versions recognise it by its words.
std::string BrokenLinkWarning(uint32_t unheard_node);
// Likewise a part of a leader's warning about a follower that lags.
std::string LaggingNodeWords(uint32_t node);
// Likewise the start of the warning that a node's messages arrive seconds late.
std::string NarrowLinkWords(uint32_t sender);

// Drops those warnings that name a node without a status. Tools report such a node once, as down.
void KeepLinksBetweenAnsweringNodes(const api::Map& map,
                                    std::map<uint32_t, api::StatusResult>& status_by_node);

}  // namespace fastpath::partition
