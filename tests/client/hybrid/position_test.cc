#include "client/hybrid/postgres/position.h"

#include <gtest/gtest.h>

namespace fastpath::hybrid {
namespace {

TEST(Position, BytesOrderAsPositionsDo) {
  const Position positions[] = {
      {},        {1, 0, 0},  {1, 0x1'0000'0000, 0}, {1, ~0ull, 0}, {1, ~0ull, 255}, {1, ~0ull, 256},
      {2, 1, 1}, {256, 0, 0}};
  for (const Position& a : positions) {
    EXPECT_EQ(*Position::Decode(a.Encode()), a);
    for (const Position& b : positions) {
      EXPECT_EQ(a < b, a.Encode() < b.Encode());
    }
  }
  EXPECT_FALSE(Position::Decode("short").ok());
}

// Stored fences have this format: it must never change.
TEST(Position, BytesNeverChange) {
  EXPECT_EQ((Position{1, 0x16B374D848, 3}.Encode()),
            std::string("\0\0\0\1\0\0\0\x16\xB3\x74\xD8\x48\0\0\0\0\0\0\0\3", 20));
}

TEST(Position, LocationsAreWrittenAsPostgreSqlWritesThem) {
  EXPECT_EQ(LsnText(0x16B374D848), "16/B374D848");
  EXPECT_EQ(*ParseLsn("16/B374D848"), 0x16B374D848u);
  EXPECT_EQ(*ParseLsn("0/0"), 0u);
  for (const char* wrong : {"", "16", "/", "1/", "/1", "1/2/3", "1/123456789", "g/0", " 1/0"}) {
    EXPECT_FALSE(ParseLsn(wrong).ok()) << wrong;
  }
}

}  // namespace
}  // namespace fastpath::hybrid
