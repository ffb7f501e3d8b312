// A bank whose writers keep books, by which any past moment can be judged. It is the base of the
// workloads for transactions, backups and archives.
//
// - A transfer moves money, and writes a receipt into a second table, in one transaction.
// - Single writes touch the accounts in between, or only write a receipt.
// - A transaction deletes the one coin, and creates another.
//
// Threads: one.
#pragma once

#include <deque>
#include <string>

#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {

class Books : public Workload {
 public:
  // `crowded`: many writers come in bursts, and all want the same two or three accounts.
  Books(Stage& stage, const PartKind& kind, bool crowded = false)
      : Workload(stage, kind), crowded_(crowded) {}

  void SetUp() override;
  void Run() override;
  void Check() override;
  void Survive(const Disaster& disaster) override;

 protected:
  // The tables must show one moment between these wall times.
  struct Moment {
    Micros from = 0;
    Micros until = 0;
    bool by_clocks = false;  // Then only the writes of each account keep their real order.
  };
  void ExpectMoment(Moment moment, ItemsByKey accounts, const ItemsByKey& receipts);

  const std::string accounts_ = kind().name + "_accounts";
  const std::string receipts_ = kind().name + "_receipts";

 private:
  struct Entry {
    enum Kind { kTransfer, kTouch, kReceipt };
    Kind kind = kTransfer;
    size_t from = 0;
    size_t to = 0;
    int64_t amount = 0;
    Micros called = 0;
    Micros answered = INT64_MAX;
    Outcome outcome = Outcome::kUnknown;
    uint64_t stamp = 0;  // The version that a single write got. 0 for a transfer.
  };
  struct Expected;

  void Write(ClientHost& host, Entry::Kind kind);
  api::Request RequestFor(const Entry& entry, const std::string& id);
  Answer Send(ClientHost& host, const api::Request& request);
  void PassCoin(ClientHost& host);
  void Audit(ClientHost& host);

  const bool crowded_;
  const size_t count_ = crowded_ ? 2 + random_.Below(2) : 6 + random_.Below(1 + random_.Below(90));
  std::deque<Entry> entries_;
};

}  // namespace fastpath::sim::mix
