#include "client/hybrid/commands/commands.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/print.h"

namespace fastpath::hybrid {

void AddConfigOption(CLI::App& command, std::string& file) {
  command.add_option("--config", file, "The mapping file")
      ->envname("FASTPATH_PAIR_CONFIG")
      ->type_name("FILE")
      ->required();
}

std::optional<PairConfig> ReadConfig(const std::string& file, Exit& exit, std::string* text) {
  exit = kUsage;
  std::ifstream in(file, std::ios::binary);
  std::ostringstream read;
  if (!in || !(read << in.rdbuf())) {
    PrintError(absl::StrCat("cannot read the mapping file ", file));
    return std::nullopt;
  }
  absl::StatusOr<PairConfig> config = ParsePairConfig(read.str(), file);
  if (!config.ok()) {
    PrintError(std::string(config.status().message()));
    return std::nullopt;
  }
  config->fastpath.upkeep = true;
  config->fastpath.no_fresh = true;  // The daemon would await itself, and commands run without it.
  if (text != nullptr) *text = read.str();
  exit = kOk;
  return *std::move(config);
}

std::optional<std::vector<Mapping>> ChooseMappings(const PairConfig& config,
                                                   const std::vector<std::string>& names) {
  if (names.empty()) return config.mappings;
  std::vector<Mapping> chosen;
  for (const std::string& name : names) {
    std::string known;
    for (const Mapping& mapping : config.mappings) {
      if (mapping.name == name) chosen.push_back(mapping);
      absl::StrAppend(&known, known.empty() ? "" : ", ", mapping.name);
    }
    if (!chosen.empty() && chosen.back().name == name) continue;
    const bool in_sql = std::ranges::count(config.sql.tables, name) > 0;
    PrintError(absl::StrCat("there is no mapping \"", name, "\" in the file: ",
                            in_sql ? "name a table in SQL by --sql" : "it has " + known));
    return std::nullopt;
  }
  return chosen;
}

void PrintError(std::string_view text) {
  PrintTextLine(stderr, std::string("error: ").append(text));
}

Exit Refused(const absl::Status& status) {
  PrintError(std::string(status.message()));
  return kRefused;
}

}  // namespace fastpath::hybrid
