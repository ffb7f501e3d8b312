// Holds a loop's thread between two jobs while another thread calls fork(). Otherwise the child
// could inherit a lock that nobody releases: in OpenSSL, in a LogClock, or of a static variable.
//
// Threads: any. Ownership: the loop takes jobs for as long as this object lives.
#pragma once

#include "client/internal/loop.h"

namespace fastpath::client::internal {

class ForkPause {
 public:
  explicit ForkPause(Loop& loop);
  ~ForkPause();
  ForkPause(const ForkPause&) = delete;
  ForkPause& operator=(const ForkPause&) = delete;

 private:
  Loop& loop_;
};

}  // namespace fastpath::client::internal
