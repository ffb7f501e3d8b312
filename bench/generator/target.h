// The interface to a store under load. A lane is a logical connection with at most one operation in
// flight. If the store's client multiplexes, all lanes share its few connections. Otherwise each
// lane is a connection.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/statusor.h"

namespace fastpath::bench {

using Clock = std::chrono::steady_clock;

struct Operation {
  bool read = false;
  uint64_t key = 0;        // Its name is KeyName(key).
  std::string_view value;  // Writes only. Need not outlive Begin.
};

enum class Ending {
  kOk,
  kMissing,   // A read that found nothing.
  kRefused,   // Certainly without effect.
  kConflict,  // The same, because a transaction held an item.
  kUnknown,
};

class Listener {
 public:
  virtual ~Listener() = default;
  // `why` is empty for kOk and kMissing. May Begin the lane's next operation.
  virtual void Ended(size_t lane, Ending ending, std::string_view why) = 0;
};

// Threads: a target has at least one. Operations of lane L end on thread L % threads(). A single
// thread may be the one that calls Poll. If its server is lost, a target ends the process with a
// message.
class Target {
 public:
  virtual ~Target() = default;
  virtual size_t threads() const { return 1; }
  // Call before the first Begin. The listener must outlive all operations.
  virtual void Listen(Listener* listener) = 0;
  // Requires that nothing is outstanding on the lane. Called on the lane's thread
  // or on the one that polls. Never calls the listener itself.
  virtual void Begin(size_t lane, const Operation& operation) = 0;
  // Lets operations proceed until the given time; may return earlier.
  virtual void Poll(Clock::time_point until) = 0;
};

// Connects `lanes` lanes; `create`: makes the table first if it is not there.
using MakeTarget =
    std::function<absl::StatusOr<std::unique_ptr<Target>>(size_t lanes, bool create)>;

}  // namespace fastpath::bench
