// The core's words for a cluster that seems to be replaced. Thread-safe: no state.
#pragma once

namespace fastpath::client::internal {

// A failure has them if another cluster answers at some address, and ours at none.
inline constexpr char kOnlyOtherCluster[] = "no node of this program's cluster answers";

}  // namespace fastpath::client::internal
