#include "client/primitives/random.h"

#include <random>

#include "absl/strings/str_cat.h"
#include "client/fork.h"

namespace fastpath::client {
namespace {

uint64_t DrawSecurely() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

uint64_t Draw() {
  struct Dice {
    internal::ProcessMark process;
    std::mt19937_64 numbers{DrawSecurely()};
  };
  thread_local Dice dice;
  if (dice.process.inherited()) dice = Dice();  // Otherwise all children would draw alike.
  return dice.numbers();
}

}  // namespace

RandomSource SystemRandom() { return Draw; }

std::string NewToken() {
  return absl::StrCat(absl::Hex(DrawSecurely(), absl::kZeroPad16),
                      absl::Hex(DrawSecurely(), absl::kZeroPad16));
}

}  // namespace fastpath::client
