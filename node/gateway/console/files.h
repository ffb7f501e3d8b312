// The files of page/. CMakeLists.txt compiles them into the program. Thread-safe: constants.
#pragma once

#include <string_view>

namespace fastpath::node::gateway::console {

// Empty if there is no such file.
std::string_view PageFile(std::string_view name);

}  // namespace fastpath::node::gateway::console
