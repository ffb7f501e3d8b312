// Finds everything on which a query's result depends, from PostgreSQL's parse tree. The text would
// not do: casts, operators and even `o.total` can call functions.
//
// Threads: as the connection's.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/query.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

inline constexpr uint32_t kFirstUserOid = 16384;
inline constexpr uint32_t kTextSearchId = 1;  // Stands for all configurations and dictionaries.

// A setting that may matter. It does if `expression` has another value under another setting.
struct SettingProbe {
  std::string setting;  // In lower case.
  std::string expression;
  auto operator<=>(const SettingProbe&) const = default;
};

struct QueryInputs {
  std::map<uint32_t, std::set<int>> columns;  // The numbers by table. 0 is the whole row.
  std::map<uint32_t, std::string> versions;   // For users' functions, operators and types.
  std::set<uint32_t> enums;  // Among those. A new label changes their version, but no result.
  std::map<std::string, std::string> labels;     // Theirs, as Family::Attribute has them.
  std::map<SettingProbe, std::string> settings;  // With the part of the query that uses each.
  std::map<std::string, std::string> changing;   // Parts that change by themselves, with remedies.
};

// Selects the OID and version of each function, operator and type in `ids`, such as "1,2".
std::string SqlOfVersions(const std::string& ids);

// Call it outside of a transaction.
absl::StatusOr<QueryInputs> ReadInputs(Postgres& postgres, const Query& query);

}  // namespace fastpath::hybrid
