#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/sql_commands.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/verify/drafts.h"
#include "client/hybrid/verify/verify.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kWatchRowsPerSecond = 1000;
constexpr std::chrono::seconds kBetweenRounds{10};  // For --watch.

struct VerifyCommand {
  std::string config;
  std::vector<std::string> mappings;
  std::vector<std::string> sql;
  std::string sample = "100%";
  uint64_t rows_per_second = 0;
  bool repair = false;
  bool remove_unknown = false;
  bool strict = false;
  bool watch = false;
  bool json = false;
};

// Parses "1%" or "0.5". Returns an error text, or an empty one on success.
std::string ReadPercent(const std::string& text, double& part) {
  const char* const end = text.data() + text.size() - (text.ends_with('%') ? 1 : 0);
  double percent = 0;
  const auto [stopped, error] = std::from_chars(text.data(), end, percent);
  part = percent / 100;
  const bool good = error == std::errc() && stopped == end && percent > 0 && percent <= 100;
  return good ? "" : "write a part of the rows above 0 and up to 100%, such as 1%";
}

// Counts the notes of the named mappings. Without names it counts all.
absl::StatusOr<uint64_t> CountSetAside(Records& records, const std::vector<std::string>& mappings) {
  const auto counts = CountNotes(records.client(), records.pair());
  if (!counts.ok()) return counts.status();
  uint64_t total = 0;
  for (const auto& [mapping, count] : *counts) {
    if (mappings.empty() || std::ranges::count(mappings, mapping) > 0) total += count;
  }
  return total;
}

// Returns whether the drafts could be compared.
bool VerifyDrafts(const VerifyOptions& options, Records& records, const Mapping& mapping,
                  const VerifyReport& report, VerifyTotals& totals) {
  if (mapping.write_behind.empty()) return true;
  const absl::Status status = CompareDrafts(options, records, mapping, [&](const Finding& finding) {
    report.TellDrafts(mapping, finding, totals);
  });
  if (!status.ok())
    PrintTextLine(stderr, absl::StrCat("note: the drafts of ", mapping.name,
                                       " are not verified: ", status.message()));
  return status.ok();
}

// Returns whether no draft is held.
bool VerifyNoneHeld(const VerifyOptions& options, const std::vector<Mapping>& mappings) {
  if (!HasDrafts(mappings)) return true;
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options.postgres);
  const absl::StatusOr<EndedCounts> ended =
      postgres.ok() ? CountEnded(*postgres, mappings) : postgres.status();
  if (ended.ok() && ended->held == 0) return true;
  PrintTextLine(stderr, "note: " + (ended.ok() ? HeldWarning(ended->held) : Words(ended.status())));
  return false;
}

// Verifies all mappings once. Returns whether they pass.
bool VerifyAll(Verifier& verifier, Records& records, const std::vector<Mapping>& mappings,
               const VerifyCommand& command, const VerifyOptions& options) {
  const std::stop_token& stop = options.postgres.stop_token;
  bool drafts_compared = true;
  VerifyReport report(command.json);
  VerifyTotals totals;
  for (const Mapping& mapping : mappings) {
    const absl::Status status = verifier.Run(mapping, report, totals);
    if (status.ok()) drafts_compared &= VerifyDrafts(options, records, mapping, report, totals);
    if (stop.stop_requested()) return command.watch && totals.failed == 0;
    if (status.ok()) continue;
    PrintError(std::string(status.message()));
    ++totals.failed;
  }
  if (totals.failed > 0 && totals.failed == mappings.size()) return false;
  if (mappings.empty() && !command.strict) return true;
  const absl::StatusOr<uint64_t> notes = CountSetAside(records, command.mappings);
  if (!notes.ok()) PrintError(std::string(notes.status().message()));
  totals.set_aside = notes.value_or(0);
  report.End(totals);
  if (!VerifyNoneHeld(options, mappings) && command.strict) return false;
  if (command.strict && (!notes.ok() || totals.set_aside > 0 || totals.unfit > 0)) return false;
  if (command.strict && (!drafts_compared || totals.drafts > 0)) return false;
  return totals.failed == 0 && totals.differences == totals.repaired;
}

VerifyOptions OptionsOf(const PairConfig& config, const VerifyCommand& command) {
  VerifyOptions options;
  options.postgres.url = config.postgres.url;
  options.postgres.password_file = config.postgres.password_file;
  static_cast<void>(ReadPercent(command.sample, options.sample.part));  // It was checked.
  options.sample.seed = static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                              std::chrono::seconds(1));
  options.repair = command.repair;
  options.remove_unknown = command.remove_unknown;
  options.rows_per_second = command.rows_per_second;
  if (command.watch && options.rows_per_second == 0) options.rows_per_second = kWatchRowsPerSecond;
  return options;
}

bool VerifyMappings(const PairConfig& config, const std::vector<Mapping>& named, Records& records,
                    const VerifyCommand& command, const VerifyOptions& options) {
  Verifier verifier(options, records.client(), records);
  const PairConfig projected =
      ProjectedPart(config, ReadModes(records.client(), config).value_or(Modes()));
  if (projected.mappings.empty()) std::fputs("PostgreSQL leads no mapping\n", stderr);
  const bool equal = VerifyAll(
      verifier, records, command.mappings.empty() ? projected.mappings : named, command, options);
  verifier.Disconnect();
  return equal;
}

Exit RunVerify(const VerifyCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  const std::optional<std::vector<Mapping>> mappings = ChooseMappings(*config, command.mappings);
  if (!mappings) return kUsage;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) {
    PrintError(absl::StrCat(command.config, ": [fastpath]: ", client.status().message()));
    return kUsage;
  }
  const bool all = command.mappings.empty() && command.sql.empty();
  const bool with_mappings = all ? !config->OnlySql() : !command.mappings.empty();
  if (with_mappings) {
    const absl::Status fits = command.repair ? CheckMayApply(*client, *config, command.config)
                                             : CheckChosen(*client, *config);
    if (command.repair ? !fits.ok() : absl::IsFailedPrecondition(fits)) return Refused(fits);
  }
  const std::stop_token stop = StopOnSignals();
  Records records(*client, config->postgres.slot);
  VerifyOptions options = OptionsOf(*config, command);
  options.postgres.stop_token = stop;
  std::optional<ProgressLines> progress;
  if (!command.watch) progress.emplace();
  bool equal = true;
  do {
    if (with_mappings) equal &= VerifyMappings(*config, *mappings, records, command, options);
    for (const std::string& table : all ? config->sql.tables : command.sql) {
      equal &= VerifyTableInSql(config->sql, *client, table, options, command.json) ||
               (command.watch && stop.stop_requested());
    }
    if (!command.watch && stop.stop_requested()) PrintError("the verification was interrupted");
    if (!command.watch) return equal && !stop.stop_requested() ? kOk : kRefused;
    ++options.sample.seed;
  } while (SleepFor(kBetweenRounds, stop));
  return equal ? kOk : kRefused;
}

}  // namespace

void AddVerify(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<VerifyCommand>();
  CLI::App* const added = app.add_subcommand(
      "verify", "Compare PostgreSQL's rows with Fastpath's items, while both change");
  AddConfigOption(*added, command->config);
  added->add_option("mappings", command->mappings,
                    "Names of mappings; default: all that PostgreSQL leads, and all tables in SQL");
  added
      ->add_option("--sql", command->sql,
                   "Compare this table with its copy in PostgreSQL; --repair copies it again")
      ->type_name("TABLE")
      ->check(NamesATable())
      ->allow_extra_args(false);
  added
      ->add_option("--sample", command->sample,
                   "Check this percentage of the keys, chosen anew each time")
      ->type_name("PERCENT")
      ->check([](const std::string& text) {
        double part = 0;
        return ReadPercent(text, part);
      })
      ->capture_default_str();
  added->add_flag("--repair", command->repair,
                  "Overwrite differing items with PostgreSQL's values, and remove the mapped "
                  "attributes from the mapping's items that have no row");
  added
      ->add_flag("--remove-unknown", command->remove_unknown,
                 "Also remove them from extra items that the mapping never wrote")
      ->needs("--repair");
  added->add_flag("--strict", command->strict,
                  "Also fail while any row is set aside, a draft is held, or a written draft "
                  "differs from its column");
  added->add_flag("--watch", command->watch, "Repeat until interrupted");
  added
      ->add_option("--rows-per-second", command->rows_per_second,
                   "Rate limit for comparing; 0: no limit, but 1000 with --watch")
      ->capture_default_str();
  added->add_flag("--json", command->json, "Print one JSON object per line");
  added->footer(
      "Exit codes: 0 equal, or all repaired; 1 differences, rows set aside or held or differing "
      "drafts "
      "with --strict, or "
      "refused; 2 usage");
  added->callback([command, &exit] { exit = RunVerify(*command); });
}

}  // namespace fastpath::hybrid
