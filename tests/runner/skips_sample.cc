// Skipped tests for skips_test.py.
#include <gtest/gtest.h>

namespace {

TEST(Sample, Told) { GTEST_SKIP() << "no\ndisk"; }
TEST(Sample, Untold) { GTEST_SKIP(); }
TEST(Sample, DISABLED_Off) {}

}  // namespace
