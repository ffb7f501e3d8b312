// A node reports this release number in its status. It comes from the top CMakeLists.txt.
#pragma once

namespace fastpath::node {

extern const char kVersion[];

}  // namespace fastpath::node
