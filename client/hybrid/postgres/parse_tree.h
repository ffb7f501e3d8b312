// PostgreSQL's own analysis of a SELECT, with every function, operator, cast and type resolved.
// It is read with debug_print_parse, which needs no right and writes no data. The server also
// prints the tree in its log.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct ParseNode {
  std::string kind;   // "FUNCEXPR"
  std::string field;  // The parent's field that holds this node: "args".
  std::map<std::string, std::vector<std::string>, std::less<>> words;  // By field.
  std::vector<ParseNode> children;

  // The numbers among a field's words.
  std::vector<int64_t> Numbers(std::string_view name) const;
  uint32_t Id(std::string_view name) const;  // 0: there is no such field.
  bool IsTrue(std::string_view name) const;
};

// Nothing: the text is no tree, or is nested too deeply.
std::optional<ParseNode> DecodeParseTree(std::string_view text);

struct ParseTree {
  std::string sql;  // A node's `location` is an offset in it, in the server's encoding.
  ParseNode root;
};
// `select` has no LIMIT. Call it outside of a transaction.
// FailedPrecondition: also if the server gives no tree.
absl::StatusOr<ParseTree> ReadParseTree(Postgres& postgres, const std::string& select);

}  // namespace fastpath::hybrid
