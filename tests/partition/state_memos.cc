// Meta's memos.
#include "partition/meta/memos.h"
#include "partition/protocol/map.h"
#include "tests/partition/state_fixture.h"

namespace fastpath::partition::testing {
namespace {

class StateMemos : public ::testing::Test {
 protected:
  static api::Map MapWithAVoter() {
    api::Map map = InitialMap(1);
    map.set_cluster_id("0123456789abcdef");
    *map.mutable_groups(0)->mutable_voters() = DescriptorOf(1).voters();
    return map;
  }
  api::Code SetMemo(const std::string& name, uint64_t serial, const std::string& value) {
    command::Command command;
    command.mutable_set_memo()->set_name(name);
    command.mutable_set_memo()->set_serial(serial);
    command.mutable_set_memo()->set_value(value);
    log_.Append(command);
    return meta_->Apply(log_).code();
  }
  void Restart() {
    meta_->Flush();
    meta_->Crash();
  }
  const Memos& memos() { return meta_->machine().memos(); }

  Log log_;
  std::unique_ptr<Replica> meta_ = Replica::Bootstrapped(MapWithAVoter());
};

TEST_F(StateMemos, AChangeNeedsThePresentSerialWhichNeverRepeats) {
  ASSERT_EQ(SetMemo("a/1", 0, "first"), api::OK);
  const uint64_t first = memos().Get("a/1").serial();
  EXPECT_EQ(SetMemo("a/1", 0, "rival"), api::CONDITION_FAILED);
  EXPECT_EQ(SetMemo("a/1", first, ""), api::OK);
  EXPECT_EQ(SetMemo("a/1", 0, "second"), api::OK);
  EXPECT_EQ(SetMemo("b", 0, "other"), api::OK);
  Restart();
  EXPECT_EQ(SetMemo("a/1", first, "late"), api::CONDITION_FAILED);
  api::MemosRequest request;
  request.add_prefixes("a/");
  const api::MemosResult read = memos().Read(request);
  ASSERT_EQ(read.memos_size(), 1);
  EXPECT_EQ(read.memos(0).value(), "second");
}

TEST_F(StateMemos, AtTheLimitTheyCanStillBeReplacedAndRemoved) {
  const std::string large(kMemoLimitBytes, 'x');
  EXPECT_EQ(SetMemo("", 0, "v"), api::INVALID);
  EXPECT_EQ(SetMemo("a", 0, large + "x"), api::INVALID);
  for (size_t i = 1; i < kMemosLimitBytes / kMemoLimitBytes; ++i) {
    ASSERT_EQ(SetMemo(std::to_string(i), 0, large), api::OK);
  }
  Restart();
  EXPECT_EQ(SetMemo("a", 0, large), api::TOO_LARGE);
  EXPECT_EQ(SetMemo("1", memos().Get("1").serial(), large), api::OK);
  EXPECT_EQ(SetMemo("1", memos().Get("1").serial(), ""), api::OK);
  EXPECT_EQ(SetMemo("a", 0, large), api::OK);
}

}  // namespace
}  // namespace fastpath::partition::testing
