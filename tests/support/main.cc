// The main function of the C++ test programs. Several suites share one program. The first argument
// --sources=a_test.cc,b_test.cc selects the tests that these files define; GoogleTest's own filter
// then chooses among them.
#include <gmock/gmock.h>

#include <cstdio>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace {

// Filters out the tests of all other files. False: one of `sources` defines no test.
bool KeepTestsOf(const std::set<std::string>& sources) {
  std::string filter = GTEST_FLAG_GET(filter);
  if (filter.find('-') == std::string::npos) filter += '-';
  std::set<std::string> seen;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); ++s) {
    const testing::TestSuite& suite = *all.GetTestSuite(s);
    for (int t = 0; t < suite.total_test_count(); ++t) {
      const testing::TestInfo& test = *suite.GetTestInfo(t);
      const std::string path = test.file();
      const std::string source = path.substr(path.rfind('/') + 1);
      if (sources.contains(source)) {
        seen.insert(source);
      } else {
        absl::StrAppend(&filter, ":", suite.name(), ".", test.name());
      }
    }
  }
  GTEST_FLAG_SET(filter, filter);
  return seen == sources;
}

// GoogleTest prints the filter when it begins. This puts the user's short one back by then.
class ShortFilter : public testing::EmptyTestEventListener {
  void OnTestProgramStart(const testing::UnitTest&) override { GTEST_FLAG_SET(filter, given_); }
  const std::string given_ = GTEST_FLAG_GET(filter);
};

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  absl::string_view sources = argc > 1 ? argv[1] : "";
  if (absl::ConsumePrefix(&sources, "--sources=")) {
    testing::UnitTest::GetInstance()->listeners().Append(new ShortFilter);
    if (!KeepTestsOf(absl::StrSplit(sources, ','))) {
      std::fprintf(stderr, "%s: one of these files defines no test\n", argv[1]);
      return 1;
    }
  }
  return RUN_ALL_TESTS();
}
