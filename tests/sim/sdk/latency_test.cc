// Budgets for the latency of calls, in simulated time and without processor time. A rack has round
// trips of 0.2 ms and syncs of 0.15 ms. Three zones have 1 ms for both.
#include <algorithm>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class Latency : public ScriptedTest {
 protected:
  using Requests = std::vector<api::Request>;
  using Work = std::function<Requests(const std::string& key)>;
  using Read = std::function<Requests(const std::string& key, bool eventual)>;

  // The client is in the zone of the first node.
  void Begin(bool zones, uint32_t groups) {
    client_.reset();
    Scenario scenario = Roomy(1, groups);
    scenario.fabric = {.latency_min = 100, .latency_max = 100};
    scenario.disk_min = scenario.disk_max = zones ? 1000 : 150;
    scenario.configure = [zones](size_t node, node::NodeOptions& options) {
      if (zones) options.zone = absl::StrCat("zone", node);
    };
    Prepare(scenario);
    for (PlaceId node = 0; zones && node < 3; ++node) {
      fabric().PutInPlace(cluster().host(node), node);
      fabric().SetDistance(node, (node + 1) % 3, 400);
    }
    sim::StartCluster(simulation());
    RunFor(8 * kSecond);
    client::Options options;
    options.endpoints = {cluster().process(0)->client_address()};
    options.zone = zones ? "zone0" : "";
    client_.emplace(&loop(), &fabric(), "caller", 1, options);
    for (int i = 0; i < 30; ++i) Time({Put(absl::StrCat(i), "warm"), Get(kTable, "0", true)});
  }

  // Sends all at once, as a batch does.
  Micros Time(const Requests& requests) {
    const Micros began = Now();
    size_t open = requests.size();
    for (const api::Request& request : requests) {
      client_->core().Call(request, Target::Key(), kPatience, [&open](const Answer& answer) {
        EXPECT_TRUE(Works(answer));
        --open;
      });
    }
    loop().RunUntil([&] { return open == 0; });
    return Now() - began;
  }

  // Each call follows a write of its key.
  Micros Percentile(const char* name, size_t percent, const Work& work) {
    std::vector<Micros> took;
    for (int i = 0; i < 100; ++i) {
      const std::string key = absl::StrCat("key", ++last_key_);
      Time({Put(key, "new")});
      took.push_back(Time(work(key)));
      RunFor(i % 7 * Micros{1000});
    }
    std::ranges::sort(took);
    std::printf("%s: p%zu is %d us\n", name, percent, static_cast<int>(took[percent - 1]));
    return took[percent - 1];
  }

  uint64_t ReadsOf(size_t node) {
    return cluster().process(node)->metrics().requests[static_cast<size_t>(node::Op::kEventualGet)]
                                                      [api::OK];
  }

  std::optional<ClientHost> client_;
};

TEST_F(Latency, AnEventualReadIsNoSlowerThanAStrongOne) {
  const Read get = [](const std::string& key, bool eventual) {
    return Requests{Get(kTable, key, eventual)};
  };
  const Read query = [](const std::string& key, bool eventual) {
    api::Request request = QueryOne(kTable, key);
    request.mutable_query()->set_eventual(eventual);
    return Requests{request};
  };
  const Read batch = [](const std::string& key, bool eventual) {
    Requests gets;
    for (size_t i = 0; i < 10; ++i)
      gets.push_back(Get(kTable, key + std::string(i, '+'), eventual));
    return gets;
  };
  for (const bool zones : {false, true}) {
    Begin(zones, 6);
    for (const Read& read : {get, query, batch}) {
      const Micros strong =
          Percentile("strong", 99, [&](const auto& key) { return read(key, false); });
      EXPECT_LE(strong, zones ? 1200 : 250);
      EXPECT_LE(Percentile("eventual", 99, [&](const auto& key) { return read(key, true); }),
                zones ? 3000 : strong * 12 / 10);
    }
  }
}

TEST_F(Latency, WritesAndSalesKeepTheirBudgets) {
  struct Budget {
    bool zones;
    uint32_t groups;
    Micros put, sale;
  };
  const Work put = [](const std::string& key) { return Requests{Put(key, "again")}; };
  const Work sale = [](const std::string& key) {
    return Requests{TransactWrite(
        {TransactMove(key + "s", -1, 0, std::nullopt), TransactPut(key + "o", "x")}, key)};
  };
  for (const Budget budget : {Budget{false, 6, 650, 2400}, Budget{false, 1, 650, 650},
                              Budget{true, 6, 3500, 13'000}, Budget{true, 1, 3500, 3500}}) {
    Begin(budget.zones, budget.groups);
    EXPECT_LE(Percentile("put", 50, put), budget.put);
    EXPECT_LE(Percentile("sale", 50, sale), budget.sale);
  }
}

TEST_F(Latency, AHotKeyOfABusyGroupStaysSpreadOrLocal) {
  for (const bool zones : {false, true}) {
    Begin(zones, 1);
    Lead(1, 1);
    for (int i = 0; i < 100; ++i) {
      Time({Put("other", "x")});
      Time(Requests(10, Get(kTable, "hot", true)));
    }
    for (size_t node = 0; node < 3; ++node)
      EXPECT_EQ(ReadsOf(node) > 200, !zones || node == 0) << node;
  }
}

TEST_F(Latency, EventualReadsLeaveAFullDisk) {
  Begin(/*zones=*/true, 1);
  cluster().FillDisk(0);
  RunFor(5 * kSecond);
  const Work get = [](const std::string& key) { return Requests{Get(kTable, key, true)}; };
  const uint64_t before = ReadsOf(0);
  EXPECT_LE(Percentile("eventual", 99, get), 3000);
  EXPECT_LT(ReadsOf(0) - before, 10u);
}

TEST_F(Latency, ASilentLeaderCostsAnEventualReadNoTimeout) {
  Begin(/*zones=*/false, 1);
  Time({Put("key", "x")});
  RunFor(5000);
  cluster().Freeze(LeaderOf(1).value());
  for (int i = 0; i < 20; ++i) EXPECT_LT(Time({Get(kTable, "key", true)}), 120'000);
}

}  // namespace
}  // namespace fastpath::sim
