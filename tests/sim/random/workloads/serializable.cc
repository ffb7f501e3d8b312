// A small history of transactions on three keys must be strictly serializable.
#include "tests/linearizability/transactions.h"
#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class Serializable final : public Workload {
 public:
  using Workload::Workload;

  void SetUp() override { Create(kind().name); }

  // The checker's time grows quickly, so the history is one short burst.
  void Run() override {
    PauseWhileBusy(6 * kSecond);
    stage_.provoke();
    Users(3, 30'000, [this](ClientHost& host) {
      if (possible_ < 60 && unknown_ < 6) random_.OneIn(3) ? Read(host) : Write(host);
    });
  }

  void Check() override {
    Read(NewClient(kPatience));
    Survive({});
  }

  void Survive(const Disaster& disaster) override {
    ItemsByKey items = ItemsOf(kind().name);
    Transaction left{.call = Wall(), .returned = Wall()};
    for (const std::string& key : keys_) {
      const auto item = items.extract(key);
      left.reads[key] = item ? std::optional(Content(item.mapped())) : std::nullopt;
    }
    Require(items.empty(), "an item that no client has written");
    if (!disaster.whole) {  // Transactions may be torn.
      for (const auto& [key, value] : left.reads) ExpectNoOlderValue(disaster, key, value);
      return;
    }
    std::vector<Transaction> survivors;
    for (auto [transaction, attempt] : history_) {
      const auto [must, may] = disaster.Bounds({attempt});
      transaction.call = attempt.called;
      transaction.returned = must > 0 ? attempt.answered : INT64_MAX;
      if (must > 0 || (may > 0 && !transaction.writes.empty())) survivors.push_back(transaction);
    }
    survivors.push_back(left);
    EXPECT_TRUE(linearizability::StrictlySerializable(survivors));
  }

 private:
  using Transaction = linearizability::Transaction;
  using Value = std::optional<std::string>;

  // Some write has left the value, and no write that the disks had applied has followed that one.
  void ExpectNoOlderValue(const Disaster& disaster, const std::string& key, const Value& value) {
    Micros written = value ? -1 : 0, kept = 0;  // At first there is no item.
    for (const auto& [transaction, attempt] : history_) {
      const auto write = transaction.writes.find(key);
      if (write == transaction.writes.end() || attempt.called > disaster.moment) continue;
      if (write->second == value)
        written =
            std::max(written, attempt.outcome == Outcome::kUnknown ? INT64_MAX : attempt.answered);
      if (write->second &&
          disaster.Keeps(attempt.outcome, attempt.answered, stamps_[*write->second]))
        kept = std::max(kept, attempt.called);
    }
    Require(written >= kept, "the value of " + key + " is lost or invented");
  }

  void Read(ClientHost& host) {
    Transaction done;
    Attempts tries;
    const Answer answer = Try(host, In(kind().name, TransactGet(keys_)), tries);
    if (!Ok(answer)) return;
    for (size_t i = 0; i < keys_.size(); ++i) {
      const api::GetResult& got = answer.reply.transact_get().items(static_cast<int>(i));
      done.reads[keys_[i]] = seen_[keys_[i]] =
          got.found() ? std::optional(Content(got.item())) : std::nullopt;
      if (got.found()) stamps_[Content(got.item())] = got.version();
    }
    history_.emplace_back(std::move(done), tries[0]);
    ++possible_;
  }

  void Write(ClientHost& host) {
    Transaction done;
    std::vector<api::TransactItem> items;
    for (const std::string& key : keys_) {
      const uint64_t kind = random_.Below(4);
      if (kind == 0) items.push_back(TransactCheck(key, done.reads[key] = seen_[key]));
      if (kind == 1)
        items.push_back(TransactPut(key, done.writes[key].emplace(absl::StrCat(random_.Next()))));
      if (kind == 2)
        items.push_back(TransactDelete(done.writes.emplace(key, std::nullopt).first->first));
    }
    if (done.writes.empty()) return;
    Attempts tries;
    const Answer answer = Try(host, In(kind().name, TransactWrite(std::move(items))), tries);
    history_.emplace_back(std::move(done), tries[0]);
    if (answer.outcome == Outcome::kRefused) return;
    ++possible_;
    unknown_ += Ok(answer) ? 0 : 1;
    Note("writes");
  }

  const std::vector<std::string> keys_ = {"a", "b", "c"};
  std::map<std::string, Value> seen_;
  std::map<std::string, uint64_t> stamps_;  // The version of each value that a read has shown.
  std::vector<std::pair<Transaction, Attempt>> history_;
  int possible_ = 0;  // Transactions that may have taken effect.
  int unknown_ = 0;
};

[[maybe_unused]] const bool kSerializable = Register<Serializable>({"serializable"});

}  // namespace
}  // namespace fastpath::sim::mix
