// Finds the mistakes of a write that do not depend on its item. A group would report them only
// after a failed condition, and in a transaction only as a cancellation. Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

// InvalidArgument: a sum is appended as a list, a list is added as a number, or the constants fit
// into no item. FailedPrecondition: the update gives an index key an invalid value.
absl::Status CheckUpdateOf(const api::UpdateTree& update, const api::Table& table);

// DynamoDB cancels a transaction for these mistakes, and refuses it for all others.
enum class Mismatch {
  kNone,
  kKey,       // The item's key is missing, mistyped or too long.
  kIndexKey,  // An index key has the wrong type.
};
// For a put or update that CheckKeyOf or CheckUpdateOf has refused with FailedPrecondition.
Mismatch MismatchOf(const api::TransactItem& write, const api::Table& table);
// For a key that model::EncodeKey has refused.
Mismatch MismatchOf(const api::Key& key);

// The key of an action, valid or not.
api::Key KeyOfAction(const api::TransactItem& item, const api::Table& table);

}  // namespace fastpath::node::gateway
