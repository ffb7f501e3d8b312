#include <algorithm>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "bench/contended/shop.h"
#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

Ending EndingOf(const client::Failure& failure) {
  if (failure.outcome == client::Outcome::kUnknown) return Ending::kUnknown;
  const auto has = [&](api::Code code) {
    return failure.code == code ||
           std::ranges::count(failure.reasons, code, &client::CancellationReason::code) > 0;
  };
  if (has(api::INVALID) || has(api::CONDITION_FAILED) || has(api::TABLE_NOT_FOUND)) {
    Die("a call was refused: " + failure.message);
  }
  // The client retries a cancellation without reasons. The gateway reports the last as a conflict.
  const bool aborted = failure.code == api::TRANSACTION_CANCELLED && failure.reasons.empty();
  return aborted || has(api::CONFLICT) ? Ending::kConflict : Ending::kRefused;
}

class ClientTarget : public Target {
 public:
  ClientTarget(client::Client client, Deal deal, bool hot_last)
      : deal_(deal), hot_last_(hot_last), client_(std::move(client)) {}

  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { std::this_thread::sleep_until(until); }

  void Begin(size_t lane, const Operation& operation) override {
    const std::string hot = KeyName(operation.key);
    const std::string second(operation.value);
    if (operation.read) {
      Run(lane, client_.TransactGet(
                    client::TransactGet().Get({kItemsTable, hot}).Get({kItemsTable, second})));
    } else if (deal_ == Deal::kPut) {
      Run(lane, client_.Put(kOrdersTable, Order(second, hot)));
    } else if (deal_ == Deal::kRestock) {
      Run(lane, client_.Update({kItemsTable, hot}, add_));
    } else {
      Run(lane, client_.TransactWrite(Transaction(hot, second)));
    }
  }

 private:
  static client::Item Order(const std::string& name, const std::string& product) {
    return client::MakeItem({{"k", name}, {"product", product}});
  }

  client::TransactWrite Transaction(const std::string& hot, const std::string& others) const {
    const std::vector<std::string> names = absl::StrSplit(others, ' ');
    client::TransactWrite all;
    if (!hot_last_) all.Update({kItemsTable, hot}, take_, has_one_);
    if (deal_ == Deal::kTransfer) {
      all.Update({kItemsTable, names[0]}, add_);
    } else {
      all.Put(kOrdersTable, Order(names[0], hot));
    }
    if (deal_ == Deal::kCheckedSale) all.Check({kItemsTable, names[1]}, has_one_);
    for (size_t i = 1; deal_ == Deal::kCart && i < names.size(); ++i) {
      all.Update({kItemsTable, names[i]}, take_, has_one_);
    }
    if (hot_last_) all.Update({kItemsTable, hot}, take_, has_one_);
    return all;
  }

  template <class T>
  void Run(size_t lane, client::Operation<T> call) {
    std::move(call).Then([this, lane](const client::Result<T>& result) {
      if (result.ok()) return listener_->Ended(lane, Ending::kOk, "");
      listener_->Ended(lane, EndingOf(result.failure()),
                       absl::StrCat(api::Code_Name(result.code()), ": ", result.message()));
    });
  }

  const Deal deal_;
  const bool hot_last_;
  const client::Update take_ = client::Update().Set("n", client::Attr("n") - 1);
  const client::Update add_ = client::Update().Set("n", client::Attr("n") + 1);
  const client::Condition has_one_ = client::Attr("n") >= 1;
  Listener* listener_ = nullptr;
  client::Client client_;
};

}  // namespace

std::unique_ptr<Target> MakeClientTarget(const FastpathWay& way, Deal deal) {
  absl::StatusOr<client::Client> client = client::Client::Connect({.endpoints = {way.endpoint}});
  if (!client.ok()) Die(client.status().ToString());
  return std::make_unique<ClientTarget>(*std::move(client), deal, way.hot_last);
}

}  // namespace fastpath::bench
