// NextToken holds the position in a plan, so no node keeps anything between pages.
//
//   token    := base64(check position)
//   check    := 16 hexadecimal digits: XXH64 of the position, seeded with the fingerprint
//   position := read:length, then the parts of both keys, each as a length and its bytes
//
// The check finds mistakes. It is no signature: a position gives no access beyond its statement.
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/gateway/partiql/select_plan.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway::partiql {

struct Position {
  size_t read = 0;       // Index into SelectPlan::reads.
  api::Key after;        // Empty: at the start of that read.
  api::Key index_after;  // The same item's key in the index.
};

// Differs for another text, other parameters, and a table or index that was created again.
uint64_t FingerprintOf(std::string_view text, const SelectPlan& plan);

std::string EncodeToken(Position position, uint64_t fingerprint);
// Nullopt: it is damaged, or was made with another fingerprint.
std::optional<Position> DecodeToken(std::string_view token, uint64_t fingerprint);

}  // namespace fastpath::node::gateway::partiql
