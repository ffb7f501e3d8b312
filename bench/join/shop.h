// SQL for the shop of shop.sql, and for the notes of notes.sql. Any error ends the program.
//
// Threads: each has its own Database.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/hybrid/repository/connection.h"

namespace fastpath::bench {

class Database {
 public:
  explicit Database(const std::string& url);
  // Runs a statement whose only parameter, if any, is `id`. The connection prepares it once.
  hybrid::Rows Run(const std::string& sql, std::optional<uint64_t> id = std::nullopt);

 private:
  absl::StatusOr<hybrid::Connection> connection_;
};

// Returns a statement that changes one row of a table of notes, and returns its revision.
std::string ChangeOfNote(const std::string& table);

}  // namespace fastpath::bench
