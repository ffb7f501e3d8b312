// At a terminal, changes of a table that would destroy items say how many, and leave some seconds
// for Ctrl-C. They ask nothing, since scripts run at terminals too. For the main thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/context.h"

namespace fastpath::client::cli {

// An empty `attribute` or an absent `grace_s` stands for the table's present one.
void PauseBeforeExpiry(Context& context, const std::string& table, const std::string& attribute,
                       std::optional<uint32_t> grace_s);
void PauseBeforeDeletion(Context& context, const std::string& table);

}  // namespace fastpath::client::cli
