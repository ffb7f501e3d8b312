// fastpath-year-caller: the C++ caller of bench/year. It has the client's default options.
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <random>
#include <string>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr char kUsage[] =
    "usage: fastpath-year-caller ENDPOINT,... RATE FILE\n\n"
    "Reads and increments items of the table counters, RATE times a second, until SIGTERM.\n"
    "FILE gets a line for each call: its scheduled start by the monotonic clock and its latency,\n"
    "both in microseconds, its outcome, and the keys that it increments.\n";
constexpr char kTable[] = "counters";
constexpr size_t kKeys = 1000;

std::atomic<bool> ending = false;

int64_t MicrosOf(SteadyClock::duration time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}

template <class T>
std::string OutcomeOf(const client::Result<T>& result) {
  return result.unknown() ? "UNKNOWN" : api::Code_Name(result.code());
}

// One thread calls Run. The client's thread writes the record.
class Caller {
 public:
  Caller(client::Client* client, std::ostream* record) : client_(client), record_(record) {}

  void Run(int rate) {
    std::minstd_rand random(std::random_device{}());
    for (auto due = SteadyClock::now(); !ending;
         due += std::chrono::microseconds(1'000'000 / rate)) {
      std::this_thread::sleep_until(due);
      const size_t key = random() % kKeys, kind = random() % 10;
      ++outstanding_;
      if (kind == 0) {
        IncrementBoth(due, key, (key + 1) % kKeys);
      } else if (kind < 3) {
        Increment(due, key);
      } else {
        Read(due, key, /*strong=*/kind < 7);
      }
    }
    while (outstanding_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }

 private:
  void Read(SteadyClock::time_point due, size_t key, bool strong) {
    const int64_t least = strong ? acknowledged_[key].load() : 0;
    client::GetOptions options;
    if (!strong) options.Eventual();
    client_->Get(client::Key(kTable, key), options)
        .Then([=, this](const client::Result<client::GetAnswer>& got) {
          int64_t count = 0;
          if (got.ok() && got->item) got->item->Find("n")->number().ToInt64(count);
          End(due, got.ok() && count < least ? "STALE" : OutcomeOf(got));
        });
  }

  void Increment(SteadyClock::time_point due, size_t key) {
    client_->Increment(client::Key(kTable, key), "n")
        .Then([=, this](const client::Result<model::Number>& result) {
          if (result.ok()) ++acknowledged_[key];
          End(due, absl::StrCat(OutcomeOf(result), " ", key));
        });
  }

  void IncrementBoth(SteadyClock::time_point due, size_t first, size_t second) {
    client::TransactWrite both;
    for (const size_t key : {first, second})
      both.Update(client::Key(kTable, key), client::Update().Add("n", 1));
    client_->TransactWrite(both, client::TransactOptions().RetryConflicts())
        .Then([=, this](const client::Result<client::TransactWriteAnswer>& result) {
          for (const size_t key : {first, second}) acknowledged_[key] += result.ok() ? 1 : 0;
          End(due, absl::StrCat(OutcomeOf(result), " ", first, " ", second));
        });
  }

  void End(SteadyClock::time_point due, const std::string& text) {
    *record_ << MicrosOf(due.time_since_epoch()) << ' ' << MicrosOf(SteadyClock::now() - due) << ' '
             << text << '\n';
    --outstanding_;
  }

  client::Client* const client_;
  std::ostream* const record_;
  std::array<std::atomic<int64_t>, kKeys> acknowledged_{};
  std::atomic<int> outstanding_ = 0;  // The calls' deadline bounds it.
};

int Run(const std::string& endpoints, int rate, const char* file) {
  std::signal(SIGTERM, [](int) { ending = true; });
  std::ofstream record(file);
  client::Options options;
  options.endpoints = absl::StrSplit(endpoints, ',');
  auto client = client::Client::Connect(options);
  if (!client.ok()) {
    std::fprintf(stderr, "fastpath-year-caller: %s\n", client.status().ToString().c_str());
    return 1;
  }
  if (record) Caller(&*client, &record).Run(rate);
  if (record.flush()) return 0;
  std::fprintf(stderr, "fastpath-year-caller: cannot write %s\n", file);
  return 1;
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  int rate = 0;
  if (argc != 4 || !absl::SimpleAtoi(argv[2], &rate) || rate < 1 || rate > 100'000) {
    std::fputs(fastpath::bench::kUsage, stderr);
    return 2;
  }
  return fastpath::bench::Run(argv[1], rate, argv[3]);
}
