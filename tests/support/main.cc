// The main function of the C++ test programs. Several suites share one program. The first argument
// --sources=a_test.cc,b_test.cc selects the tests that these files define; GoogleTest's own filter
// then chooses among them.
#include <gmock/gmock.h>

#include <cstdio>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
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

// Prints each skip as one line, for skips.py.
class SkipPrinter : public testing::EmptyTestEventListener {
  void OnTestPartResult(const testing::TestPartResult& part) override {
    if (!part.skipped()) return;
    const std::string reason = absl::StrReplaceAll(part.message(), {{"\n", " "}});
    std::printf("\nskipped %s: %s\n", test_.c_str(), reason.c_str());
    std::fflush(stdout);
  }
  void OnTestSuiteStart(const testing::TestSuite& suite) override { test_ = suite.name(); }
  void OnTestStart(const testing::TestInfo& test) override {
    test_ = absl::StrCat(test.test_suite_name(), ".", test.name());
  }
  std::string test_ = "all";
};

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  testing::UnitTest::GetInstance()->listeners().Append(new SkipPrinter);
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
