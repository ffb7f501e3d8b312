// The check of bench/contention, on made-up stores.
#include "bench/contended/ledger.h"

#include <gtest/gtest.h>

#include "bench/generator/keys.h"

namespace fastpath::bench {
namespace {

// Two items that changed by these amounts, and orders of the first with these numbers.
Holdings Holding(int64_t first, int64_t second, const std::vector<uint64_t>& orders = {}) {
  Holdings holdings;
  holdings.amounts = {{KeyName(0), kFirstAmount + first}, {KeyName(7), kFirstAmount + second}};
  for (const uint64_t number : orders) holdings.orders[KeyName(number)] = KeyName(0);
  return holdings;
}

class LedgerTest : public testing::Test {
 protected:
  void Enter(Deal deal, Ending ending) { ledger_.End(ledger_.Begin(deal, 0, 1), ending); }
  std::string Mismatch(const Holdings& holdings) {
    return std::string(ledger_.Check(holdings).message());
  }

  Ledger ledger_{{0, 7}};
};

TEST_F(LedgerTest, OrdersAreThoseOfAcknowledgedSales) {
  Enter(Deal::kSale, Ending::kOk);
  Enter(Deal::kSale, Ending::kConflict);
  EXPECT_FALSE(ledger_.HasUnknown());
  EXPECT_EQ(Mismatch(Holding(-1, 0, {0})), "");
  EXPECT_EQ(Mismatch(Holding(0, 0)), "the acknowledged order key-0000000000 is missing");
  EXPECT_EQ(Mismatch(Holding(-2, 0, {0, 1})), "the refused order key-0000000001 exists");
  EXPECT_EQ(Mismatch(Holding(-1, 0, {0, 2})), "1 orders were never sent");
  EXPECT_EQ(Mismatch(Holding(0, -1, {0})), "the amount of key-0000000000 changed by 0, not by -1");
}

TEST_F(LedgerTest, AnUnknownSaleHappensWhollyOrNotAtAll) {
  Enter(Deal::kSale, Ending::kUnknown);
  EXPECT_TRUE(ledger_.HasUnknown());
  EXPECT_EQ(Mismatch(Holding(0, 0)), "");
  EXPECT_EQ(Mismatch(Holding(-1, 0, {0})), "");
  EXPECT_NE(Mismatch(Holding(-1, 0)), "");
  EXPECT_NE(Mismatch(Holding(0, 0, {0})), "");
}

TEST_F(LedgerTest, ACheckedSaleLeavesTheShopAlone) {
  Enter(Deal::kCheckedSale, Ending::kOk);
  EXPECT_EQ(Mismatch(Holding(-1, 0, {0})), "");
  EXPECT_NE(Mismatch(Holding(-1, -1, {0})), "");
  EXPECT_NE(Mismatch(Holding(0, 0)), "");
}

TEST_F(LedgerTest, ACartTakesAllItsProducts) {
  Ledger ledger({0, 7, 9});
  ledger.Begin(Deal::kCart, 0, 1, 2);
  Holdings holdings = Holding(-1, -1, {0});
  holdings.amounts[KeyName(9)] = kFirstAmount;
  EXPECT_FALSE(ledger.Check(holdings).ok());
  --holdings.amounts[KeyName(9)];
  EXPECT_TRUE(ledger.Check(holdings).ok());
}

TEST_F(LedgerTest, AnUnknownTransferKeepsTheSum) {
  Enter(Deal::kTransfer, Ending::kOk);
  Enter(Deal::kTransfer, Ending::kRefused);
  Enter(Deal::kTransfer, Ending::kUnknown);
  EXPECT_EQ(Mismatch(Holding(-1, 1)), "");
  EXPECT_EQ(Mismatch(Holding(-2, 2)), "");
  EXPECT_EQ(Mismatch(Holding(-2, 1)), "the sum of all amounts changed by -1, not by 0");
  EXPECT_NE(Mismatch(Holding(0, 0)), "");
  EXPECT_NE(Mismatch(Holding(-3, 3)), "");
}

TEST_F(LedgerTest, RestocksCountAndPutsLeaveTheStockAlone) {
  Enter(Deal::kPut, Ending::kOk);
  Enter(Deal::kRestock, Ending::kOk);
  Enter(Deal::kRestock, Ending::kUnknown);
  EXPECT_EQ(Mismatch(Holding(1, 0, {0})), "");
  EXPECT_EQ(Mismatch(Holding(2, 0, {0})), "");
  EXPECT_EQ(Mismatch(Holding(0, 0, {0})),
            "the amount of key-0000000000 changed by 0, not by 1 to 2");
}

}  // namespace
}  // namespace fastpath::bench
