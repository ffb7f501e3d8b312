// A function with a stack of its own, which runs only while its owner lets it.
//
// Threads: one.
#pragma once

#include <functional>
#include <memory>

namespace fastpath::sim {

class Fiber {
 public:
  explicit Fiber(std::function<void()> body);
  ~Fiber();

  bool Resume();  // Runs the body until it yields. False: it has returned.
  void Yield();   // Only the body calls this.

 private:
  struct Context;
  const std::unique_ptr<Context> context_;
};

}  // namespace fastpath::sim
