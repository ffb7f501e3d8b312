// Writes a record that has one owner until it expires: a lease, or the mark that work has begun.
// Chooses when the record expires, and tells the owner until when it may rely on it.
//
// The record expires by log time, so the clocks of two programs are never compared. The owner
// counts by its own monotonic clock, from before it sent the write. The version in the answer is
// the log time of the write, and so tells how long the record lasts by log time. Log time may run
// 5 % fast, and a new leader may move it forward.
//
// Threads: as Operation's.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "client/client.h"
#include "client/primitives/log_clock.h"

namespace fastpath::client::internal {

struct Claimed {
  WriteAnswer answer;
  int64_t expires_s = 0;  // The record's expiry, by log time.
  int64_t until_us = 0;   // The owner may rely on it so long, by LogClock::Monotonic.
};

// Writes a record with this expiry if there is none, or replaces the owner's own if Lasts() holds
// for it.
using WriteRecord = std::function<Operation<WriteAnswer>(int64_t expires_s, int64_t replaced_s)>;

// The expiry of the record that was in the way, if it is the owner's own; otherwise 0.
using OwnExpiry = std::function<int64_t(const Item& record)>;

// The condition for replacing the owner's own record. No write, however late it arrives, may
// shorten the time that the owner relies on. `replaced_s`: an expiry that the owner does not rely
// on and that may be shortened; 0: none.
Condition Lasts(const std::string& ttl_attribute, int64_t expires_s, int64_t replaced_s);

// Writes the record so that its owner has it for `duration`. It writes a second time if the answer
// shows that this program's clock is far off, so that the record lasts much too long or not at all;
// also if an earlier call of the owner left a record that expires later than the new one would.
void Claim(LogClockPtr clock, Milliseconds duration, OwnExpiry own_expiry, WriteRecord write,
           absl::AnyInvocable<void(Result<Claimed>)> done);

// The expiry, in seconds, of a record that must last from `now_us` for `duration`.
int64_t ExpiryAfter(int64_t now_us, Milliseconds duration);

}  // namespace fastpath::client::internal
