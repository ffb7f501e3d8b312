// The budgets of tables and access keys as one node knows them, with the units that each table has
// consumed here. The node's reports carry its usage to meta's leader, whose ledgers answer with
// grants (node/DESIGN.md "Budgets").
//
// Threads: the shard's executor.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "node/budgets/allowance.h"
#include "node/budgets/ledger.h"
#include "node/environment/environment.h"
#include "node/peers/peer.pb.h"

namespace fastpath::node {

// The reads or the writes of one table on this node.
struct Meter {
  std::shared_ptr<Allowance> allowance;  // Null: they have no limit.
  uint64_t consumed_half_units = 0;
  uint64_t throttled_by_table = 0;
  uint64_t throttled_by_key = 0;
};

struct TableMeters {
  std::string name;
  bool provisioned = false;
  Micros added_at = 0;
  uint64_t map_version = 0;  // Of the last map that had the table; 0: none had it.
  Meter reads;
  Meter writes;
  // By access key and operation: a moving mean of the units by which limited requests exceeded
  // their least cost.
  absl::flat_hash_map<std::pair<std::string, Op>, double> surcharges;

  Meter& of(bool write) { return write ? writes : reads; }
};

class Budgets {
 public:
  using Tables = absl::flat_hash_map<std::string, std::shared_ptr<TableMeters>>;

  explicit Budgets(Clock* clock);

  // Takes the budgets from these. It is cheap while neither has changed.
  void Follow(const api::Map& map, const command::Keyring& keyring);

  // Null if the table is not known here. The pointer is valid until the next Follow.
  TableMeters* Find(const std::string& table) {
    return last_found_ != nullptr && last_found_->name == table ? last_found_ : Search(table);
  }
  // Also for a table that is newer than the map. The caller knows that it exists.
  const std::shared_ptr<TableMeters>& FindOrAdd(std::string_view table);
  const Tables& tables() const { return tables_; }

  bool limits_keys() const { return !keys_.empty(); }
  std::shared_ptr<Allowance> OfKey(const std::string& key, bool write) const;  // Null: no limit.

  // The node's side of a report. The usage of a report that fails is dropped.
  void Fill(peer::Report& report);
  void Answered(const peer::ReportResult& result);
  // The side of meta's leader.
  void Answer(raft::NodeId from, const peer::BudgetReport& report, peer::ReportResult& result);

 private:
  using Allowances = std::map<std::string, std::shared_ptr<Allowance>>;  // By the budget's id.

  TableMeters* Search(const std::string& table);
  // Moves the allowance from `before` if its units are the same. Null for 0 units.
  std::shared_ptr<Allowance> Keep(const std::string& id, uint64_t units, Allowances& before);

  Clock* const clock_;
  uint64_t map_version_ = 0;
  uint64_t keyring_version_ = 0;
  size_t nodes_ = 1;
  Tables tables_;
  TableMeters* last_found_ = nullptr;
  // The allowances for reads and for writes of each key that has one of them.
  absl::flat_hash_map<std::string, std::array<std::shared_ptr<Allowance>, 2>> keys_;
  Allowances allowances_;
  Micros reported_at_;
  std::map<std::string, Ledger> ledgers_;  // Of the budgets in use, while this node leads meta.
};

}  // namespace fastpath::node
