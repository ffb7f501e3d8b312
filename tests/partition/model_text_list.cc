#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "partition/model/text_list.h"

namespace fastpath::model {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(ListOfTexts, IsReadAsPeopleWriteIt) {
  EXPECT_THAT(SplitList({"a:1,b:2"}), ElementsAre("a:1", "b:2"));
  EXPECT_THAT(SplitList({" a:1 , b:2\n", "c d,"}), ElementsAre("a:1", "b:2", "c d"));
  EXPECT_THAT(SplitList({"", " , "}), IsEmpty());
}

}  // namespace
}  // namespace fastpath::model
