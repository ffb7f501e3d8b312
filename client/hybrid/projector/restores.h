// Lets a mapping's table be restored while the pair runs. A deleted table is not made again if it
// had point-in-time recovery or `await_restore`, because its restore needs the name.
// `fastpath_pair` lists those:
//
//   PAIR/recoverable   {tables: L of S}
//
// Threads: one at a time; calls block. Ownership: the records outlive it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class RecoverableTables {
 public:
  explicit RecoverableTables(Records& records) : records_(records) {}

  // Saves which of the mappings' tables would be awaited. `tables`: all that exist.
  absl::Status Note(const std::vector<Mapping>& mappings, const std::vector<api::Table>& tables);
  // FailedPrecondition: the table must be left to a restore. Requires Note with these `tables`.
  absl::Status Check(const std::string& name, const std::vector<api::Table>& tables) const;

 private:
  Records& records_;
  std::optional<std::set<std::string>> names_;  // As they are saved. Nothing: not read yet.
};

}  // namespace fastpath::hybrid
