#include "client/fork.h"

#include <pthread.h>

#include <cstdio>
#include <cstdlib>

namespace fastpath::client::internal {
namespace {

// Unlike a process id, this count is read without a system call, and no descendant repeats it.
std::atomic<int> forks_before_this_process = 0;

}  // namespace

ProcessMark::ProcessMark() noexcept : forks_(forks_before_this_process) {
  [[maybe_unused]] static const int registered =
      pthread_atfork(nullptr, nullptr, [] { ++forks_before_this_process; });
}

bool ProcessMark::inherited() const { return forks_ != forks_before_this_process; }

void ProcessMark::AbortIfInherited() const {
  if (!inherited()) return;
  std::fprintf(stderr, "fastpath client: %s\n", kUsedAfterFork);
  std::abort();
}

}  // namespace fastpath::client::internal
