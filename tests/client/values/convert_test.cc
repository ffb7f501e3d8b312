// Conversions between C++ types, stored values, JSON and text. They need no server.
#include <fastpath/client.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <bit>
#include <chrono>
#include <cmath>
#include <map>
#include <random>
#include <set>

#include "absl/container/flat_hash_set.h"
#include "client/json.h"
#include "client/print.h"
#include "client/values.h"

namespace converting {
namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::PrintToString;
using Time = std::chrono::system_clock::time_point;

enum class Stage : uint8_t { kOpen, kPaid };

struct Line {
  double price = 0;
  std::vector<Line> parts;
  bool operator==(const Line&) const = default;
};
FASTPATH_FIELDS(Line, price, parts);

struct Order {
  std::string id;
  Stage stage{};
  Time placed;
  std::vector<Line> lines;
  std::optional<std::string> note = "default";
  std::set<std::string> tags = {"default"};
  std::map<std::string, std::optional<int>> counts = {{"default", 1}};
  std::vector<bool> flags = {true, true, true};
  std::array<uint8_t, 2> hash{};
  bool operator==(const Order&) const = default;
};
FASTPATH_FIELDS(Order, id, stage, placed, lines, note, tags, counts, flags, hash);

Order SomeOrder() {
  return {"o1", Stage::kPaid, Time(7s), {{0.1, {}}}, "n", {"a"}, {{"x", {}}}, {false}, {0, 255}};
}

template <class T>
Result<T> Read(const std::string& json) {
  return FromJson("{\"a\":" + json + "}").value().Get<T>("a");
}

TEST(Structs, HaveTheDocumentedTypes) {
  const std::string json = ToJson(SomeOrder(), Dialect::kTyped);
  EXPECT_EQ(json, R"({"counts":{"M":{"x":{"NULL":true}}},"flags":{"L":[{"BOOL":false}]},)"
                  R"("hash":{"B":"AP8="},"id":{"S":"o1"},)"
                  R"("lines":{"L":[{"M":{"parts":{"L":[]},"price":{"N":"0.1"}}}]},)"
                  R"("note":{"S":"n"},"placed":{"N":"7"},"stage":{"N":"1"},"tags":{"SS":["a"]}})");
  EXPECT_EQ(FromJson<Order>(json, Dialect::kTyped).value(), SomeOrder());
}

TEST(Structs, EmptyOptionalsAndSetsAreAbsentOrNull) {
  Order order = SomeOrder();
  order.note.reset();
  order.tags.clear();
  Item item = ToItem(order);
  EXPECT_EQ(item.size(), 7u);
  EXPECT_EQ(item.As<Order>().value(), order);
  for (const char* name : {"note", "tags", "unknown"}) item.Set(name, Value::Null());
  EXPECT_EQ(item.As<Order>().value(), order);
  EXPECT_EQ(ToJson(MakeItem({{"note", order.note},
                             {"tags", order.tags},
                             {"at", order.placed},
                             {"lines", order.lines}})),
            R"({"at":7,"lines":[{"parts":[],"price":0.1}]})");
}

TEST(Structs, EveryTypeInEveryMemberFitsOrIsNamed) {
  const Literal stored[] = {"x",
                            1,
                            Binary("xy"),
                            true,
                            nullptr,
                            Map({{"k", 1}}),
                            List({nullptr}),
                            StringSet({"x"}),
                            NumberSet({1}),
                            BinarySet({"x"})};
  std::string fitting;
  for (const auto& [name, unused] : ToItem(SomeOrder())) {
    for (const Literal& value : stored) {
      Item item = ToItem(SomeOrder());
      item.Set(name, value.value());
      const Result<Order> order = item.As<Order>();
      if (order.ok()) {
        fitting += name + ":" + std::string(TypeName(value.value().type())) + " ";
      } else {
        EXPECT_EQ(order.code(), api::INVALID);
        EXPECT_THAT(order.message(), HasSubstr("attribute \"" + name));
      }
    }
  }
  EXPECT_EQ(fitting, "counts:M hash:B id:S note:S note:NULL placed:N stage:N tags:NULL tags:SS ");
}

TEST(TypedReads, ErrorsHaveThePath) {
  EXPECT_EQ(Read<Line>(R"({"price":1,"parts":[{"price":2,"parts":[]},{"price":null}]})").message(),
            R"(attribute "a.parts[1].price" has the type NULL, not N)");
  EXPECT_EQ(Read<Line>("{}").message(), R"(attribute "a.price" is missing)");
  EXPECT_EQ(Read<std::set<std::string>>(R"(["x","x"])").message(),
            R"(attribute "a[1]" occurs twice)");
  EXPECT_EQ((Read<std::array<int, 2>>("[1,2,3]").message()),
            R"(attribute "a" has the length 3, not 2)");
  EXPECT_EQ(Value::Null().As<int>().message(), "the value has the type NULL, not N");
}

TEST(TypedReads, TakeANameOrAPath) {
  const Item item = FromJson(R"({"a":{"b":[5],"c":1,"z":null},"a.c":2})").value();
  EXPECT_EQ(item.Get<int>("a.b[0]").value(), 5);
  EXPECT_EQ(item.Get<int>("a.c").value(), 2);
  for (const std::string path : {"a.b[1]", "a.z.y", "x.y", "a[", ""}) {
    EXPECT_FALSE(item.Get<std::optional<int>>(path).value());
    EXPECT_EQ(item.Get<int>(path).message(), "attribute \"" + path + "\" is missing");
  }
  EXPECT_EQ(item.Get<std::optional<int>>("a.b[0].c").message(),
            R"(attribute "a.b[0]" has the type N, not M)");
}

template <class T>
void ExpectRange(const char* below, const char* above) {
  for (const T edge : {std::numeric_limits<T>::min(), std::numeric_limits<T>::max()}) {
    EXPECT_EQ(ToJson(ToValue(edge)), std::to_string(edge));
    EXPECT_TRUE(Read<T>(std::to_string(edge)).value() == edge);
  }
  for (const char* wrong : {below, above, "1.5", "-0.5", "1e125"}) {
    EXPECT_THAT(Read<T>(wrong).message(), HasSubstr("not an integer from")) << wrong;
  }
}

TEST(TypedReads, IntegersAreNeverCut) {
  ExpectRange<int8_t>("-129", "128");
  ExpectRange<uint8_t>("-1", "256");
  ExpectRange<int16_t>("-32769", "32768");
  ExpectRange<uint16_t>("-1", "65536");
  ExpectRange<int32_t>("-2147483649", "2147483648");
  ExpectRange<uint32_t>("-1", "4294967296");
  ExpectRange<int64_t>("-9223372036854775809", "9223372036854775808");
  ExpectRange<uint64_t>("-1", "18446744073709551616");
}

TEST(TypedReads, DoublesAreShortAndComeBackTheSame) {
  EXPECT_EQ(
      ToJson(List({Double(0.1), ToValue(0.1f), Double(-0.0), Double(1e23), Double(NAN)}).value()),
      "[0.1,0.1,0,100000000000000000000000,null]");
  std::mt19937_64 random(1);
  for (int i = 0; i < 20'000; ++i) {
    const auto number = std::bit_cast<double>(random());
    const Result<double> back = Double(number).value().As<double>();
    ASSERT_EQ(back.ok(), std::abs(number) >= 1e-130 && std::abs(number) < 1e126) << number;
    ASSERT_TRUE(!back.ok() || *back == number) << number;
    const auto small = std::bit_cast<float>(static_cast<uint32_t>(random()));
    ASSERT_TRUE(!std::isfinite(small) || ToValue(small).As<float>().value() == small) << small;
  }
  EXPECT_EQ(Read<float>("1e39").message(), R"(attribute "a" is out of the range of a float)");
}

TEST(TypedReads, TimePointsAreSeconds) {
  EXPECT_EQ(ToValue(Time(1999ms)), Value::Num(1));
  EXPECT_EQ(Read<Time>("1700000000.25").value(), Time(1700000000250ms));
  EXPECT_EQ(Read<Time>("-0.5").value(), Time(-500ms));
  EXPECT_EQ(Read<std::chrono::sys_days>("86401").value().time_since_epoch().count(), 1);
  for (const Time edge : {Time::min(), Time::max()}) EXPECT_TRUE(ToValue(edge).As<Time>().ok());
  for (const char* wrong : {"17000000000000", "-17000000000000", "1e100"}) {
    EXPECT_THAT(Read<Time>(wrong).message(), HasSubstr("too many seconds"));
  }
}

TEST(TypedReads, SetsComeFromContainers) {
  const std::vector<std::string> names = {"a", "b"};
  EXPECT_EQ(StringSet(names).value(), StringSet({"b", "a"}).value());
  EXPECT_EQ(BinarySet(names).value(), BinarySet({"b", "a"}).value());
  EXPECT_EQ(NumberSet(std::vector{2, 1, 2}).value(), NumberSet({1, 2}).value());
  EXPECT_EQ(ToValue(Read<absl::flat_hash_set<int>>("[2,1]").value()), NumberSet({1, 2}).value());
  EXPECT_EQ(StringSet(names).value().As<std::vector<std::string>>().value(), names);
}

TEST(ItemJson, ErrorsHaveTheirPlace) {
  EXPECT_EQ(FromJson("{\"a\":1,\n\"a\":2,\n\"b\":3}").message(),
            R"(JSON: "a" occurs twice at line 2)");
  EXPECT_EQ(FromJson(R"({"a":1,})").message(), "JSON: a trailing comma before } at byte 8");
  EXPECT_EQ(FromJson<Line>("7").message(), "JSON: a value of another type is expected at byte 1");
  EXPECT_THAT(FromJson(std::string(1'000'000, '[')).message(), HasSubstr("nested too deeply"));
}

TEST(ItemJson, NestsAsDeeplyAsAnItem) {
  Literal deep = StringSet({"x"});
  for (int level = 0; level < 32; ++level) deep = List({deep});
  for (const Dialect dialect : {Dialect::kTyped, Dialect::kPlain}) {
    EXPECT_FALSE(FromJson(ToJson(MakeItem({{"a", List({deep})}}), dialect), dialect).ok());
  }
  const Item item = MakeItem({{"a", deep}});
  EXPECT_EQ(FromJson(ToJson(item, Dialect::kTyped), Dialect::kTyped).value(), item);
}

TEST(ItemJson, IsValidWhateverBytesATextHas) {
  const std::string json = ToJson(MakeItem({{"n\xff", "é\xe9\"😀\xf0\x9f"}}));
  EXPECT_EQ(json, R"({"n\ufffd":"é\ufffd\"😀\ufffd\ufffd"})");
  EXPECT_TRUE(FromJson(json).ok());
  EXPECT_EQ(ToJson(StringSet({"\xed\xa0\x80"}).value(), Dialect::kTyped),
            R"({"SS":["\ufffd\ufffd\ufffd"]})");
}

TEST(Printing, ShowsTheContent) {
  EXPECT_EQ(PrintToString(MakeItem({{"a", List({1, "x"})}})), R"({"a":[1,"x"]})");
  EXPECT_EQ(PrintToString(Key("log", "d", 7)), R"(log["d", 7])");
  EXPECT_EQ(PrintToString(Read<fastpath::model::Number>("1.50")), "1.5");
  EXPECT_EQ(PrintToString(Result<Nothing>(Nothing())), "ok");
  EXPECT_EQ(PrintToString(Item().Get<int>("a")), R"(refused INVALID: attribute "a" is missing)");
}

TEST(ResultValue, ThrowsTheWholeFailure) {
  const Result<int> failed =
      Failure{Outcome::kUnknown, api::DEADLINE, "late", MakeItem({{"a", 1}})};
  EXPECT_THAT([&] { failed.value(); },
              ::testing::ThrowsMessage<std::runtime_error>(HasSubstr("unknown DEADLINE: late")));
  try {
    failed.value();
    FAIL();
  } catch (const Failure& failure) {
    EXPECT_EQ(failure.outcome, Outcome::kUnknown);
    EXPECT_EQ(failure.item, failed.failure().item);
  }
  static_assert(std::same_as<decltype(Result<Item>(Item()).value()), Item>);
}

}  // namespace
}  // namespace converting
