// Recognises loopback addresses. The function is pure and thread-safe.
#pragma once

#include <string>

namespace fastpath::node {

// Whether only this machine can reach the address. Requires a valid address.
bool IsLoopback(const std::string& address);

}  // namespace fastpath::node
