// A program for version 0.3 has written its own helpers. It still compiles, links and calls them.
#include <gtest/gtest.h>

#include <optional>
#include <span>
#include <sstream>
#include <string>
#include <vector>

#include "client/pages.h"
#include "client/primitives/table.h"

using namespace fastpath::client;

namespace {

namespace api {
constexpr int kVersion = 1;
}
using Items = std::vector<Item>;
using Double = double;
enum class Dialect { kOwn };
std::string ToJson(const Item&, Dialect = Dialect::kOwn) { return "own"; }
std::string FromJson(std::string_view) { return "own"; }
std::string NewTable(std::string, std::string, fastpath::api::KeyType) { return "own"; }
std::string StringSet(std::span<const std::string>) { return "own"; }
std::ostream& operator<<(std::ostream& out, const Item&) { return out << "own"; }

TEST(OwnNames, AreNotAmbiguous) {
  const Items items(api::kVersion);
  std::ostringstream out;
  out << items[0] << ToJson(items[0]) << FromJson("") << NewTable("t", "k", fastpath::api::S)
      << StringSet(std::vector<std::string>()) << Double(1);
  EXPECT_EQ(out.str(), "ownownownownown1");
}

TEST(OwnNames, ConversionsKeepTheirMeaning) {
  static_assert(!std::is_constructible_v<Literal, double>);
  static_assert(!std::is_constructible_v<Attribute, std::string, double>);
  const std::vector<Literal> two = {1, 2};
  EXPECT_EQ(std::vector<Literal>{two}.size(), 2u);
  EXPECT_FALSE(std::optional<Literal>(std::optional<int>()).has_value());
  const auto [name, literal] = Attribute("a", nullptr);
  EXPECT_EQ(MakeItem({{name, literal}}).size(), 1u);
  EXPECT_EQ(WriteBatch().Put("t", {}).writes().size(), 1u);
}

}  // namespace
