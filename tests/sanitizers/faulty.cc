// Makes the mistake that its argument names, and is then killed, as a node in a test is.
#include <atomic>
#include <climits>
#include <csignal>
#include <string_view>
#include <thread>
#include <vector>

int main(int argc, char** argv) {
  const std::string_view mistake = argc > 1 ? argv[1] : "";
  static volatile int number = INT_MAX;
  if (mistake == "undefined") number = number + argc;
  if (mistake == "address") number = std::vector<int>(argc)[argc];
  if (mistake == "thread") {
    std::atomic<bool> written = false;  // Relaxed, so it orders nothing for the sanitizer.
    const std::jthread other([&] {
      number = 1;
      written.store(true, std::memory_order_relaxed);
    });
    while (!written.load(std::memory_order_relaxed)) std::this_thread::yield();
    number = 2;
  }
  return std::raise(SIGKILL);
}
