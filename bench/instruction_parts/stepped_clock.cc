// A library that bench/instructions preloads into fastpathd. The process's clocks and timers move
// only when its parent says so, so no timer's work depends on the machine's speed.
//
// A thread reads the parent's commands from standard input, and ends the process at its end:
//
//   command := number:i64     in the machine's byte order
//   number > 0                advances the clocks by so many nanoseconds, and fires the due timers
//   number = 0                callgrind writes its counts to the next file, and starts at zero
//
// It replaces the clocks of node/io/clock.h, and the coarse clock by which jemalloc frees pages.
// CLOCK_MONOTONIC stays real, because condition variables hand its values to the kernel.
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <mutex>

namespace {

constexpr int64_t kSecond_ns = 1'000'000'000;
constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
constexpr int kTimerLimit = 64;

// An eventfd stands in for a timerfd: it is readable from its due time until it is set again.
struct Timer {
  int fd = -1;
  int64_t due_ns = kNever;
};

constexpr int64_t kStart_ns = 1000 * kSecond_ns;  // The node takes a time of 0 for "never".

std::atomic<int64_t> now_ns = kStart_ns;
std::mutex timers_mutex;
Timer timers[kTimerLimit];
int timer_count = 0;

int64_t Nanoseconds(const timespec& time) { return time.tv_sec * kSecond_ns + time.tv_nsec; }

// All nodes must get the same wall clock, so their parent chooses it.
int64_t WallOffset_ns() {
  static const int64_t start_ns = std::atoll(std::getenv("STEPPED_CLOCK_WALL_S")) * kSecond_ns;
  return start_ns - kStart_ns;
}

void Advance(int64_t step_ns) {
  const std::lock_guard lock(timers_mutex);
  now_ns += step_ns;
  for (Timer& timer : timers) {
    if (timer.due_ns > now_ns) continue;
    timer.due_ns = kNever;
    eventfd_write(timer.fd, 1);
  }
}

void* ObeyParent(void*) {
  for (int64_t command = 0; read(STDIN_FILENO, &command, sizeof command) == sizeof command;) {
    if (command > 0) {
      Advance(command);
    } else {
      CALLGRIND_START_INSTRUMENTATION;  // The node starts much sooner without it.
      CALLGRIND_DUMP_STATS;
    }
  }
  _exit(1);
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (clock != CLOCK_BOOTTIME && clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC_COARSE) {
    return static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  }
  const int64_t time_ns = now_ns + (clock == CLOCK_REALTIME ? WallOffset_ns() : 0);
  *time = {.tv_sec = time_ns / kSecond_ns, .tv_nsec = time_ns % kSecond_ns};
  return 0;
}

// The first timer starts the thread. Valgrind's launcher loads this library too, and must not read
// the commands.
extern "C" int timerfd_create(clockid_t, int) noexcept {
  const std::lock_guard lock(timers_mutex);
  pthread_t thread{};
  if (timer_count == kTimerLimit) std::abort();
  if (timer_count == 0 && pthread_create(&thread, nullptr, ObeyParent, nullptr) != 0) std::abort();
  return timers[timer_count++].fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

// Asio sets no intervals, and gives an absolute time only to say "at once".
extern "C" int timerfd_settime(int fd, int flags, const itimerspec* value, itimerspec*) noexcept {
  const std::lock_guard lock(timers_mutex);
  for (int i = 0; i < timer_count; ++i) {
    if (timers[i].fd != fd) continue;
    eventfd_t fired = 0;
    eventfd_read(fd, &fired);
    const bool at_once = (flags & TFD_TIMER_ABSTIME) != 0;
    const int64_t wait_ns = Nanoseconds(value->it_value);
    timers[i].due_ns = at_once || wait_ns == 0 ? kNever : now_ns + wait_ns;
    return at_once ? eventfd_write(fd, 1) : 0;
  }
  std::abort();
}
