// The one description of each request of the native protocol. Clients and nodes read it instead of
// keeping lists of requests. A request without a complete description does not compile.
//
// Thread-safe: no state. Ownership: the views in a description point into its request.
#pragma once

#include <cstdint>
#include <string_view>

#include "partition/api.pb.h"
#include "partition/requests/op.h"

namespace fastpath::requests {

// The answer to a change of keys waits no longer for the nodes to confirm it.
inline constexpr int64_t kKeyChangeWait_us = 6'000'000;
// Meta's leader waits so long for other regions before it answers a RegionRequest.
inline constexpr int64_t kRegionWait_us = 1'000'000;

struct Effect {
  // The request may change something. So its outcome is unknown if its answer is lost.
  bool writes = false;
  // Returns the session that makes the write take effect once. Null: the request has no session,
  // so a repeat must be harmless.
  api::Session* (*session)(api::Request&) = nullptr;
};

// How the request's group is found.
struct Route {
  enum class By : uint8_t {
    kKey,        // `bytes` is an encoded partition key.
    kItem,       // `bytes` is an encoded item, and the table's schema names its partition key.
    kToken,      // `bytes` is a transaction's token, or the name of a relay's table.
    kScanStart,  // The scan's first hash decides (model::FirstHashOfScan).
    kGroup,      // The request names `group`, or always goes to meta.
    // The request goes to meta. The client adds the space of `table`, so that a retry spares a
    // newer table of that name.
    kTableSpace,
    kNothing,  // The request is for a node, or lacks the items or groups that would place it.
  };
  By by = By::kNothing;
  uint32_t group = 0;
  std::string_view bytes;
};

struct Serving {
  enum class By : uint8_t {
    kLeader,        // Only the leader of the request's group answers.
    kAnyReplica,    // Any replica answers, and clients spread these requests over the replicas.
    kAskedReplica,  // Any replica answers, but clients ask the leader unless they name a node.
    kAskedNode,     // Any node answers, for itself.
  };
  By by = By::kLeader;
  int64_t wait_us = 0;  // The server may hold the answer this long on purpose.
  // With kAnyReplica, sets the stamp that the replica must have applied. Null: there is none.
  void (*set_min_stamp)(api::Request&, uint64_t stamp) = nullptr;
};

// The rules for a caller's rights (cluster/manual/operate/KEYS.md "Permissions"). auth::Judge
// applies them.
enum class Access : uint8_t {
  // These need a level of rights on the cluster.
  kAnyCaller,
  kView,
  kOperate,
  kAdmin,
  // These need rights on the whole of the request's table.
  kDescribeTable,
  kReadTable,
  kManageTable,
  kChangeSource,  // It changes what the table has from another store, or owes to it.
  kRestoreTable,  // It needs `manage` and `write`.
  kBackUpTable,   // It needs `read`, and `manage` on all tables.
  kManageAllTables,
  // Rights by partition key are enough for these.
  kDescribeInPart,
  kReadInPart,
  kReadPartition,  // It reads only the items with the partition key of its route.
  // So they are for these, which find the items in the one request that each is named after.
  kGet,
  kQuery,
  kWrite,
  kTransaction,
};

// No member has a default, so the compiler names the one that a description lacks.
struct RequestTraits {
  Op op;
  Effect effect;
  // The table that the request names, or that of a transaction's first item. Empty: there is none.
  std::string_view table;
  Route route;
  Serving serving;
  Access access;
};

RequestTraits TraitsOf(const api::Request& request);
// The route that this item gives its transaction if it comes first and there is no token.
Route RouteOf(const api::TransactItem& item);

// The id of the group to which the client has sent the request.
inline uint32_t GroupOf(const api::Request& request, const Route& route) {
  const bool named = route.by == Route::By::kGroup || route.by == Route::By::kTableSpace;
  return named ? route.group : request.group();
}

}  // namespace fastpath::requests
