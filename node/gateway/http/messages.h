// Rewrites the messages of servers, validators and the client's core for an SDK's user. Those
// messages are written for the native protocol: they name its fields, offsets in encoded items, and
// groups and addresses. An SDK's user knows none of these. Other texts stay as they are.
// Pure; thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace fastpath::node::gateway {

inline constexpr char kNestedTooDeep[] =
    "Nesting Levels have exceeded supported limits: Attributes in the item have nested levels "
    "beyond supported limit";

// For a request that is wrong. "update.set[0].path: an empty attribute name" becomes
// "One or more parameter values were invalid: an empty attribute name".
std::string MistakeForSdk(std::string_view message);

// For a request that the cluster could not serve. Keeps the cause, such as a full disk.
std::string FailureForSdk(std::string_view message);

}  // namespace fastpath::node::gateway
