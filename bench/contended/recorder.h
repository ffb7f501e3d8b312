// Stands between a loop of load.h and a shop's target. It turns each operation into a deal, enters
// it in the ledger, and tallies the calls. The loops' own results would hide a starved call: they
// leave out the time of failures, and the closed loop also calls that end after the measured time.
//
// Threads: as a Target. The ledger outlives it.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "bench/contended/ledger.h"
#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"
#include "bench/generator/target.h"

namespace fastpath::bench {

// All fields but `done` are about the calls that began in the measured time, however late they end.
struct Tally {
  uint64_t done = 0;  // Succeeded in the measured time.
  Histogram succeeded;
  uint64_t conflicts = 0;
  uint64_t timed_out = 0;      // Also those refused for overload, and unknown endings.
  Clock::duration slowest{0};  // The longest call, however it ended.
};

class Recorder : public Target, private Listener {
 public:
  struct Options {
    Deal deal = Deal::kSale;
    size_t lanes = 1;
    uint64_t seed = 1;
    size_t shops = 0;  // For kCheckedSale: each lane checks one of the ledger's last so many items.
    uint64_t also_read = 0;                   // The key that a read gets together with its item.
    Clock::time_point from = {}, until = {};  // The measured time.
  };

  Recorder(std::unique_ptr<Target> target, Ledger& ledger, const Options& options);

  size_t threads() const override { return target_->threads(); }
  void Listen(Listener* listener) override { listener_ = listener; }
  // The operation's key is the index of an item in the ledger.
  void Begin(size_t lane, const Operation& operation) override;
  void Poll(Clock::time_point until) override { target_->Poll(until); }

  // These require that no operation is outstanding.
  const Tally& writes() const { return writes_; }
  const Tally& reads() const { return reads_; }
  const std::string& first_timeout() const { return first_timeout_; }  // Its message.

 private:
  struct Lane {
    FastRandom random;
    Clock::time_point begun = {};
    bool read = false;
    uint64_t number = 0;  // In the ledger.
  };

  void Ended(size_t lane, Ending ending, std::string_view why) override;
  // Chooses the write's other items, enters it in the ledger, and returns the operation's value.
  std::string EnterWrite(size_t index, size_t item);
  void Count(const Lane& lane, Ending ending, std::string_view why);

  Ledger& ledger_;
  const Options options_;
  Listener* listener_ = nullptr;
  std::vector<Lane> lanes_;
  std::mutex mutex_;  // For the next two lines.
  Tally writes_, reads_;
  std::string first_timeout_;
  const std::unique_ptr<Target> target_;  // Last, so that its threads end first.
};

}  // namespace fastpath::bench
