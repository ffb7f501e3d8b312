// The primitives' side of client/primitives/hazards.h.
//
// Threads: any.
#pragma once

#include <string>
#include <string_view>

#include "client/client.h"
#include "partition/protocol/hazards.h"

namespace fastpath::client::internal {

// Returns at once. The warning comes later, if the table turns out to be global.
void LookForHazard(Client& client, const std::string& table, partition::HazardKind kind,
                   std::string_view attribute = {});

}  // namespace fastpath::client::internal
