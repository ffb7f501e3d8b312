// The outcome of an operation: ok, refused (certainly no effect) or unknown (it may have
// taken effect, or still may). The client never guesses, and only value() throws. Value type.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "partition/api.pb.h"
#include "partition/model/value.h"

namespace fastpath::client {

enum class Outcome { kOk, kRefused, kUnknown };

inline std::string_view OutcomeName(Outcome outcome) {
  switch (outcome) {
    case Outcome::kOk:
      return "ok";
    case Outcome::kRefused:
      return "refused";
    case Outcome::kUnknown:
      return "unknown";
  }
  return "unknown";
}

// A cancelled transaction's report on one of its items.
struct CancellationReason {
  api::Code code = api::OK;  // OK: this item did not cause the cancellation.
  std::string message;
  std::optional<model::Item> item;  // If asked for: the item that failed its condition.
};

struct Failure {
  Outcome outcome = Outcome::kUnknown;  // Never kOk.
  api::Code code = api::UNKNOWN;
  std::string message;
  // CONDITION_FAILED, if asked for: the item that failed the condition.
  // INVALID of GetAs and Items: the item that does not fit the type.
  std::optional<model::Item> item;
  // CONDITION_FAILED, if asked for: what the try cost.
  std::optional<api::Capacity> capacity;
  // TRANSACTION_CANCELLED: one for each item, in the order of the call.
  std::vector<CancellationReason> reasons;
  // Set if a budget refused the last try.
  std::optional<api::Throttled> throttled;
  // NOT_FRESH: the table and the reason.
  std::optional<api::NotFresh> not_fresh;
};

namespace internal {
Failure InvalidData(std::string message);
std::string FailureText(const Failure& failure);
[[noreturn]] void ThrowFailure(const Failure& failure);
}  // namespace internal

template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::move(value)) {}              // NOLINT: as a return value
  Result(Failure failure) : failure_(std::move(failure)) {}  // NOLINT

  bool ok() const { return value_.has_value(); }
  Outcome outcome() const { return ok() ? Outcome::kOk : failure_.outcome; }
  bool refused() const { return outcome() == Outcome::kRefused; }
  bool unknown() const { return outcome() == Outcome::kUnknown; }
  api::Code code() const { return ok() ? api::OK : failure_.code; }
  const std::string& message() const { return failure_.message; }  // Empty if ok.
  const Failure& failure() const { return failure_; }

  // Returns the answer, or throws an exception that is both a Failure and a std::runtime_error. A
  // program without exceptions aborts with the message.
  T& value() & { return Check(), *value_; }
  const T& value() const& { return Check(), *value_; }
  // No reference, so that a loop over a temporary's answer is safe.
  T value() && { return Check(), *std::move(value_); }

  // These require ok(). Otherwise the behaviour is undefined, as with std::optional.
  T& operator*() { return *value_; }
  const T& operator*() const { return *value_; }
  T* operator->() { return &*value_; }
  const T* operator->() const { return &*value_; }

 private:
  void Check() const {
    if (!ok()) internal::ThrowFailure(failure_);
  }

  std::optional<T> value_;
  Failure failure_;
};

}  // namespace fastpath::client
