// The two ways to the shop of shop.sql: SQL, and the items that fastpath-pair projects from the
// query in page.sql. Any error ends the program.
//
// Threads: each has its own Database. They share the client.
#pragma once

#include <cstdint>
#include <string>

#include "client/client.h"
#include "client/hybrid/repository/connection.h"

namespace fastpath::bench {

class Database {
 public:
  explicit Database(const std::string& url);
  // Runs a statement whose only parameter is `id`. The connection prepares it once.
  hybrid::Rows Run(const std::string& sql, uint64_t id);

 private:
  absl::StatusOr<hybrid::Connection> connection_;
};

inline client::Key PageKey(uint64_t order) { return {"pages", order}; }
client::Item PageOf(client::Result<client::GetAnswer> got);

}  // namespace fastpath::bench
