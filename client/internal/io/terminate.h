// Ends the process if a program's code throws where the library cannot unwind. `noexcept` would do
// that too, but with GCC the exception may no longer be current then, so its message is lost.
//
// Threads: any.
#pragma once

#include <exception>

namespace fastpath::client::internal {

template <class Work>
void TerminateIfThrows(const Work& work) {
  try {
    work();
  } catch (...) {
    std::terminate();
  }
}

}  // namespace fastpath::client::internal
