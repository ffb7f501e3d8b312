#include "client/hybrid/postgres/values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/item.h"

namespace fastpath::hybrid {
namespace {

using client::Binary;
using client::Decimal;
using client::List;
using client::Map;
using model::Value;
using ::testing::HasSubstr;

constexpr uint32_t kMood = 90001, kMoods = 90002, kPrice = 90003, kPrices = 90004, kAddress = 90005,
                   kCitext = 90006, kGeometry = 90007, kGeometries = 90008, kTags = 90009,
                   kTagLists = 90010, kCircle = 90011, kVector = 90012, kSparse = 90013;

TypeTable Types() {
  TypeTable types;
  types.Add({kMood, "mood", 'E', 0, 0, ','});
  types.Add({kMoods, "_mood", 'A', kMood, 0, ','});
  types.Add({kPrice, "price", 'N', 0, oid::kNumeric, ','});
  types.Add({kPrices, "_price", 'A', kPrice, 0, ','});
  types.Add({kAddress, "address", 'C', 0, 0, ','});
  types.Add({oid::kInt2Vector, "int2vector", 'A', oid::kInt2, 0, ','});
  types.Add({kCitext, "citext", 'S', 0, 0, ','});
  types.Add({kGeometry, "geometry", 'U', 0, 0, ':'});
  types.Add({kGeometries, "_geometry", 'A', kGeometry, 0, ':'});
  types.Add({kTags, "tags", 'A', 0, 1009, ','});  // A domain over text[].
  types.Add({kTagLists, "_tags", 'A', kTags, 0, ','});
  types.Add({kCircle, "circle", 'N', 0, kCircle, ','});
  types.Add({kVector, "vector", 'U', 0, 0, ','});
  types.Add({kSparse, "sparsevec", 'U', 0, 0, ','});
  return types;
}

absl::StatusOr<Value> Read(uint32_t type, std::string_view text, Form form = Form::kNatural,
                           int32_t modifier = -1) {
  const absl::StatusOr<ValueReader> reader = ValueReader::Of(Types(), type, modifier, form);
  if (!reader.ok()) return reader.status();
  return reader->Read(text);
}

void ExpectRead(uint32_t type, std::string_view text, const client::Literal& value,
                Form form = Form::kNatural, int32_t modifier = -1) {
  const absl::StatusOr<Value> read = Read(type, text, form, modifier);
  ASSERT_TRUE(read.ok()) << text << ": " << read.status();
  EXPECT_EQ(*read, value.value()) << text;
}

std::string ValueError(uint32_t type, std::string_view text, Form form = Form::kNatural) {
  return std::string(Read(type, text, form).status().message());
}

TEST(Values, BooleansAndNumbersAreExact) {
  ExpectRead(oid::kBool, "t", true);
  ExpectRead(oid::kBool, "f", false);
  ExpectRead(oid::kInt2, "-32768", -32768);
  ExpectRead(oid::kInt4, "7", 7);
  ExpectRead(oid::kInt8, "9223372036854775807", INT64_MAX);
  ExpectRead(oid::kOid, "4294967295", 4294967295u);
  ExpectRead(oid::kFloat8, "0.1", Decimal("0.1"));
  ExpectRead(oid::kFloat8, "1e+100", Decimal("1E100"));
  ExpectRead(oid::kFloat4, "-1.5e-07", Decimal("-0.00000015"));
  ExpectRead(oid::kNumeric, "12345678901234567890123456789012345678.00",
             Decimal("12345678901234567890123456789012345678"));
}

TEST(Values, AVectorIsAListOnlyOnRequest) {
  ExpectRead(kVector, "[1,-0,2.5e-07]", "[1,-0,2.5e-07]");
  ExpectRead(kVector, "[1,-0,2.5e-07]", List({1, 0, Decimal("0.00000025")}), Form::kVector);
  for (const char* const text : {"", "[", "{1}", "[1,]", "[1,x]"})
    EXPECT_FALSE(Read(kVector, text, Form::kVector).ok()) << text;
  EXPECT_THAT(ValueError(kSparse, "{1:1}/2", Form::kVector),
              HasSubstr("type sparsevec is neither"));
}

TEST(Values, ANumberThatFastpathCannotHoldIsRefused) {
  EXPECT_THAT(ValueError(oid::kNumeric, std::string(39, '7')), HasSubstr("38 significant digits"));
  EXPECT_THAT(ValueError(oid::kNumeric, "1" + std::string(126, '0')), HasSubstr("overflow"));
  EXPECT_THAT(ValueError(oid::kFloat8, "1.7976931348623157e+308"), HasSubstr("overflow"));
  for (const char* text : {"NaN", "Infinity", "-Infinity"}) {
    EXPECT_THAT(ValueError(oid::kNumeric, text), HasSubstr(text));
    ExpectRead(oid::kNumeric, text, text, Form::kString);
  }
}

TEST(Values, TextIsKeptAsItIs) {
  ExpectRead(25, "", "");
  ExpectRead(1043, "Grüße \"x\"\n", "Grüße \"x\"\n");
  ExpectRead(1042, "ab   ", "ab   ", Form::kNatural, 9);  // char(5)
  ExpectRead(2950, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11");
  ExpectRead(1186, "P1DT2H", "P1DT2H");
  ExpectRead(1083, "03:04:05.678", "03:04:05.678");
  ExpectRead(869, "10.0.0.1/8", "10.0.0.1/8");
  ExpectRead(1560, "101", "101");
  ExpectRead(3904, "[1,5)", "[1,5)");
  ExpectRead(3614, "'a':1 'b':2", "'a':1 'b':2");
  ExpectRead(kMood, "happy", "happy");
  ExpectRead(kCitext, "Ann@x", "Ann@x");
  EXPECT_EQ(ValueError(25, "\xff"), "the text is not UTF-8");
}

// So that a sort key made of a column sorts by time.
TEST(Values, TimesAreIsoWithTheColumnsPrecision) {
  ExpectRead(oid::kDate, "2024-01-02", "2024-01-02");
  ExpectRead(oid::kTimestamptz, "2024-03-01 03:04:05.5+05:45", "2024-02-29T21:19:05.500000Z");
  ExpectRead(oid::kTimestamptz, "0001-12-31 19:03:58-04:56:02 BC", "0001-01-01T00:00:00.000000Z");
  ExpectRead(oid::kTimestamptz, "2024-01-02 03:04:05+00", "2024-01-02T03:04:05.000000Z");
  ExpectRead(oid::kTimestamptz, "2024-01-02 03:04:05.678+00", "2024-01-02T03:04:05.678000Z");
  ExpectRead(oid::kTimestamptz, "2024-01-02 03:04:05+00", "2024-01-02T03:04:05Z", Form::kNatural,
             0);
  ExpectRead(oid::kTimestamp, "2024-01-02 03:04:05.6", "2024-01-02T03:04:05.600", Form::kNatural,
             3);
  ExpectRead(oid::kTimestamptz, "2024-01-02 03:04:05+00", "2024-01-02 03:04:05+00", Form::kString);
}

TEST(Values, TimesAsEpochs) {
  ExpectRead(oid::kTimestamptz, "2024-02-29 12:00:00.999999+00", 1709208000, Form::kEpoch);
  ExpectRead(oid::kTimestamptz, "2024-02-29 12:00:00.999999+00", 1709208000999, Form::kEpochMs);
  ExpectRead(oid::kTimestamp, "1969-12-31 23:59:59.25", -1, Form::kEpoch);
  ExpectRead(oid::kTimestamp, "1969-12-31 23:59:59.25", -750, Form::kEpochMs);
  ExpectRead(oid::kDate, "1970-01-01", 0, Form::kEpoch);
  ExpectRead(oid::kDate, "2000-03-01", 951868800, Form::kEpoch);
  ExpectRead(oid::kDate, "1900-03-01", -2203891200, Form::kEpoch);
  ExpectRead(oid::kDate, "0001-01-01", -62135596800, Form::kEpoch);
  ExpectRead(oid::kTimestamp, "294276-12-31 23:59:59.999999", 9224318015999, Form::kEpoch);
}

TEST(Values, EndlessTimesAreTheirNames) {
  ExpectRead(oid::kTimestamptz, "infinity", "infinity");
  ExpectRead(oid::kDate, "-infinity", "-infinity");
}

TEST(Values, TimesThatHaveNoFormAreRefused) {
  EXPECT_EQ(ValueError(oid::kDate, "-infinity", Form::kEpoch),
            "\"-infinity\" is not a point in time");
  EXPECT_EQ(ValueError(oid::kDate, "0044-03-15 BC"), "\"0044-03-15 BC\" is before the year 1");
  EXPECT_EQ(ValueError(oid::kDate, "12024-01-01"),
            "\"12024-01-01\" has a year of more than four digits");
  for (const char* text : {"02/01/2024", "2024-01-02 03:04:05+2", "2024-13-01", "2024-01-02 03:04",
                           "2024-01-02 24:00:00", "2024-01-02 03:04:05.", "", "2024-01-02x"}) {
    EXPECT_THAT(ValueError(oid::kTimestamptz, text), HasSubstr("datestyle ISO")) << text;
  }
}

TEST(Values, BytesAreBinary) {
  ExpectRead(oid::kBytea, "\\x", Binary(""));
  ExpectRead(oid::kBytea, "\\x00ff41", Binary(std::string("\0\xff\x41", 3)));
  ExpectRead(oid::kBytea, "\\x00", "\\x00", Form::kString);
  for (const char* text : {"", "abc", "\\x0", "\\x0g", "\\x0G"}) {
    EXPECT_THAT(ValueError(oid::kBytea, text), HasSubstr("bytea_output hex")) << text;
  }
}

TEST(Values, JsonBecomesMapsAndLists) {
  ExpectRead(
      oid::kJsonb, R"({"a": [1, 2.50, "x"], "b": {"c": null}, "d": true})",
      Map({{"a", List({1, Decimal("2.5"), "x"})}, {"b", Map({{"c", nullptr}})}, {"d", true}}));
  ExpectRead(oid::kJson, " [ ] ", List({}));
  ExpectRead(oid::kJson, "{}", Map({}));
  ExpectRead(oid::kJsonb, "12345678901234567890.5", Decimal("12345678901234567890.5"));
  ExpectRead(oid::kJson, R"({"a":1,"a":2})", Map({{"a", 2}}));
  ExpectRead(oid::kJson, R"([{"b":1,"a":[],"b":{"c":1,"c":3}}])",
             List({Map({{"a", List({})}, {"b", Map({{"c", 3}})}})}));
  ExpectRead(oid::kJson, R"("\"\\\/\b\f\n\r\t\u00e9\u20AC\ud83d\ude00")",
             "\"\\/\b\f\n\r\t\u00e9\u20ac\U0001f600");
}

TEST(Values, JsonThatNoItemHoldsIsRefused) {
  EXPECT_THAT(ValueError(oid::kJsonb, "[1" + std::string(200, '0') + "]"), HasSubstr("overflow"));
  const auto nested = [](size_t levels) {
    return std::string(levels, '[') + std::string(levels, ']');
  };
  EXPECT_TRUE(Read(oid::kJsonb, nested(32)).ok());
  EXPECT_THAT(ValueError(oid::kJsonb, nested(33)), HasSubstr("nested too deeply"));
  EXPECT_THAT(ValueError(oid::kJsonb, nested(100'000)), HasSubstr("nested too deeply"));
  EXPECT_EQ(ValueError(oid::kJson, R"("\ud83d")"), "JSON: an unpaired \\u surrogate at byte 2");
  for (const char* text : {"", "{", "[1", "[1 2]", "{\"a\"}", "{\"a\":}", "{a:1}", "\"x", "\"\\q\"",
                           "\"\\u12\"", "nul", "1 2", "[1,]", "}"}) {
    EXPECT_THAT(ValueError(oid::kJson, text), HasSubstr("JSON: ")) << text;
  }
}

TEST(Values, ArraysAreLists) {
  ExpectRead(1007, "{1,NULL,3}", List({1, nullptr, 3}));
  ExpectRead(1007, "{}", List({}));
  ExpectRead(1007, "{{1,2},{3,4}}", List({List({1, 2}), List({3, 4})}));
  ExpectRead(1007, "[0:1]={7,8}", List({7, 8}));
  ExpectRead(1007, "[-1:0][2:3]={{1,2},{3,4}}", List({List({1, 2}), List({3, 4})}));
  ExpectRead(1009, R"({"NULL",NULL,"",a,"b c","d\"e\\f","{g,h}"})",
             List({"NULL", nullptr, "", "a", "b c", "d\"e\\f", "{g,h}"}));
  ExpectRead(1185, R"({"2024-01-02 03:04:05+00"})", List({"2024-01-02T03:04:05Z"}), Form::kNatural,
             0);
  ExpectRead(1001, R"({"\\x01ff"})", List({Binary("\x01\xff")}));
  ExpectRead(3807, R"({"{\"a\": 1}"})", List({Map({{"a", 1}})}));
  ExpectRead(1020, "{(1,1),(0,0);(2,2),(1,1)}", List({"(1,1),(0,0)", "(2,2),(1,1)"}));
  ExpectRead(oid::kInt2Vector, "1 2", "1 2");
  for (const char* text :
       {"", "1", "{", "{1", "{1,}", "{,1}", "{1}2", "{\"1}", "[0:1]", "{1}{", "{{{{{{{1}}}}}}}"}) {
    EXPECT_THAT(ValueError(1007, text), HasSubstr("not an array")) << text;
  }
  EXPECT_THAT(ValueError(1007, "{1,NaN}"), HasSubstr("NaN"));
}

TEST(Values, TypesOfTheCatalogue) {
  ExpectRead(kMoods, "{happy,sad}", List({"happy", "sad"}));
  ExpectRead(kPrice, "1.50", Decimal("1.5"));
  ExpectRead(kPrices, "{1.50}", List({Decimal("1.5")}));
  ExpectRead(kGeometries, "{0101:0202}", List({"0101", "0202"}));
  ExpectRead(kTags, "{a}", List({"a"}));
  ExpectRead(kTagLists, R"({"{a,b}","{c}"})", List({List({"a", "b"}), List({"c"})}));
}

TEST(Values, TypesWithoutAFormSayWhy) {
  EXPECT_THAT(ValueError(oid::kMoney, "$1.00"),
              HasSubstr("type money is printed with the currency"));
  EXPECT_THAT(ValueError(791, "{$1.00}"), HasSubstr("type money"));
  EXPECT_THAT(ValueError(kAddress, "(a,b)"), HasSubstr("type address is composite"));
  EXPECT_THAT(ValueError(12345, "x"),
              HasSubstr("type number 12345 is not in PostgreSQL's catalogue"));
  EXPECT_FALSE(Read(kCircle, "1").ok());  // Stands for itself.
  ExpectRead(oid::kMoney, "$1.00", "$1.00", Form::kString);
  ExpectRead(kAddress, "(a,b)", "(a,b)", Form::kString);
  EXPECT_THAT(ValueError(25, "x", Form::kEpoch), HasSubstr("type text is not a date or timestamp"));
  EXPECT_THAT(ValueError(oid::kDate, "x", Form::kNumber), HasSubstr("type date holds no numbers"));
  ExpectRead(25, "12.50", Decimal("12.5"), Form::kNumber);
}

TEST(Values, SomeColumnsCanBeNoKey) {
  const auto why_not = [](uint32_t type) {
    const char* why = ValueReader::Of(Types(), type, -1, Form::kNatural)->WhyNoKey();
    return std::string(why == nullptr ? "" : why);
  };
  for (const uint32_t type : {oid::kInt8, 25u, 2950u, oid::kTimestamptz, oid::kBytea, kMood}) {
    EXPECT_EQ(why_not(type), "") << type;
  }
  EXPECT_THAT(why_not(kCitext), HasSubstr("A and a are equal"));
  for (const uint32_t type : {oid::kBool, oid::kJsonb, 1007u}) {
    EXPECT_THAT(why_not(type), HasSubstr("a text, a number or bytes")) << type;
  }
}

}  // namespace
}  // namespace fastpath::hybrid
