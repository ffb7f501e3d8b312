// Projected values that an index key cannot take.
#include "tests/partition/changes/fixture.h"
#include "tests/partition/index_fixture.h"

namespace fastpath::partition::testing {
namespace {

using StateProjectUnfit = StateTest;

api::Table TableWithEveryKindOfIndex() {
  api::Table table = WatchedTable();
  *table.add_indexes() = IndexOn(20, "text");
  *table.add_indexes() = IndexOn(21, "n", "text");
  for (const uint32_t space : {22, 23, 24}) {
    api::Index& index = *table.add_indexes() = IndexOn(space, "text");
    index.set_name("partitioned" + std::to_string(space));
    index.set_partitioned(true);
    index.set_async(space == 23);
    if (space == 24) *index.add_more_partition_keys() = KeyNamed("draft");
  }
  return table;
}

TEST_F(StateProjectUnfit, TheRowArrivesAndItsItemStaysWritable) {
  log_.version = kUnfitKeysVersion;
  log_.SetTable(TableWithEveryKindOfIndex());
  ASSERT_EQ(replica_->Apply(log_).code(), api::OK);
  const auto rows = [&](uint32_t space) {
    return replica_->Rows(replica_->machine().DataRange(space)).size();
  };
  uint64_t position = 0;
  for (const model::Value& unfit : {S(""), S(std::string(3000, 'x')), N(7)}) {
    ASSERT_EQ(Run(Row{++position, I({{"n", N(1)}, {"text", S("fit")}})}.Write()).code(), api::OK);
    EXPECT_EQ(rows(20) + rows(21), 2u);
    EXPECT_EQ(Run(PutOf(I({{"pk", S("a")}, {"text", unfit}}))).code(), api::INVALID);
    ASSERT_EQ(Run(Row{++position, I({{"n", N(2)}, {"text", unfit}})}.Write()).code(), api::OK);
    EXPECT_EQ(rows(20) + rows(21), 0u);
    EXPECT_EQ(Run(SeedOf(log_.stamp, I({{"draft", S("")}}))).code(), api::OK);
    EXPECT_EQ(Run(UpdateOf(S("a"), Set("draft", S("saved")))).code(), api::OK);
    EXPECT_EQ(Run(PutOf(I({{"pk", S("a")}, {"text", unfit}, {"draft", S("put")}}))).code(),
              api::OK);
    EXPECT_EQ(Run(UpdateOf(S("a"), Set("draft", S("")))).code(), api::INVALID);
  }
}

}  // namespace
}  // namespace fastpath::partition::testing
