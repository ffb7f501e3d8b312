// Writes the mapping file for existing tables, which `fastpath-pair init` prints. Thread-safe: no
// state.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/hybrid/postgres/types.h"

namespace fastpath::hybrid {

// A table as PostgreSQL's catalogue has it.
struct TableInfo {
  struct Column {
    std::string name;
    uint32_t type = 0;  // pg_type's number; a domain's own.
    int32_t modifier = -1;
    bool nullable = false;
    bool generated = false;
  };
  std::string schema;
  std::string name;
  std::vector<Column> columns;
  std::vector<std::string> primary_key;  // Or the replica identity's index. Empty: it has neither.
  std::string obstacle = {};  // Why its changes cannot be followed safely. Empty: they can.
};

// Quotes a text for TOML, on one line; also for comments.
std::string TomlText(const std::string& text);

// Returns TOML that ParsePairConfig reads after a section [postgres], with comments for people. It
// has a mapping for each table that can have one. Columns whose type has no form become texts. At
// the end it lists the tables without a mapping, and why. Columns that are named like secrets are
// left out; `warnings` gets a line for each table that has some.
std::string WriteMappings(const std::vector<TableInfo>& tables, const TypeTable& types = {},
                          std::vector<std::string>* warnings = nullptr,
                          std::optional<bool> fresh = std::nullopt);

// Returns only the mappings, for the end of a file in which the names `taken` are in use. The
// tables without a mapping go into `warnings`.
std::string WriteMoreMappings(const std::vector<TableInfo>& tables, const TypeTable& types,
                              std::set<std::string> taken, std::vector<std::string>& warnings,
                              std::optional<bool> fresh);

}  // namespace fastpath::hybrid
