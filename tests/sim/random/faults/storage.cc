// Faults of the folder that has the backups and archives.
#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

// Some or all calls fail. Half of those have taken effect.
class AbsentStorage final : public Fault {
 public:
  using Fault::Fault;
  void Strike() override {
    stage_.storage_fails_one_in = random_.OneIn(2) ? 1 : 5;
    Note("");
    RunFor(2 * Duration());
    stage_.storage_fails_one_in = 0;
  }
};

class SlowStorage final : public Fault {
 public:
  using Fault::Fault;
  void Strike() override {
    stage_.storage_delay = UpTo(3 * kSecond);
    Note("");
    RunFor(2 * Duration());
    stage_.storage_delay = 0;
  }
};

[[maybe_unused]] const bool kStorageFaults =
    Register<AbsentStorage>(
        {.name = "absent-storage", .percent = 50, .needs = "archives", .gentle = true}) &&
    Register<SlowStorage>(
        {.name = "slow-storage", .percent = 50, .needs = "archives", .gentle = true});

}  // namespace
}  // namespace fastpath::sim::mix
