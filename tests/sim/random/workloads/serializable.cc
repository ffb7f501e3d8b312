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
      if (history_.size() < 60 && unknown_ < 6) random_.OneIn(3) ? Read(host) : Write(host);
    });
  }

  void Check() override {
    Read(NewClient(kPatience));
    EXPECT_TRUE(linearizability::StrictlySerializable(history_));
  }

 private:
  void Read(ClientHost& host) {
    linearizability::Transaction done{.call = Now()};
    const Answer answer = Call(host, In(kind().name, TransactGet(keys_)));
    if (!Ok(answer)) return;
    for (size_t i = 0; i < keys_.size(); ++i) {
      const api::GetResult& got = answer.reply.transact_get().items(static_cast<int>(i));
      done.reads[keys_[i]] = seen_[keys_[i]] =
          got.found() ? std::optional(Content(got.item())) : std::nullopt;
    }
    done.returned = Now();
    history_.push_back(std::move(done));
  }

  void Write(ClientHost& host) {
    linearizability::Transaction done{.call = Now()};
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
    const Answer answer = Call(host, In(kind().name, TransactWrite(std::move(items))));
    if (answer.outcome == Outcome::kRefused) return;
    done.returned = Ok(answer) ? Now() : INT64_MAX;
    unknown_ += Ok(answer) ? 0 : 1;
    history_.push_back(std::move(done));
    Note("writes");
  }

  const std::vector<std::string> keys_ = {"a", "b", "c"};
  std::map<std::string, std::optional<std::string>> seen_;
  std::vector<linearizability::Transaction> history_;
  int unknown_ = 0;
};

[[maybe_unused]] const bool kSerializable = Register<Serializable>({"serializable"});

}  // namespace
}  // namespace fastpath::sim::mix
