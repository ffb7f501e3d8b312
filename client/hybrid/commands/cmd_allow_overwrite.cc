#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/setup/check_claims.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kConsentAwaitsDaemon{15};

struct AllowOverwriteCommand {
  std::string config;
  std::string mapping;
};

// A `wait` that follows would fail as long as the mapping is stopped.
void AwaitUseOfConsent(Records& records, const std::string& mapping) {
  const auto until = std::chrono::steady_clock::now() + kConsentAwaitsDaemon;
  while (!records.ReadActive().value_or("").empty() && std::chrono::steady_clock::now() < until &&
         ReadConsent(records, mapping).value_or(std::nullopt)) {
    SleepFor(kSlice);
  }
}

absl::Status AllowOverwrite(const PairConfig& config, const AllowOverwriteCommand& command) {
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  if (!client.ok()) return client.status();
  if (absl::Status own = CheckOwnDatabase(*client, config, command.config); !own.ok()) return own;
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  Records records(*client, config.postgres.slot);
  PairConfig part = config;
  const auto named = std::ranges::find(config.mappings, command.mapping, &Mapping::name);
  std::erase_if(part.mappings, [&](const Mapping& each) { return each.into != named->into; });
  const auto refused = CheckClaims(*postgres, records, part);
  if (!refused.ok()) return refused.status();
  const auto own = std::ranges::find_if(*refused, [&](const RefusedMapping& each) {
    return each.claimant.binding->name() == command.mapping;
  });
  if (own == refused->end()) {
    PrintTextLine(stdout, absl::StrCat("mapping ", command.mapping, " needs no consent"));
    return absl::OkStatus();
  }
  if (own->claimant.claims.empty()) return absl::FailedPreconditionError(own->why.what);
  absl::Status status = records.Open();
  if (status.ok()) status = SaveConsent(records, command.mapping, ConsentFor(own->claimant));
  if (!status.ok()) return status;
  PrintTextLine(stdout, "allowed: " + own->why.what);
  AwaitUseOfConsent(records, command.mapping);
  return status;
}

}  // namespace

void AddAllowOverwrite(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<AllowOverwriteCommand>();
  CLI::App* const added = app.add_subcommand(
      "allow-overwrite", "Let a mapping overwrite, remove and protect values that programs wrote");
  AddConfigOption(*added, command->config);
  added->add_option("mapping", command->mapping, "The mapping's name")->required();
  added->footer(
      "`check --config` counts these values without allowing anything. The consent holds for the\n"
      "mapping's present table, keys and attributes.");
  added->callback([command, &exit] {
    const std::optional<PairConfig> config = ReadConfig(command->config, exit);
    if (!config) return;
    if (!ChooseMappings(*config, {command->mapping})) {
      exit = kUsage;
    } else if (const absl::Status status = AllowOverwrite(*config, *command); !status.ok()) {
      exit = Refused(status);
    }
  });
}

}  // namespace fastpath::hybrid
