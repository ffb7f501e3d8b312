// This build's version, as --version and status report it.
#pragma once

namespace fastpath::node {

inline constexpr char kVersion[] = "0.1.0";

}  // namespace fastpath::node
