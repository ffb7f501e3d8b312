// Checks small histories of transactions on a few keys for strict serializability. It looks for an
// order in which each transaction lies between its call and its return, and every read sees the
// writes before it. It uses Wing and Gong's search with Lowe's memoization. It suits histories of a
// few hundred transactions with little overlap.
//
// Pure. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace fastpath::linearizability {

struct Transaction {
  int64_t call = 0;
  int64_t returned = 0;  // INT64_MAX: it is unknown whether and when it took effect.
  // The values that it read, if it took effect; null: no item. Empty for a blind write.
  std::map<std::string, std::optional<std::string>> reads;
  std::map<std::string, std::optional<std::string>> writes;  // Null: deletes.
};

// Leave out transactions that certainly had no effect. All keys start absent.
bool StrictlySerializable(const std::vector<Transaction>& history);

}  // namespace fastpath::linearizability
