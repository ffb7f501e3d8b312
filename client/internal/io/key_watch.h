// Signs a core in with the access key of its options, and again when the key's file or function
// gives another one. A key that cannot be read leaves the last one in use.
//
// Threads: the core's executor. Destroy it before the core.
#pragma once

#include <string>

#include "client/internal/core.h"
#include "client/internal/loop.h"

namespace fastpath::client::internal {

class KeyWatch {
 public:
  // `options.access_key` is the first key. Later ones come from `key_file` or `key_source`.
  KeyWatch(Core& core, Loop& loop);
  ~KeyWatch();

 private:
  void Use(const std::string& line);
  void LookLater();

  Core& core_;
  Loop& loop_;
  Options source_;
  TimerId timer_ = 0;
};

// Reads the first key into `options`, and keeps only a source that can be read again.
absl::Status PrepareKey(Options& options);

}  // namespace fastpath::client::internal
