// Preloaded into a program (LD_PRELOAD), adds $RELEASE_CLOCK_SHIFT_S seconds to its wall clock.
// They may have a fraction. The data suite sets the clock back to the day of a release, because a
// stream keeps its records for at most seven days. The monotonic clock stays as it is.
// For a clock that steps, the variable is the path of a symbolic link whose target is the number.
// $RELEASE_HOST replaces the name of the host.
#include <dlfcn.h>
#include <time.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  using Read = int (*)(clockid_t, timespec*);
  static const auto read = reinterpret_cast<Read>(dlsym(RTLD_NEXT, "clock_gettime"));
  static const char* const shift_s = std::getenv("RELEASE_CLOCK_SHIFT_S");
  const int result = read(clock, now);
  if (result == 0 && clock == CLOCK_REALTIME && shift_s != nullptr) {
    constexpr int64_t kSecond_ns = 1'000'000'000;
    char target[32] = {};
    const bool linked = shift_s[0] == '/' && readlink(shift_s, target, sizeof(target) - 1) > 0;
    const int64_t time_ns =
        now->tv_sec * kSecond_ns + now->tv_nsec +
        static_cast<int64_t>(std::strtod(linked ? target : shift_s, nullptr) * 1e3) * 1'000'000;
    *now = {.tv_sec = time_ns / kSecond_ns, .tv_nsec = time_ns % kSecond_ns};
  }
  return result;
}

extern "C" int gethostname(char* name, size_t bytes) noexcept {
  using Read = int (*)(char*, size_t);
  const char* const host = std::getenv("RELEASE_HOST");
  if (host == nullptr) return reinterpret_cast<Read>(dlsym(RTLD_NEXT, "gethostname"))(name, bytes);
  std::snprintf(name, bytes, "%s", host);
  return 0;
}
