// The triggers by which PostgreSQL refuses writes. A guard is a set of them on one table.
//
// Making a trigger waits for all transactions that have written the table, and applies to every
// later statement, whatever its snapshot. A flag that a trigger reads could do neither.
//
// Threads: the connection's, outside of a transaction. Ownership: the connection outlives it.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

enum class Guard : uint8_t {
  kReadOnly,  // Refuses all writes but those of a migration. SQLSTATE 25006.
  kPause,     // Refuses all writes. 25006.
  kRows,      // Only write-behind may change the given columns, insert or delete. 55000.
};

// Returns the table's schema if its owner may create a function there, or else the pair's. Both the
// table and the result are quoted.
std::string SchemaOfGuards(Postgres& postgres, const std::string& table);
// Makes a function in PL/pgSQL that belongs to the table's owner, who can then replace it.
std::string SqlOfFunction(const Postgres& postgres, const std::string& signature,
                          const char* result, const std::string& body, const std::string& table);
bool MetLock(const absl::Status& status);
// Repeats `sql` while it meets locks. DeadlineExceeded names the sessions that held the table.
absl::Status AlterTriggers(Postgres& postgres, const std::string& table, const std::string& sql,
                           std::chrono::seconds limit);

class Guards {
 public:
  // `entity` is empty for read-only mode. `limit`: how long to wait for a table's writers.
  Guards(Postgres& postgres, std::string pair, std::string entity, std::chrono::seconds limit)
      : postgres_(postgres), pair_(std::move(pair)), entity_(std::move(entity)), limit_(limit) {}

  // Checks that the role may guard the table, and makes the triggers' function. Tables are quoted.
  absl::Status Prepare(const std::string& table);
  // Both can be repeated. DeadlineExceeded names the sessions that held the table.
  absl::Status Set(Guard guard, const std::string& table,
                   const std::vector<std::string>& columns = {});
  absl::Status Remove(Guard guard);       // From all tables that have it.
  std::string Prefix(Guard guard) const;  // The names of its triggers begin with this.

 private:
  std::string FunctionOf(Guard guard, const std::string& table) const;

  Postgres& postgres_;
  const std::string pair_;
  const std::string entity_;
  const std::chrono::seconds limit_;
};

}  // namespace fastpath::hybrid
