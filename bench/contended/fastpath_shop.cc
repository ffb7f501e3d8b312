#include <latch>

#include "absl/strings/str_cat.h"
#include "bench/contended/shop.h"
#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "client/client.h"
#include "client/pages.h"

namespace fastpath::bench {
namespace {

template <class T>
T Need(const char* what, client::Result<T> result) {
  if (!result.ok()) Die(absl::StrCat("cannot ", what, ": ", result.message()));
  return *std::move(result);
}

const client::Value& AttributeOf(const client::Item& item, const char* name) {
  const client::Value* value = item.Find(name);
  if (value == nullptr) Die(absl::StrCat("an item has lost its attribute ", name));
  return *value;
}

class FastpathShop : public Shop {
 public:
  FastpathShop(client::Client client, const FastpathWay& way)
      : way_(way), client_(std::move(client)) {}

  uint64_t KeyApart(uint64_t least) override {
    constexpr uint64_t kTries = 1000;
    const api::Map map = Need("read the map", client_.ClusterMap().Wait());
    const auto group = [&](uint64_t key) {
      return client::GroupOf(map, {kItemsTable, KeyName(key)});
    };
    for (uint64_t key = least; key < least + kTries; ++key) {
      if (group(key) != group(0)) return key;
    }
    return least;
  }

  void Create(const std::vector<uint64_t>& keys) override {
    for (const char* name : {kItemsTable, kOrdersTable}) {
      api::Table table;
      table.set_name(name);
      table.mutable_partition_key()->set_name("k");
      table.mutable_partition_key()->set_type(api::S);
      Need("create a table", client_.CreateTable(table).Wait());
    }
    std::latch loaded(std::ssize(keys));
    for (const uint64_t key : keys) {
      client_.Put(kItemsTable, client::MakeItem({{"k", KeyName(key)}, {"n", kFirstAmount}}))
          .Then([&](client::Result<client::WriteAnswer> put) {
            Need("load an item", std::move(put));
            loaded.count_down();
          });
    }
    loaded.wait();
  }

  std::unique_ptr<Target> Connect(Deal deal, size_t lanes) override {
    return way_.gateway_port == 0 ? MakeClientTarget(way_, deal) : MakeSdkTarget(way_, deal, lanes);
  }

  Holdings Read() override {
    Holdings holdings;
    Scan(kItemsTable, [&](const std::string& name, const client::Item& item) {
      if (!AttributeOf(item, "n").number().ToInt64(holdings.amounts[name])) {
        Die("the amount of " + name + " is not an integer");
      }
    });
    Scan(kOrdersTable, [&](const std::string& name, const client::Item& item) {
      holdings.orders[name] = AttributeOf(item, "product").text();
    });
    return holdings;
  }

  void Drop() override {
    for (const char* name : {kItemsTable, kOrdersTable}) {
      Need("delete a table", client_.DeleteTable(name).Wait());
      Need("delete a table", client_.WaitUntilGone(name).Wait());
    }
  }

 private:
  template <class Visit>
  void Scan(const char* table, const Visit& visit) {
    for (client::Pages pages(client_, table, client::ScanOptions()); !pages.done();) {
      const client::Page page = Need("scan a table", pages.Next().Wait());
      for (const client::Item& item : page.items) visit(AttributeOf(item, "k").text(), item);
    }
  }

  const FastpathWay way_;
  client::Client client_;
};

}  // namespace

std::unique_ptr<Shop> MakeFastpathShop(const FastpathWay& way) {
  absl::StatusOr<client::Client> client =
      client::Client::Connect({.endpoints = {way.endpoint}, .deadline = std::chrono::minutes(1)});
  if (!client.ok()) Die(client.status().ToString());
  return std::make_unique<FastpathShop>(*std::move(client), way);
}

}  // namespace fastpath::bench
