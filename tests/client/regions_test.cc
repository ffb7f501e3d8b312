// The choice among regions: its rules on made-up time, and Regions against servers on real sockets.
#include "client/regions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <thread>
#include <vector>

#include "client/internal/region_choice.h"
#include "tests/client/fake_server.h"

namespace fastpath::client {
namespace {

class RegionChoiceTest : public ::testing::Test {
 protected:
  static constexpr internal::Micros kPause_us = 250'000;

  // Each region's check ends with its result four times a second.
  size_t After(double seconds, const std::vector<bool>& healthy) {
    for (int round = 0; round < seconds * 4; ++round) {
      now += kPause_us;
      for (size_t region = 0; region < 3; ++region) choice.Note(region, healthy[region], now);
    }
    return choice.current();
  }

  internal::Micros now = 7'000'000;
  internal::RegionChoice choice{3, now};
};

TEST_F(RegionChoiceTest, TheFirstChoiceWaitsForThePreferredRegion) {
  choice.Note(1, true, now);
  EXPECT_FALSE(choice.settled());
  choice.Note(0, true, now + 100'000);
  EXPECT_TRUE(choice.settled());
  EXPECT_EQ(choice.current(), 0u);
}

TEST_F(RegionChoiceTest, TheFirstChoiceSkipsRegionsThatAreDown) {
  After(2.75, {false, false, true});
  EXPECT_FALSE(choice.settled());
  EXPECT_EQ(After(0.25, {false, false, true}), 2u);
  EXPECT_TRUE(choice.settled());
}

TEST_F(RegionChoiceTest, AProgramStartsAlthoughAllRegionsAreDown) {
  EXPECT_EQ(After(3, {false, false, false}), 0u);
  EXPECT_TRUE(choice.settled());
  EXPECT_EQ(After(0.25, {false, false, true}), 2u);
}

TEST_F(RegionChoiceTest, ItLeavesAfterThreeSecondsAndReturnsAfterThirty) {
  After(1, {true, true, true});
  EXPECT_EQ(After(2.75, {false, true, true}), 0u);
  EXPECT_EQ(After(0.25, {false, true, true}), 1u);
  EXPECT_EQ(After(30, {true, true, true}), 1u);
  EXPECT_EQ(After(0.25, {true, true, true}), 0u);
}

TEST_F(RegionChoiceTest, ARelapseStartsTheThirtySecondsAgain) {
  After(3, {false, true, true});
  After(28, {true, true, true});
  EXPECT_EQ(After(3, {false, true, true}), 1u);
  EXPECT_EQ(After(30, {true, true, true}), 1u);
  EXPECT_EQ(After(0.25, {true, true, true}), 0u);
}

TEST_F(RegionChoiceTest, AFailureEndsTheWaitForAnEarlierRegion) {
  After(3, {false, true, true});
  EXPECT_EQ(After(3, {true, false, true}), 0u);
}

TEST_F(RegionChoiceTest, ItStaysWhileNoRegionIsHealthy) {
  After(3, {false, true, true});
  EXPECT_EQ(After(60, {false, false, false}), 1u);
  EXPECT_FALSE(choice.healthy(1));
}

TEST_F(RegionChoiceTest, OneHealthyNodeAmongBadOnesKeepsTheRegion) {
  for (int round = 0; round < 20; ++round) {
    After(0.25, {true, true, true});
    EXPECT_EQ(After(2, {false, true, true}), 0u);
  }
}

TEST_F(RegionChoiceTest, ASuspendedProcessDoesNotMove) {
  After(1, {true, true, true});
  now += 600'000'000;
  EXPECT_EQ(After(0.5, {false, true, true}), 0u);  // The checks that were under way time out.
  EXPECT_EQ(After(5, {true, true, true}), 0u);
}

class RegionsOnSocketsTest : public ::testing::Test {
 protected:
  // While `lost`, east executes writes without a usable answer, and says that it is not healthy.
  RegionsOnSocketsTest() {
    east.Intercept([this](const api::Request& request, api::Reply& reply) {
      EXPECT_EQ(request.has_status(), request.status().region_only());
      if (!lost || (!request.has_write() && !request.has_status())) return false;
      reply.mutable_status()->set_region_problem("group 1 has no leader");
      if (request.has_write()) reply.set_code(api::UNKNOWN);
      return true;
    });
  }

  std::vector<RegionOptions> Both() const {
    return {{"east", {.endpoints = {east.address()}}}, {"west", {.endpoints = {west.address()}}}};
  }

  std::atomic<bool> lost = false;
  FakeServer east, west;
};

// Failure case 20 of regions.
TEST_F(RegionsOnSocketsTest, AWriteWhoseAnswerIsLostIsNotRepeatedElsewhere) {
  std::optional<Result<WriteAnswer>> first;
  {
    absl::StatusOr<Regions> regions = Regions::Connect(Both());
    ASSERT_TRUE(regions.ok()) << regions.status();
    api::Table table;
    table.set_name("books");
    table.mutable_partition_key()->set_name("id");
    table.mutable_partition_key()->set_type(api::S);
    for (const char* name : {"east", "west"}) {
      ASSERT_TRUE(regions->Find(name)->CreateTable(table).Wait().ok());
    }
    ASSERT_EQ(&regions->Current(), regions->Find("east"));
    lost = true;
    regions->Current()
        .Put("books", MakeItem({{"id", "first"}}), PutOptions().Deadline(kDeadlineLimit))
        .Then([&first](Result<WriteAnswer> result) { first = std::move(result); });
    while (&regions->Current() != regions->Find("west")) {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    EXPECT_TRUE(regions->Current().Put("books", MakeItem({{"id", "second"}})).Wait().ok());
    const std::vector<RegionHealth> health = regions->Health();
    EXPECT_EQ(health[0].problem, "group 1 has no leader");
    EXPECT_TRUE(!health[0].healthy && health[1].healthy && health[1].current);
  }
  ASSERT_TRUE(first.has_value());
  EXPECT_TRUE(first->unknown()) << first->message();
  EXPECT_EQ(west.writes(), 1u);
}

TEST_F(RegionsOnSocketsTest, ConnectSkipsARegionThatIsDown) {
  lost = true;
  absl::StatusOr<Regions> regions = Regions::Connect(Both());
  ASSERT_TRUE(regions.ok()) << regions.status();
  EXPECT_EQ(&regions->Current(), regions->Find("west"));
  EXPECT_EQ(regions->Find("north"), nullptr);
}

TEST_F(RegionsOnSocketsTest, WrongOptionsAreNamed) {
  const auto error = [](std::vector<RegionOptions> regions) {
    return std::string(Regions::Connect(std::move(regions)).status().message());
  };
  EXPECT_EQ(error({}), "there is no region");
  EXPECT_EQ(error({Both()[0], Both()[0]}), "region east is given twice");
  EXPECT_THAT(error({Both()[0], {"west", {.endpoints = {"nowhere"}}}}),
              ::testing::StartsWith("region west: endpoint \"nowhere\""));
}

}  // namespace
}  // namespace fastpath::client
