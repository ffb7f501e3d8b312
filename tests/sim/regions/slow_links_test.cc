// Links over a network with little bandwidth.
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <optional>

#include "absl/strings/str_cat.h"
#include "tests/sim/regions/world.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

class SlowLink : public ::testing::Test {
 protected:
  SimRegion& east() { return (*world_)[0]; }
  SimRegion& west() { return (*world_)[1]; }
  Micros Now() { return world_->loop().Now(); }
  uint64_t Sent() { return world_->fabric().BytesSent(east().place(), west().place()); }

  // West misses the items during a cut, after which the network is slow.
  void FallBehind(uint32_t groups, uint64_t items, size_t item_bytes, uint64_t bytes_per_second) {
    world_.emplace(3, std::vector<Shape>(2, {.groups = groups}));
    for (const char* table : {kTable, "idle"})
      world_->Share(CreateTable(table, /*expiring=*/false).create_table().table());
    world_->RunFor(3 * kSecond);
    world_->Isolate(west());
    world_->RunFor(10 * kSecond);
    for (uint64_t i = 0; i < items; ++i) {
      ASSERT_TRUE(Ok(east().Ask(Put(absl::StrCat("k", i), std::string(item_bytes, 'x')))));
    }
    world_->RunFor(10 * kSecond);
    items_ = items;
    bytes_ = static_cast<double>(items * item_bytes);
    rate_ = static_cast<double>(bytes_per_second);
    world_->fabric().SetBandwidth(east().place(), west().place(), bytes_per_second);
    sent_before_ = Sent();
    world_->Heal();
    ASSERT_TRUE(world_->WaitFor([&] { return Sent() > sent_before_ + 50'000; }));
    began_ = Now();
    world_->RunFor(4 * kSecond);
  }

  // Returns the idle table's highest lag.
  uint64_t CatchUp() {
    uint64_t idle_lag_ms = 0;
    EXPECT_TRUE(world_->WaitFor([&] {
      const bool healthy = west().HealthProblem().empty();
      const api::LinkStatus link = west().LinkFrom(kTable, east());
      if (link.merged() == items_ || HasFailure()) return true;
      EXPECT_EQ(link.state(), api::LinkStatus::FOLLOWING) << link.problem();
      EXPECT_GT(static_cast<Micros>(link.lag_ms()) * 1000, Now() - began_);
      EXPECT_FALSE(healthy) << link.merged();
      idle_lag_ms = std::max(idle_lag_ms, west().LinkFrom("idle", east()).lag_ms());
      return false;
    }));
    const double times = static_cast<double>(Sent() - sent_before_) / bytes_;
    const double share = bytes_ / rate_ * kSecond / static_cast<double>(Now() - began_);
    std::cout << times << " times the bytes, at " << share << " of the rate\n";
    EXPECT_LE(times, 1.1);
    EXPECT_GE(share, 0.8);
    return idle_lag_ms;
  }

  std::optional<World> world_;
  uint64_t items_ = 0, sent_before_ = 0;
  double bytes_ = 0, rate_ = 0;
  Micros began_ = 0;
};

TEST_F(SlowLink, CarriesEachPageOnceAndHoldsUpNoOtherTable) {
  FallBehind(8, 1500, 10'000, 600'000);
  EXPECT_LT(CatchUp(), 5000u);
}

TEST_F(SlowLink, IsNotUnreachableWhileOneItemOutlastsAllTimeouts) {
  FallBehind(2, 6, 390'000, 50'000);
  CatchUp();
}

TEST_F(SlowLink, IsUnreachableOnceItStopsInTheMiddleOfAPage) {
  FallBehind(1, 2, 390'000, 50'000);
  world_->Isolate(west());
  world_->RunFor(7 * kSecond);
  EXPECT_EQ(west().LinkFrom(kTable, east()).state(), api::LinkStatus::UNREACHABLE);
  world_->Heal();
  EXPECT_EQ(world_->AwaitEqual(kTable).size(), 2u);
}

}  // namespace
}  // namespace fastpath::sim
