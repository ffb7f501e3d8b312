// The conditions of the guards' triggers. They do all the work, and are never true. A trigger then
// depends on no function, which a dump of its table would lack.
//
// Threads: the connection's, which only quotes texts.
#pragma once

#include <string>

#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// The action of such a trigger, which never runs.
inline constexpr char kIdleAction[] = "pg_catalog.suppress_redundant_updates_trigger";

// The function that raises the error: its table, SQLSTATE, message, hint, and an empty column.
inline constexpr char kRefuseArguments[] = "(oid, text, text, text, text)";
inline constexpr char kRefuseBody[] = R"(DECLARE place record; BEGIN
    SELECT nspname, relname INTO place FROM pg_catalog.pg_class c
      JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1;
    RAISE USING ERRCODE = $2, MESSAGE = $3, HINT = $4,
      SCHEMA = place.nspname, TABLE = place.relname, COLUMN = $5;
  END)";

struct TriggerRefusal {
  std::string function;
  std::string table;  // An expression.
  std::string state;
  std::string message;
  std::string hint;
};
// It also fails if the function is missing.
std::string ConditionOf(const Postgres& postgres, const TriggerRefusal& refusal);

}  // namespace fastpath::hybrid
