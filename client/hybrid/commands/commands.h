// The subcommands of `fastpath-pair`. cmd_NAME.cc has the one of this name: it adds itself to the
// program, and sets `exit` if the user chose it and it has run.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {

enum Exit : int {
  kOk = 0,
  kRefused = 1,  // PostgreSQL, Fastpath or the machine refused. The message says what to change.
  kUsage = 2,    // The command line or the mapping file is wrong.
};

void AddCheck(CLI::App& app, Exit& exit);
void AddInit(CLI::App& app, Exit& exit);
void AddSchema(CLI::App& app, Exit& exit);
void AddRowIds(CLI::App& app, Exit& exit);
void AddLoad(CLI::App& app, Exit& exit);
void AddRun(CLI::App& app, Exit& exit);
void AddBackfill(CLI::App& app, Exit& exit);
void AddVerify(CLI::App& app, Exit& exit);
void AddStatus(CLI::App& app, Exit& exit);
void AddWait(CLI::App& app, Exit& exit);
void AddOwed(CLI::App& app, Exit& exit);
void AddSetAside(CLI::App& app, Exit& exit);
void AddMode(CLI::App& app, Exit& exit);
void AddShape(CLI::App& app, Exit& exit);
void AddReadOnly(CLI::App& app, Exit& exit);
void AddAllowOverwrite(CLI::App& app, Exit& exit);
void AddUse(CLI::App& app, Exit& exit);
void AddErase(CLI::App& app, Exit& exit);
void AddDrop(CLI::App& app, Exit& exit);

// Adds --config FILE.
void AddConfigOption(CLI::App& command, std::string& file);
// Reads the mapping file. If it is wrong, prints the error, sets `exit`, and returns nothing.
std::optional<PairConfig> ReadConfig(const std::string& file, Exit& exit,
                                     std::string* text = nullptr);
// Returns the mappings of these names, or all if there are no names. If the file lacks one, prints
// the error and returns nothing.
std::optional<std::vector<Mapping>> ChooseMappings(const PairConfig& config,
                                                   const std::vector<std::string>& names);
void PrintError(std::string_view text);  // "error: ..." to stderr.
// Prints the error, and returns kRefused.
Exit Refused(const absl::Status& status);

}  // namespace fastpath::hybrid
