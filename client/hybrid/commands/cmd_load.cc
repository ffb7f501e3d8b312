#include <unistd.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/setup/load.h"

namespace fastpath::hybrid {
namespace {

struct LoadCommand {
  std::string config;
  std::vector<std::string> mappings;
};

// A terminal shows one line that changes.
void Tell(const std::string& name, const Loaded& loaded) {
  const bool terminal = isatty(STDERR_FILENO) == 1;
  const std::string of =
      loaded.expected > loaded.rows ? absl::StrCat(" of about ", loaded.expected) : "";
  std::fputs(absl::StrCat(terminal ? "\r\033[K" : "", name, ": ", loaded.rows, of, " rows",
                          terminal ? "" : "\n")
                 .c_str(),
             stderr);
}

Exit RunLoad(const LoadCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  const std::optional<std::vector<Mapping>> mappings = ChooseMappings(*config, command.mappings);
  if (!mappings) return kUsage;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) return Refused(client.status());
  if (const absl::Status chosen = CheckChosen(*client, *config); !chosen.ok())
    return Refused(chosen);
  Loader loader(*config, *std::move(client));
  for (const Mapping& mapping : *mappings) {
    const absl::StatusOr<Loaded> loaded =
        loader.Load(mapping, [&mapping](const Loaded& so_far) { Tell(mapping.name, so_far); });
    if (isatty(STDERR_FILENO) == 1) std::fputs("\r\033[K", stderr);
    if (!loaded.ok()) return Refused(loaded.status());
    std::string line = absl::StrCat(mapping.name, ": ", loaded->rows, " rows");
    if (loaded->set_aside > 0) {
      absl::StrAppend(&line, ", of which Fastpath did not take ", loaded->set_aside);
      exit = kRefused;
    }
    std::puts(line.c_str());
  }
  return exit;
}

}  // namespace

void AddLoad(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<LoadCommand>();
  CLI::App* const added =
      app.add_subcommand("load", "Copy all rows once, from a server that cannot be followed yet");
  AddConfigOption(*added, command->config);
  added->add_option("mapping", command->mappings, "Mappings to load (default: all)");
  added->callback([command, &exit] { exit = RunLoad(*command); });
}

}  // namespace fastpath::hybrid
