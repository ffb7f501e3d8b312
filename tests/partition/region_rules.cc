// The pure rules of global tables: clocks, increments, and the laws of the merge.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "partition/model/codec.h"
#include "partition/regions/merge.h"

namespace fastpath::partition::regions {
namespace {

constexpr Amount kOne = 1'000'000'000;

std::string EncodedNumber(std::string_view text) {
  return model::EncodeValue(model::Value::Num(*model::Number::Parse(text)));
}

std::string Post(const std::string& title, std::optional<int64_t> likes = std::nullopt) {
  model::Item item;
  item.Set("title", model::Value::String(title));
  if (likes.has_value()) item.Set("likes", model::Value::Num(*likes));
  return model::EncodeItem(item);
}

// One region's copy of one item.
struct Copy {
  void Put(uint64_t stamp, const std::string& item, Increments increments = {}) {
    state.clock =
        Written(state.clock, {{stamp, id}, state.item, item, increments, floor, may_yield});
    state.item = item;
  }
  // With a title, the update also sets that.
  void Add(uint64_t stamp, int64_t amount, const std::string& title = "") {
    model::Item item = *model::DecodeItem(state.item);
    int64_t likes = 0;
    if (const model::Value* value = item.Find("likes")) value->number().ToInt64(likes);
    item.Set("likes", model::Value::Num(likes + amount));
    if (!title.empty()) item.Set("title", model::Value::String(title));
    Put(stamp, model::EncodeItem(item), {{{"likes", amount * kOne}}, title.empty()});
  }
  void Expire() { state = {"", Expired(state.clock)}; }
  // Returns whether that was a conflict.
  bool Take(const Copy& other) {
    const Merged merged = Merge(state, other.state);
    EXPECT_EQ(merged.changed, merged.state != state);
    state = merged.state;
    return merged.conflict;
  }

  uint32_t id = 0;
  State state;
  uint64_t floor = 0;
  bool may_yield = true;
};

class RegionRules : public ::testing::Test {
 protected:
  void SetUp() override {
    east.Put(10, Post("a", 10));
    west.Take(east);
  }
  // Returns the number of conflicts.
  int Exchange() {
    const Copy earlier = east;
    const int conflicts = int{east.Take(west)} + int{west.Take(earlier)};
    EXPECT_EQ(east.state, west.state);
    return conflicts;
  }

  Copy east{1};
  Copy west{2};
};

TEST_F(RegionRules, TheLastWriterWinsAndIncrementsAddUp) {
  east.Add(100, 1, "b");
  west.Put(105, Post("c", 10));
  west.Add(106, 2);
  EXPECT_EQ(Exchange(), 1);
  EXPECT_EQ(east.state.item, Post("c", 13));
}

TEST_F(RegionRules, TheHigherRegionWinsAtEqualStamps) {
  east.Put(20, Post("east"));
  west.Put(20, Post("west"));
  EXPECT_EQ(Exchange(), 1);
  EXPECT_EQ(east.state.item, Post("west"));
}

TEST_F(RegionRules, AWriteThatBuildsOnTheOtherIsNoConflict) {
  west.Put(20, Post("b"));
  Copy north{3};
  north.Take(west);
  north.Put(30, Post("c"));
  EXPECT_FALSE(east.Take(north));
  EXPECT_FALSE(west.Take(north));
}

TEST_F(RegionRules, EqualItemsAndLostDeletionsAreConflicts) {
  east.Put(20, Post("b"));
  west.Put(21, Post("b"));
  EXPECT_EQ(Exchange(), 1);
  east.Put(30, "");
  west.Put(31, Post("c"));
  EXPECT_EQ(Exchange(), 1);
  east.Put(40, "");
  west.Put(41, "");
  EXPECT_EQ(Exchange(), 0);
}

TEST_F(RegionRules, AnIncrementOverwritesNoEdit) {
  east.Put(20, Post("b", 10));
  west.Add(30, 5);
  EXPECT_EQ(Exchange(), 0);
  EXPECT_EQ(east.state.item, Post("b", 15));
}

TEST_F(RegionRules, AnIncrementErasesNoNewItem) {
  east = {.id = 1};
  west = {.id = 2, .floor = 15};
  east.Put(20, Post("new"));
  west.Add(30, 1);
  Exchange();
  EXPECT_EQ(east.state.item, Post("new", 1));

  east.Put(40, "");
  Exchange();
  east.Put(50, Post("again", 10));
  west.Add(60, 2);
  Exchange();
  EXPECT_EQ(east.state.item, Post("again", 12));

  east.Put(70, Post("refreshed", 12));
  west.Expire();
  west.Add(80, 3);
  Exchange();
  EXPECT_EQ(east.state.item, Post("refreshed", 15));
}

TEST_F(RegionRules, AnIncrementBeatsTheDeletionsThatItsRegionKnewOrForgot) {
  west.Put(30, "");
  Exchange();
  Copy forgetful{.id = 1, .floor = 30};
  for (Copy* copy : {&east, &forgetful}) {
    copy->Add(40, 1);
    copy->Take(west);
    EXPECT_EQ(model::FindEncoded(copy->state.item, "likes"), EncodedNumber("1"));
  }
}

TEST_F(RegionRules, ASetCancelsOnlyTheIncrementsThatItSaw) {
  west.Add(20, 5);
  Exchange();
  east.Put(30, Post("a", 0));
  west.Add(25, 2);
  Exchange();
  EXPECT_EQ(east.state.item, Post("a", 2));
  east.Put(40, Post("a"));
  Exchange();
  EXPECT_EQ(west.state.item, Post("a"));
}

TEST_F(RegionRules, ExpirySpreadsButLosesToARefresh) {
  east.Expire();
  Copy refreshed = west;
  EXPECT_EQ(Exchange(), 0);
  EXPECT_EQ(west.state.item, "");
  refreshed.Put(11, Post("fresh"));
  EXPECT_FALSE(east.Take(refreshed));
  EXPECT_EQ(east.state.item, Post("fresh"));
}

TEST_F(RegionRules, SharesOfAnEarlierLifeAreVoid) {
  west.Add(20, 5);
  Exchange();
  east.Put(30, "");
  west.Add(31, 7);
  east.Add(40, 1);
  Exchange();
  EXPECT_EQ(model::FindEncoded(west.state.item, "likes"), EncodedNumber("1"));
}

TEST_F(RegionRules, ATombstoneThatRemainsElsewhereRevivesNoCount) {
  west.Add(20, 5);
  west.Put(30, "");
  east = {.id = 1, .floor = 35};
  east.Add(40, 1, "new");
  EXPECT_EQ(Exchange(), 0);
  EXPECT_EQ(west.state.item, Post("new", 1));
}

TEST_F(RegionRules, AValueThatIsNoCountIgnoresShares) {
  model::Item item;
  item.Set("likes", model::Value::String("many"));
  east.Put(30, model::EncodeItem(item));
  west.Add(20, 5);
  Exchange();
  EXPECT_EQ(west.state.item, model::EncodeItem(item));
}

// Returns every state that some region had. `sum` gets the increments.
std::vector<State> RandomHistory(std::mt19937& random, bool only_increments, int64_t& sum) {
  std::array<Copy, 3> copies = {Copy{1}, Copy{2}, Copy{.id = 3, .may_yield = false}};
  std::vector<State> states;
  for (uint64_t stamp = 1; stamp < 25; ++stamp) {
    Copy& copy = copies[random() % copies.size()];
    const auto amount = static_cast<int64_t>(random() % 9) - 4;
    const auto step = random() % (only_increments ? 4 : 8);
    if (step < 2) copy.Take(copies[random() % copies.size()]);
    if (step == 2 || step == 3) {
      copy.Add(stamp, amount, step == 2 ? "" : std::to_string(stamp));
      sum += amount;
    }
    if (step == 4) copy.Put(stamp, Post("set", amount));
    if (step == 5) copy.Put(stamp, Post("none"));
    if (step == 6) copy.Put(stamp, "");
    if (step == 7 && !copy.state.item.empty()) copy.Expire();
    if (copy.state.clock.winner.stamp != 0) states.push_back(copy.state);
  }
  return states;
}

State MergeAll(const std::vector<State>& states) {
  State all;
  for (const State& state : states) all = Merge(all, state).state;
  return all;
}

TEST(RegionLaws, OrderAndRepetitionDoNotMatter) {
  for (uint32_t seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    int64_t sum = 0;
    std::vector<State> states = RandomHistory(random, seed % 4 == 0, sum);
    const State all = MergeAll(states);
    if (seed % 4 == 0) {
      ASSERT_EQ(model::FindEncoded(all.item, "likes"), EncodedNumber(std::to_string(sum))) << seed;
    }
    std::ranges::shuffle(states, random);
    ASSERT_EQ(MergeAll(states), all) << seed;
    const auto middle = states.begin() + std::ssize(states) / 2;
    ASSERT_EQ(Merge(MergeAll({middle, states.end()}), MergeAll({states.begin(), middle})).state,
              all)
        << seed;
    for (const State& state : states) {
      ASSERT_FALSE(Merge(all, state).changed) << seed;
      ASSERT_FALSE(Merge(state, state).changed) << seed;
      ASSERT_EQ(*DecodeClock(EncodeClock(state.clock)), state.clock) << seed;
    }
  }
}

TEST_F(RegionRules, ADamagedClockIsRefusedOrCanonical) {
  east.Add(300, -3);
  west.Add(400, 2, "b");
  Exchange();
  const std::string bytes = EncodeClock(east.state.clock);
  EXPECT_EQ(HighestStamp(east.state.clock), 400);
  for (size_t at = 0; at < bytes.size(); ++at) {
    EXPECT_FALSE(DecodeClock(bytes.substr(0, at)).ok());
    for (int byte = 0; byte < 256; ++byte) {
      std::string changed = bytes;
      changed[at] = static_cast<char>(byte);
      const absl::StatusOr<Clock> clock = DecodeClock(changed);
      ASSERT_EQ(clock.ok() ? EncodeClock(*clock) : changed, changed);
    }
  }
}

TEST(RegionAmounts, AreExactWithinTheirLimits) {
  for (const char* text :
       {"0", "-1", "0.000000001", "120", "-999999999999999999999999.999999999"}) {
    const std::optional<Amount> amount = AmountOfValue(EncodedNumber(text), kWrittenCountDigits);
    EXPECT_EQ(amount.has_value() ? ValueOfAmount(*amount) : "", EncodedNumber(text)) << text;
  }
  for (const char* text : {"1E24", "-1E24", "0.0000000001", "1E-130", "9E125"}) {
    EXPECT_FALSE(AmountOfValue(EncodedNumber(text), kWrittenCountDigits).has_value()) << text;
  }
  EXPECT_EQ(ValueOfAmount(Amount{1} << 127),
            EncodedNumber("-99999999999999999999999999999.999999999"));
}

class RegionIncrements : public ::testing::Test {
 protected:
  RegionIncrements() { table.add_counters("likes"); }
  // SET likes = if_not_exists(likes, start) - 2
  void Subtract(const char* start) {
    api::SetAction& action = *update.add_set();
    action.mutable_path()->add_steps()->set_name("likes");
    api::SetValue::Binary& minus = *action.mutable_value()->mutable_minus();
    api::SetValue::IfNotExists& own = *minus.mutable_left()->mutable_if_not_exists();
    *own.mutable_path() = action.path();
    own.mutable_otherwise()->mutable_operand()->set_value(EncodedNumber(start));
    minus.mutable_right()->mutable_operand()->set_value(EncodedNumber("2"));
  }

  api::Table table;
  api::UpdateTree update;
};

TEST_F(RegionIncrements, AnUpdateCompetesUnlessItOnlyIncrements) {
  Subtract("100");
  const Increments only = {{{"likes", -2 * kOne}}, true};
  const Increments competing = {only.list, false};
  EXPECT_EQ(*FindIncrements(table, &update, Post("a", 5), Post("a", 3)), only);
  EXPECT_EQ(*FindIncrements(table, &update, Post("a"), Post("a", 98)), competing);
  update.add_remove()->add_steps()->set_name("other");
  EXPECT_EQ(*FindIncrements(table, &update, Post("a", 5), Post("a", 3)), competing);
  EXPECT_EQ(*DecodeIncrements(EncodeIncrements(only)), only);
  EXPECT_EQ(*FindIncrements(table, nullptr, Post("a", 5), Post("a", 3)), Increments{});
}

TEST_F(RegionIncrements, OnlyAnOlderValueMayBeNoCount) {
  model::Item item;
  item.Set("likes", model::Value::String("many"));
  const std::string text = model::EncodeItem(item);
  EXPECT_TRUE(FindIncrements(table, nullptr, text, text).ok());
  EXPECT_THAT(FindIncrements(table, nullptr, Post("a", 1), text).status().ToString(),
              ::testing::HasSubstr("likes is a counter"));
}

}  // namespace
}  // namespace fastpath::partition::regions
