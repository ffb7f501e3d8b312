// Checks whether a PostgreSQL server is ready for the pair: settings, rights, keys. It only reads.
// For each thing that is missing it gives the SQL, or the parameter of a managed service, and says
// whether the server must restart.
//
// Threads: the connection's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct Lack {
  std::string what;       // A sentence, without its full stop.
  std::string sql;        // Corrects it. Empty: SQL cannot.
  std::string remedy;     // If SQL cannot: what to do.
  bool restart = false;   // It takes effect when the server restarts.
  std::string owner;      // The role that has the right to run the SQL. Empty: an administrator.
  bool optional = false;  // It is only a note: a pair can run without it.
};

struct Readiness {
  std::string server;              // Its version.
  std::vector<std::string> fine;   // Checks that passed.
  std::vector<std::string> notes;  // Good to know, but harmless now.
  std::vector<Lack> lacks;
  size_t tables = 0;  // Chosen tables that can be followed.

  bool ready() const;
};

struct CheckOptions {
  // Tables: "orders", "public.*", "shop.order_?"; without a dot, of any schema. Empty: all.
  std::vector<std::string> tables;
  PairConfig::Postgres pair;
  std::vector<Mapping> mappings;  // If there are any, their tables are the chosen ones.
  // Set for a daemon of a pair that already runs. Then only its role and its mappings are checked,
  // since such a pair merely warns of the rest.
  std::function<bool(const Mapping&, const Hazard&)> running_pair_tolerates = nullptr;
};

absl::StatusOr<Readiness> CheckServer(Postgres& postgres, const CheckOptions& options);

// For a terminal, a line or two for each thing.
std::string Describe(const Readiness& readiness);
// All the SQL for psql, sorted by the role that has the right to run it.
std::string Script(const Readiness& readiness);

}  // namespace fastpath::hybrid
