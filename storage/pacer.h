// Splits long work of a background thread into pieces of 0.2 ms, with sleep between them. So
// threads that serve requests soon get a processor.
//
// Threads: the one that works.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>

namespace fastpath::storage {

class Pacer {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr int kRestPieces = 3;  // Unless the work is urgent.

  Pacer() = default;  // Never sleeps.
  // After each piece, `rest_pieces` says for how many pieces to sleep.
  explicit Pacer(std::function<int()> rest_pieces) : rest_pieces_(std::move(rest_pieces)) {}

  // A step is a microsecond of work or less.
  void Step(size_t steps = 1) {
    steps_ += steps;
    if (steps_ >= kStepsPerLook) Look();
  }

 private:
  static constexpr size_t kStepsPerLook = 64;
  static constexpr std::chrono::microseconds kPiece{200};

  void Look() {
    steps_ = 0;
    if (!rest_pieces_ || Clock::now() - begun_ < kPiece) return;
    std::this_thread::sleep_for(rest_pieces_() * kPiece);
    begun_ = Clock::now();
  }

  std::function<int()> rest_pieces_;
  size_t steps_ = 0;
  Clock::time_point begun_ = Clock::now();
};

}  // namespace fastpath::storage
