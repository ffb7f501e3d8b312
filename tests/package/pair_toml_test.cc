// The mapping file that the package fastpath-pair installs.
#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <sstream>
#include <string>

#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {
namespace {

std::string Installed() {
  std::ostringstream text;
  text << std::ifstream(PAIR_TOML).rdbuf();
  return text.str();
}

TEST(PairToml, IsValidAsItStands) {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(Installed(), "pair.toml");
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_TRUE(config->mappings.empty());
  EXPECT_EQ(config->postgres.password_file, "/etc/fastpath/pair.password");
}

TEST(PairToml, IsValidWithAllThatIsCommentedOut) {
  // "#name = ..." is a setting, "# Words" are words.
  const std::string all = std::regex_replace(Installed(), std::regex("\n#(?=[^ \n])"), "\n");
  const absl::StatusOr<PairConfig> config = ParsePairConfig(all, "pair.toml");
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->mappings.size(), 2);
}

}  // namespace
}  // namespace fastpath::hybrid
