// Transactions (Client::TransactWrite, Client::TransactGet) of up to 100 items of any tables,
// at most 4 MB in all, each item once. Either all writes take effect or none; all reads
// see the same moment.
//
//   client->TransactWrite(TransactWrite()
//       .Update(Key("products", "p1"), Update().Set("stock", Attr("stock") - 2),
//               Attr("stock") >= 2)
//       .Put("orders", order, AttrNotExists("id"))
//       .Check(Key("customers", "c7"), AttrNotExists("blocked"))
//       .Token(order_token)).Wait();
//
// A transaction that is cancelled has no effect and fails with TRANSACTION_CANCELLED; the
// failure's `reasons` have an entry for each item. A transaction that breaks a limit, names an
// item twice or has an expression that does not parse is refused before anything is sent.
//
// Value types; thread-safe as values are.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/expression.h"
#include "client/item.h"
#include "client/project.h"
#include "partition/api.pb.h"

namespace fastpath::client {

inline constexpr size_t kTransactLimit = 100;
inline constexpr size_t kTransactLimitBytes = 4'000'000;  // By DynamoDB's sizes of items.
inline constexpr size_t kTokenLimitBytes = 36;

// A condition on one item. If it fails, the whole transaction has no effect.
struct OnlyIf {
  OnlyIf() {}
  OnlyIf(client::Condition only_if) : condition(std::move(only_if)) {}  // NOLINT: implicit
  // If the condition fails, the item is returned in its CancellationReason.
  OnlyIf& ReturnItemOnFailure(bool value = true) { return return_item_on_failure = value, *this; }

  client::Condition condition;
  bool return_item_on_failure = false;
};

class TransactWrite {
 public:
  TransactWrite& Put(std::string table, const Item& item, OnlyIf only_if = {});
  TransactWrite& Update(const Key& key, const client::Update& update, OnlyIf only_if = {});
  TransactWrite& Delete(const Key& key, OnlyIf only_if = {});
  // Checks the item without changing it. Nothing else can change it during the transaction.
  TransactWrite& Check(const Key& key, OnlyIf only_if);
  // A row of another store (client/project.h). A stale or too old row changes nothing, but does not
  // cancel the transaction: TransactWriteAnswer::projected reports it.
  TransactWrite& Project(const Projection& row);
  // 1 to 36 bytes that name this transaction, for ten minutes after it took effect. Sending it
  // again with the same token succeeds and changes nothing. Another transaction with this token is
  // refused TOKEN_MISMATCH. The client's own retries take effect once even without a token; a token
  // is for programs that restart and send the transaction again.
  TransactWrite& Token(std::string token);

  const api::TransactWriteRequest& proto() const { return proto_; }
  const absl::Status& status() const { return status_; }  // The first error.

 private:
  api::TransactItem& Add(const std::string& table);
  template <class Op>
  void Set(OnlyIf only_if, Op& op);
  void Note(const absl::Status& status);

  api::TransactWriteRequest proto_;
  absl::Status status_;
};

class TransactGet {
 public:
  TransactGet& Get(const Key& key, const std::vector<Path>& projection = {});

  const api::TransactGetRequest& proto() const { return proto_; }
  const absl::Status& status() const { return status_; }

 private:
  api::TransactGetRequest proto_;
  absl::Status status_;
};

struct TransactOptions {
  TransactOptions() {}
  // For writes. If a transaction is cancelled only because it waited too long for items that others
  // held, the client starts it again, with growing pauses, until the deadline; then it returns the
  // last cancellation. (It always does so for reads, and for writes that gave way to an older one
  // or lost their coordinator before the decision.)
  TransactOptions& RetryConflicts(bool value = true) { return retry_conflicts = value, *this; }
  // As in GetOptions and PutOptions. Fresh is only for reads, and all their tables need fresh
  // reads.
  TransactOptions& Fresh(bool value = true) { return fresh = value, *this; }
  TransactOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  TransactOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  TransactOptions& Deadline(std::chrono::milliseconds value) { return deadline = value, *this; }

  bool retry_conflicts = false;
  bool return_capacity = false;
  std::chrono::milliseconds deadline{0};  // 0: the client's.
  bool fresh = false;
  bool no_fresh = false;
};

struct TransactWriteAnswer {
  std::vector<api::Capacity> capacity;  // If asked for: one for each table, by name.
  // The answers to projected rows, by their index in the transaction, without versions. Empty if an
  // earlier call with the same token took effect.
  std::map<size_t, ProjectAnswer> projected;
};

struct TransactGetAnswer {
  struct Read {
    std::optional<Item> item;  // Empty: there was none.
    uint64_t version = 0;
  };
  std::vector<Read> items;              // In the order of the keys.
  std::vector<api::Capacity> capacity;  // If asked for: one for each table, by name.
};

// DynamoDB's name for the code of a reason: "None", "ConditionalCheckFailed",
// "TransactionConflict", "ValidationError", "ResourceNotFound", "ThrottlingError" (the item's group
// did not answer in time). Other codes keep their own names.
std::string ReasonName(api::Code code);

}  // namespace fastpath::client
