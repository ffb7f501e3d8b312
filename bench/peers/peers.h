// Targets for the other stores. Each uses the fastest client that a real program would use.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "bench/generator/target.h"

namespace fastpath::bench {

// hiredis, asynchronous; a TCP connection per lane, all in one epoll loop. SET and GET.
// With `replicas`, each SET is followed by a WAIT for that many, in the same write to the socket.
absl::StatusOr<std::unique_ptr<Target>> MakeRedis(uint16_t port, int replicas, size_t lanes);

// libpq, non-blocking; a TCP connection (and so a server process) per lane, all in one
// epoll loop. Prepared statements with binary parameters and results: an upsert,
// and a select by primary key. `create`: makes the table "bench".
absl::StatusOr<std::unique_ptr<Target>> MakePostgres(const std::string& conninfo, size_t lanes,
                                                     bool create);

// The same with other statements. $1 is the name of the operation's key, and $2 its value.
struct Statements {
  const char* create = "";
  const char* write = "";
  const char* read = "";  // Has no $2, and must find one row.
};
absl::StatusOr<std::unique_ptr<Target>> MakePostgres(const std::string& conninfo,
                                                     const Statements& statements, size_t lanes,
                                                     bool create);

// gRPC's completion queue; all lanes share `channels` HTTP/2 connections to the node
// that leads at the start. Put, and linearizable Range of one key.
absl::StatusOr<std::unique_ptr<Target>> MakeEtcd(const std::vector<std::string>& endpoints,
                                                 size_t channels, size_t lanes);

// The floor (bench/floor): all lanes multiplexed on one connection.
absl::StatusOr<std::unique_ptr<Target>> MakeFloor(uint16_t port);

}  // namespace fastpath::bench
