// When compactions rest for the sake of requests.
#include "storage/compaction_pace.h"

#include <gtest/gtest.h>

#include "rocksdb/db.h"
#include "storage/pacer.h"
#include "storage/rocks_files.h"
#include "storage/rocks_install.h"
#include "storage/rocks_open.h"
#include "tests/support/temp_directory.h"

namespace fastpath::storage {
namespace {

class CompactionPaceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    rocksdb::Options options;
    options.env = env_.get();
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    pace_ = CompactionPace::AddTo(options);
    ASSERT_TRUE(OpenRocksDb(options, directory_.path(), db_).ok());
  }
  void AddFiles(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(db_->Put({}, "key", "value").ok());
      ASSERT_TRUE(db_->Flush({}).ok());
    }
    pace_->OnExternalFileIngested(db_.get(), {});
  }
  int RestAfterARequest() {
    pace_->NoteRequest();
    return pace_->RestPieces(now_);
  }

  const CompactionPace::Clock::time_point now_{std::chrono::hours(1)};
  testing::TempDirectory directory_;
  const std::unique_ptr<rocksdb::Env> env_ = RocksEnv(rocksdb::FileSystem::Default());
  std::shared_ptr<CompactionPace> pace_;
  std::unique_ptr<rocksdb::DB> db_;
};

TEST_F(CompactionPaceTest, AnIdleEngineCompactsWithoutRest) {
  EXPECT_EQ(pace_->RestPieces(now_), 0);
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  EXPECT_EQ(pace_->RestPieces(now_ + std::chrono::milliseconds(10)), Pacer::kRestPieces);
  EXPECT_EQ(pace_->RestPieces(now_ + std::chrono::seconds(1)), 0);
}

// Writes wait at 24 generations.
TEST_F(CompactionPaceTest, TheRestShrinksAsGenerationsPileUp) {
  AddFiles(8);
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  AddFiles(6);
  EXPECT_EQ(RestAfterARequest(), 1);
  AddFiles(3);
  EXPECT_EQ(RestAfterARequest(), 0);
}

TEST_F(CompactionPaceTest, TheManyFilesOfAnInstallAreNoReasonToHurry) {
  std::vector<KeyRange> ranges;
  std::vector<KeyValue> rows;
  for (char table = 'a'; table <= 'z'; ++table) {
    ranges.push_back({{table, '0'}, {table, '9'}});
    rows.push_back({{table, '1'}, "new"});
    ASSERT_TRUE(db_->Put({}, ranges.back().begin, "old").ok());
  }
  AddFiles(1);
  InstallFiles install(InstallDirectory(directory_.path()), ranges, db_->GetOptions());
  ASSERT_TRUE(install.Add(rows).ok());
  ASSERT_TRUE(install.Ingest(db_.get()).ok());
  std::string files;
  db_->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &files);
  ASSERT_EQ(files, "27");
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  rocksdb::CompactionJobInfo merge{};
  merge.compaction_reason = rocksdb::CompactionReason::kLevelL0FilesNum;
  pace_->OnCompactionBegin(db_.get(), merge);
  EXPECT_GT(RestAfterARequest(), Pacer::kRestPieces);
  AddFiles(16);
  EXPECT_EQ(RestAfterARequest(), 0);
}

TEST_F(CompactionPaceTest, NoCompactionRestsWhileSpaceIsShort) {
  pace_->NoteShortSpace(now_ - std::chrono::minutes(1));
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  pace_->NoteShortSpace(now_ - std::chrono::seconds(1));
  EXPECT_EQ(RestAfterARequest(), 0);
}

TEST_F(CompactionPaceTest, FreeingDeletedRowsRestsLongerUnlessAMergeRunsOrSpaceIsShort) {
  AddFiles(2);
  ASSERT_TRUE(db_->CompactRange({}, nullptr, nullptr).ok());
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  AddFiles(8);
  rocksdb::CompactionJobInfo reclaim{}, merge{};
  merge.job_id = 1;
  reclaim.compaction_reason = rocksdb::CompactionReason::kManualCompaction;
  merge.compaction_reason = rocksdb::CompactionReason::kLevelL0FilesNum;
  pace_->OnCompactionBegin(db_.get(), merge);
  pace_->OnCompactionBegin(db_.get(), reclaim);
  EXPECT_EQ(RestAfterARequest(), Pacer::kRestPieces);
  pace_->OnCompactionCompleted(db_.get(), merge);
  EXPECT_GT(RestAfterARequest(), Pacer::kRestPieces);
  pace_->NoteShortSpace(now_);
  EXPECT_EQ(RestAfterARequest(), 0);
}

}  // namespace
}  // namespace fastpath::storage
