// A table file with lasting damage: what still works, and how an install heals it.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "tests/storage/bad_disk.h"

namespace fastpath::storage {
namespace {

enum class Harm { kFlippedBit, kBadSector };

class DamageTest : public BadDiskTest, public ::testing::WithParamInterface<Harm> {
 protected:
  static constexpr int kGroupRows = 200;

  // One compacted file has the groups a to d.
  void SetUp() override {
    ASSERT_TRUE(Open().ok());
    for (const char group : {'a', 'b', 'c', 'd'})
      ASSERT_TRUE(Write(NewRows(group, kGroupRows)).ok());
    ASSERT_TRUE(Write({*model_.begin(), *model_.rbegin()}).ok());
    ASSERT_TRUE(Scrub().ok());
    ASSERT_EQ(Tables().size(), 1u);
    table_ = Tables()[0];
  }
  uint64_t PlaceOf(const std::string& bytes) const {
    std::ifstream file(table_, std::ios::binary);
    const size_t at = std::string(std::istreambuf_iterator<char>(file), {}).rfind(bytes);
    EXPECT_NE(at, std::string::npos);
    return at;
  }
  uint64_t PlaceOfRow(const std::string& key) { return PlaceOf(model_.at(key).substr(90, 20)); }
  // A second call for a flipped bit mends it.
  void Damage(uint64_t at) {
    if (GetParam() == Harm::kBadSector) {
      return disk_->Set([table = table_, sector = at / 512 * 512](const BadDisk::Access& read) {
        const bool hit = read.offset < sector + 512 && sector < read.offset + read.bytes;
        return read.call == Call::kRead && read.file == table && hit ? EIO : 0;
      });
    }
    std::fstream file(table_, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(static_cast<std::streamoff>(at)).get();
    file.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(byte ^ 4));
  }
  absl::Status Heal(char group) { return Install({RangeOf(group)}, NewRows(group, kGroupRows)); }
  bool Reported(const std::string& key) const {
    return std::ranges::any_of(engine_->usage().damaged, [&](const KeyRange& range) {
      return range.begin <= key && key < range.end;
    });
  }
  void ExpectTheFileToLeave() {
    EXPECT_TRUE(engine_->usage().damaged.empty());
    EXPECT_TRUE(IsComplete());
    EXPECT_TRUE(Eventually([&] { return !std::filesystem::exists(table_); }));
    EXPECT_TRUE(Scrub().ok());
    ASSERT_TRUE(Open().ok());
    EXPECT_TRUE(IsComplete());
  }

  std::string table_;
};

INSTANTIATE_TEST_SUITE_P(Harms, DamageTest, ::testing::Values(Harm::kFlippedBit, Harm::kBadSector));

TEST_P(DamageTest, OnlyTheReadsThatNeedTheBlockFail) {
  Damage(PlaceOfRow("b1100"));
  ASSERT_TRUE(Open().ok());
  int failed = 0;
  for (const auto& [key, value] : model_) {
    const auto got = Get(key);
    failed += got.ok() ? 0 : 1;
    EXPECT_TRUE(got.ok() ? *got == value : absl::IsDataLoss(got.status())) << key;
  }
  EXPECT_GT(failed, 0);
  EXPECT_LT(failed, 50);
  EXPECT_EQ(engine_->usage().failed_reads, static_cast<uint64_t>(failed));
  const absl::Status status = Scan(RangeOf('b')).status();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_NE(status.message().find(table_), std::string::npos) << status;
  for (const KeyRange& range : {KeyRange{"a", "b1050"}, KeyRange{"b1150", "z"}}) {
    EXPECT_TRUE(IsComplete(range));
  }
}

// Each generation begins in the damaged block, where RocksDB looks for its level.
TEST_P(DamageTest, WritesGoOnWhileCompactionsFailAndNothingIsGivenUp) {
  const uint64_t at = PlaceOfRow("b1100");
  Damage(at);
  for (int i = 0; i < 40; ++i) {
    const absl::Status status = Write({{"b1100x", std::to_string(i)}, {"c1000", "later"}});
    ASSERT_TRUE(status.ok()) << i << ": " << status;
  }
  ASSERT_TRUE(Eventually([&] { return Reported("b1100"); }));
  EXPECT_FALSE(Reported("b1050") || Reported("b1150"));
  EXPECT_TRUE(absl::IsDataLoss(Scrub()));
  EXPECT_TRUE(Heal('d').ok());
  EXPECT_TRUE(Reported("b1100"));
  GetParam() == Harm::kBadSector ? disk_->Set(nullptr) : Damage(at);
  EXPECT_TRUE(IsComplete()) << "the disk has recovered";
  EXPECT_TRUE(Scrub().ok());
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, AnInstallHealsItsGroup) {
  Damage(PlaceOfRow("b1100"));
  EXPECT_TRUE(absl::IsDataLoss(Scrub()));
  EXPECT_TRUE(Reported("b1100"));
  ASSERT_TRUE(Heal('b').ok());
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, ASmallInstallHealsDamageThatNobodyHasSeenAlsoAfterARestart) {
  Damage(PlaceOfRow("b1100"));
  options_.table_install_bytes = 1u << 20;
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Heal('b').ok());
  ASSERT_TRUE(Open().ok());
  EXPECT_TRUE(Scrub().ok());
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, ABlockOfTwoGroupsNeedsBothInstalls) {
  Damage(PlaceOfRow("c1000"));
  ASSERT_FALSE(Get("b1199").ok() || Get("c1000").ok());
  ASSERT_TRUE(Heal('b').ok());
  EXPECT_TRUE(IsComplete({"a", "c"}));
  EXPECT_TRUE(IsComplete(RangeOf('d')));
  EXPECT_TRUE(absl::IsDataLoss(Scan(RangeOf('c')).status()));
  EXPECT_TRUE(absl::IsDataLoss(Scan({"a", "z"}).status()));
  EXPECT_TRUE(absl::IsDataLoss(Scrub()));
  EXPECT_TRUE(absl::IsDataLoss(Get("c1000").status()));
  EXPECT_TRUE(Reported("c1000") && !Reported("b1199"));
  ASSERT_TRUE(Heal('c').ok());
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, ASkippedBlockDoesNotEnterTheCache) {
  Damage(PlaceOfRow("c1000"));
  options_.block_cache_bytes = 8u << 20;
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Heal('b').ok());
  const auto few = Await<absl::StatusOr<ScanResult>>([&](auto done) {
    engine_->Scan({"b1198", "c"}, {.limit_rows = 10}, done);
  });
  EXPECT_TRUE(few.ok() && few->rows.size() == 2) << few.status();
  EXPECT_TRUE(absl::IsDataLoss(Get("c1000").status()));
}

TEST_P(DamageTest, KeysBetweenTheGroupsAreReportedUntilTheyAreDeleted) {
  Damage(PlaceOfRow("c1000"));
  ASSERT_TRUE(Install({{"b", "b2"}, {"c1", "d"}}, NewRows('c', 10)).ok());
  EXPECT_TRUE(IsComplete({"a", "b2"}));
  EXPECT_TRUE(IsComplete({"c1", "z"}));
  EXPECT_TRUE(absl::IsDataLoss(Scrub()));
  const std::vector<KeyRange> between{{"b2", "c1"}};
  EXPECT_TRUE(engine_->usage().damaged == between);
  ASSERT_TRUE(Write({}, between).ok());
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, AViewFromBeforeTheInstallStillFails) {
  Damage(PlaceOfRow("b1100"));
  View before = engine_->Pin();
  ASSERT_TRUE(Heal('b').ok());
  EXPECT_TRUE(absl::IsDataLoss(Scan(RangeOf('b'), {.view = before}).status()));
  const uint64_t failed = engine_->usage().failed_reads;
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Write({{"a", "x"}, {"e", "x"}}).ok());
  EXPECT_TRUE(Eventually([&] { return engine_->usage().failed_reads > failed; })) << "a compaction";
  EXPECT_TRUE(absl::IsDataLoss(Scan(RangeOf('b'), {.view = before}).status()));
  EXPECT_TRUE(IsComplete());
  before = nullptr;
  ExpectTheFileToLeave();
}

TEST_P(DamageTest, AGenerationHealsLikeACompactedFile) {
  ASSERT_TRUE(Write(NewRows('b', kGroupRows)).ok());
  table_ = Tables().back();
  Damage(PlaceOfRow("b1000"));
  EXPECT_TRUE(absl::IsDataLoss(Scan({"a", "z"}).status()));
  EXPECT_TRUE(IsComplete(RangeOf('a')));
  ASSERT_TRUE(Heal('b').ok());
  ExpectTheFileToLeave();
}

// The end of a file has its filter, its index, its properties and its footer.
TEST_P(DamageTest, DamageAnywhereAfterTheRowsIsHealed) {
  const std::string original = directory_.path() + "/original";
  engine_.reset();
  std::filesystem::copy(path(), original);
  const auto rows = model_;
  const uint64_t end = std::filesystem::file_size(table_);
  for (uint64_t at = end - 1, first = PlaceOfRow("d1199"); at > first && !HasFailure(); at -= 450) {
    SCOPED_TRACE(end - at);
    engine_.reset();
    std::filesystem::remove_all(path());
    std::filesystem::copy(original, path());
    model_ = rows;
    Damage(at);
    const absl::Status opened = Open();
    ASSERT_TRUE(opened.ok()) << opened;
    EXPECT_TRUE(IsComplete() || absl::IsDataLoss(Scan({"a", "z"}).status()));
    for (const char group : {'a', 'b', 'c', 'd'}) {
      EXPECT_TRUE(Heal(group).ok());
      EXPECT_TRUE(IsComplete(RangeOf(group)));
    }
    EXPECT_TRUE(Scrub().ok());
    ExpectTheFileToLeave();
  }
}

}  // namespace
}  // namespace fastpath::storage
