// Lets the library's objects notice fork() (client/DESIGN.md "Fork"). Programs do not use it.
//
// Threads: any.
#pragma once

#include <atomic>
#include <memory>

namespace fastpath::client::internal {

inline constexpr char kUsedAfterFork[] = "used after fork(); each process must connect by itself";

// Remembers the process that made it.
class ProcessMark {
 public:
  ProcessMark() noexcept;
  // True in a child of that process, which shares its sockets and has none of its other threads.
  bool inherited() const;
  // For the places that cannot return an error.
  void AbortIfInherited() const;

 private:
  int forks_;
};

// Puts empty objects in the place of these, and does not run their destructors.
template <class... T>
void Abandon(T&... objects) {
  (std::construct_at(&objects), ...);
}

// The process's only T. A child gets a new one, because the parent's may be locked. It is never
// destroyed, since threads may still use it while the program exits.
template <class T>
T& OnePerProcess() {
  struct Marked {
    ProcessMark process;
    T value;
  };
  static std::atomic<Marked*> current = nullptr;
  Marked* seen = current;
  if (seen != nullptr && !seen->process.inherited()) return seen->value;
  auto made = std::make_unique<Marked>();
  return (current.compare_exchange_strong(seen, made.get()) ? made.release() : seen)->value;
}

}  // namespace fastpath::client::internal
