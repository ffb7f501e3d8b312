// Each counter has one writer, and one client that only reads it. A client that also wrote would
// soon leave a deposed leader. A strong read must show every write that was acknowledged before it.
#include <array>

#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class Readers final : public Workload {
 public:
  using Workload::Workload;

  void SetUp() override { Create(kind().name); }

  void Run() override {
    for (size_t counter = 0; counter < writes_.size(); ++counter) {
      Users(1, kSecond / 3, [this, counter](ClientHost& host) { Write(host, counter); });
      Users(1, kSecond / 10, [this, counter](ClientHost& host) { Read(host, counter); });
    }
    // Few faults depose a leader that clients can still reach.
    while (PauseWhileBusy(2 * kSecond)) stage_.provoke();
  }

  void Check() override { Survive({}); }

  // After a recovery from some disks, a transaction may be torn.
  void Survive(const Disaster& disaster) override {
    ItemsByKey items = ItemsOf(kind().name);
    const auto take = [&items](const std::string& key) {
      const auto item = items.extract(key);
      return item ? CountOf(item.mapped(), "n") : 0;
    };
    for (size_t counter = 0; counter < writes_.size(); ++counter) {
      const Increments bounds = disaster.Bounds(writes_[counter]);
      const int64_t count = take(absl::StrCat(counter));
      const int64_t twin = HasTwin(counter) ? take(absl::StrCat("twin", counter)) : count;
      bounds.Expect(count);
      bounds.Expect(twin);
      Require(twin == count || !disaster.whole, "a transaction is torn");
    }
    Require(items.empty(), "a counter that no client has written");
  }

 private:
  // A transaction increments the twin too. The twin's group decides it, and so shows it first.
  static bool HasTwin(size_t counter) { return counter % 3 == 0; }

  void Write(ClientHost& host, size_t counter) {
    const std::string key = absl::StrCat(counter);
    const api::Request request =
        HasTwin(counter) ? TransactWrite({TransactMove("twin" + key, 1, 0, std::nullopt),
                                          TransactMove(key, 1, 0, std::nullopt)})
                         : Increment(key, 1);
    Try(host, In(kind().name, request), writes_[counter]);
  }

  void Read(ClientHost& host, size_t counter) {
    int64_t least = Disaster().Bounds(writes_[counter]).least;
    if (HasTwin(counter)) least = ReadAtLeast(host, absl::StrCat("twin", counter), least);
    ReadAtLeast(host, absl::StrCat(counter), least);
  }

  // Returns the count, or `least` if the read fails.
  int64_t ReadAtLeast(ClientHost& host, const std::string& key, int64_t least) {
    const Answer answer = Call(host, Get(kind().name, key, /*eventual=*/false));
    if (!Ok(answer)) return least;
    const int64_t count = CountOf(answer.reply.get().item(), "n");
    Require(count >= least, absl::StrCat("a strong read shows ", count, " of ", least, " writes"));
    Note("reads");
    return count;
  }

  std::array<Attempts, 6> writes_;
};

[[maybe_unused]] const bool kReaders = Register<Readers>({"readers", 25});

}  // namespace
}  // namespace fastpath::sim::mix
