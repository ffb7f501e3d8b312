// The primitives and the streams use these helpers to combine operations and to read items.
// Pure; threads as Operation's.
#pragma once

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "client/client.h"

namespace fastpath::client::internal {

// `read(result)` makes a Result<U> of the operation's.
template <class U, class T, class Read>
Operation<U> Then(Operation<T> operation, Read read) {
  return Operation<U>([operation = std::move(operation),
                       read = std::move(read)](typename Operation<U>::Callback done) mutable {
    std::move(operation).Then([read = std::move(read), done = std::move(done)](
                                  Result<T> result) mutable { done(read(std::move(result))); });
  });
}

// These operations are refused INVALID without sending anything. Their callbacks run on the
// client's thread, like all others.
Operation<Nothing> RefusedCall(Client& client, const absl::Status& why);
template <class U>
Operation<U> Refused(Client& client, const absl::Status& why) {
  return Then<U>(RefusedCall(client, why),
                 [](const Result<Nothing>& refused) -> Result<U> { return refused.failure(); });
}

// The path of a top-level attribute. Its name may contain dots.
inline Path Named(const std::string& attribute) { return Path{Path::Step(attribute)}; }

// The result of a delete whose condition was that the record is still the caller's.
Result<bool> WhetherOurs(const Result<WriteAnswer>& deleted);
// Empty if there is no such text.
std::string TextAt(const Item& item, const std::string& attribute);
// 0 if there is no such integer.
int64_t IntegerAt(const Item& item, const std::string& attribute);

}  // namespace fastpath::client::internal
