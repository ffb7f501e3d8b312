#include "tests/sim/fiber.h"

#include <utility>

// The sanitizers do not follow a switch of stacks. They get threads that take turns, which give
// the same order, but cost more.
#if defined(FASTPATH_FIBERS_ARE_THREADS)
#include <condition_variable>
#include <mutex>
#include <thread>

namespace fastpath::sim {

struct Fiber::Context {
  void Give(bool to_body) {
    const std::lock_guard lock(mutex);
    in_body = to_body;
    changed.notify_one();
  }
  void Await(bool as_body) {
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return in_body == as_body; });
  }

  std::mutex mutex;
  std::condition_variable changed;
  bool in_body = false;
  bool ended = false;
  std::jthread thread;
};

Fiber::Fiber(std::function<void()> body) : context_(std::make_unique<Context>()) {
  context_->thread = std::jthread([&context = *context_, body = std::move(body)] {
    context.Await(true);
    body();
    context.ended = true;
    context.Give(false);
  });
}

Fiber::~Fiber() = default;

bool Fiber::Resume() {
  context_->Give(true);
  context_->Await(false);
  return !context_->ended;
}

void Fiber::Yield() {
  context_->Give(false);
  context_->Await(true);
}

}  // namespace fastpath::sim

#else
#include <sys/mman.h>
#include <ucontext.h>

#include "raft/check.h"

namespace fastpath::sim {

struct Fiber::Context {
  static constexpr size_t kStackBytes = 2 << 20;
  static inline Context* resumed = nullptr;  // makecontext can pass no pointer.

  static void Enter() {
    Context& own = *resumed;
    own.body();
    own.ended = true;
  }

  std::function<void()> body;
  void* stack = nullptr;
  ucontext_t inside{}, outside{};
  bool ended = false;
};

Fiber::Fiber(std::function<void()> body) : context_(std::make_unique<Context>()) {
  Context& own = *context_;
  own.body = std::move(body);
  own.stack = mmap(nullptr, Context::kStackBytes, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  FASTPATH_CHECK(own.stack != MAP_FAILED && mprotect(own.stack, 1, PROT_NONE) == 0,
                 "a stack with a guard page");
  getcontext(&own.inside);
  own.inside.uc_stack.ss_sp = own.stack;
  own.inside.uc_stack.ss_size = Context::kStackBytes;
  own.inside.uc_link = &own.outside;
  makecontext(&own.inside, Context::Enter, 0);
}

Fiber::~Fiber() { munmap(context_->stack, Context::kStackBytes); }

bool Fiber::Resume() {
  Context::resumed = context_.get();
  swapcontext(&context_->outside, &context_->inside);
  return !context_->ended;
}

void Fiber::Yield() { swapcontext(&context_->inside, &context_->outside); }

}  // namespace fastpath::sim
#endif
