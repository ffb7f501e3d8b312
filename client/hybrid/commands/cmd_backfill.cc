#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/sql_commands.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/verify.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kProgressEvery{500};
// By then the daemon has judged a stopped mapping again.
constexpr std::chrono::seconds kAdoptionAwaitsDaemon{20};

struct BackfillCommand {
  std::string config;
  std::string mapping;
  std::string sql;
  bool no_wait = false;
  bool adopt = false;
  std::vector<std::string> remove;
};

class BackfillProgress {
 public:
  void Show(const MappingRecord& record) {
    const double seconds =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - begun_).count();
    const double rate = static_cast<double>(record.rows - first_) / (seconds + 0.001);
    // The estimate is 0 for a table that was never analysed, and may be too low for any table.
    const bool known = record.expected > record.rows;
    std::string line = absl::StrCat(
        record.rows, known ? absl::StrCat(" of about ", record.expected) : "", " rows");
    if (known && rate >= 1) {
      const auto left = static_cast<double>(record.expected - record.rows);
      absl::StrAppend(&line, ", about ", static_cast<uint64_t>(left / rate), " s left");
    }
    // On a terminal one line that changes.
    std::fprintf(stderr, "%s%s%s", terminal_ ? "\r\033[K" : "", line.c_str(),
                 terminal_ ? "" : "\n");
  }
  void Begin(const MappingRecord& record) { first_ = record.rows; }
  ~BackfillProgress() {
    if (terminal_) std::fputs("\r\033[K", stderr);
  }

 private:
  const bool terminal_ = isatty(STDERR_FILENO) == 1;
  const std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  uint64_t first_ = 0;
};

absl::Status WatchBackfill(Records& records, const std::string& name, const std::string& run) {
  BackfillProgress progress;
  uint64_t shown = 0;
  while (true) {
    const absl::StatusOr<std::optional<MappingRecord>> record = records.ReadMapping(name);
    if (!record.ok()) return record.status();
    if (!*record || (*record)->run != run) {
      return absl::FailedPreconditionError("another copy of the mapping has begun instead");
    }
    if ((*record)->state == MappingRecord::State::kLive) return absl::OkStatus();
    if ((*record)->rows != shown) progress.Show(**record);
    shown = (*record)->rows;
    SleepFor(kProgressEvery);
  }
}

// In a table that was made again, the daemon replaces the requested copy by its own. Any copy's
// sweep adopts, and then removes the note.
absl::Status WatchAdoption(Records& records, const std::string& name) {
  BackfillProgress progress;
  uint64_t shown = 0;
  for (auto ran = std::chrono::steady_clock::now();; SleepFor(kProgressEvery)) {
    const absl::StatusOr<Adoption> note = ReadAdoption(records, name);
    if (!note.ok()) return note.status();
    const absl::StatusOr<std::optional<MappingRecord>> saved = records.ReadMapping(name);
    if (!saved.ok()) return saved.status();
    if (!*saved) return absl::FailedPreconditionError("the pair has forgotten the mapping");
    const MappingRecord& record = **saved;
    if (record.state == MappingRecord::State::kLive && !note->asked) return absl::OkStatus();
    const auto now = std::chrono::steady_clock::now();
    if (record.state != MappingRecord::State::kStopped) ran = now;
    if (now - ran > kAdoptionAwaitsDaemon)
      return absl::FailedPreconditionError("the mapping is stopped: " + record.reason);
    if (std::exchange(shown, record.rows) != record.rows) progress.Show(record);
  }
}

// Returns whether the mapping has no record yet. Then its first copy adopts the items.
absl::StatusOr<bool> AdoptAtFirstCopy(client::Client& client, const PairConfig& config,
                                      const std::string& name) {
  // A first copy into an empty table has no sweep, so the note would stay for a later one.
  const absl::StatusOr<bool> filled =
      HasItems(client, std::ranges::find(config.mappings, name, &Mapping::name)->into);
  if (!filled.value_or(false)) return filled;
  Records records(client, config.postgres.slot);
  absl::Status status = records.Open();
  if (!status.ok()) return status;
  const absl::StatusOr<std::optional<MappingRecord>> record = records.ReadMapping(name);
  if (!record.ok()) return record.status();
  if (*record) return false;
  if (status = NoteAdoption(records, name, {.asked = true}); !status.ok()) return status;
  std::fputs("the mapping adopts the items when `fastpath-pair run` first copies it\n", stderr);
  return true;
}

// The daemon that follows the pair copies; this asks it to, and shows how far it is.
absl::Status Request(client::Client& client, const PairConfig& config,
                     const BackfillCommand& command) {
  Records records(client, config.postgres.slot);
  absl::StatusOr<std::optional<MappingRecord>> record = records.ReadMapping(command.mapping);
  if (!record.ok()) return record.status();
  if (!*record) {
    return absl::FailedPreconditionError(
        "`fastpath-pair run` has not followed this mapping yet; it copies all rows by itself");
  }
  const absl::StatusOr<Modes> modes = ReadModes(client, records.pair());
  if (!modes.ok()) return modes.status();
  if (FastpathLeads(modes->Of(command.mapping).mode)) {
    return absl::FailedPreconditionError(
        absl::StrCat("Fastpath leads ", command.mapping, ", so its rows are not copied"));
  }
  // Rows that are gone, too: the first snapshot's position replaces this one.
  if (!(*record)->sweep) (*record)->sweep = Position{(*record)->generation};
  for (const std::string& name : command.remove) {
    if (std::ranges::count((*record)->retired, name) == 0) {
      return absl::FailedPreconditionError(
          absl::StrCat(name, " is no former attribute of this mapping"));
    }
    (*record)->led.push_back(name);
  }
  absl::Status status;
  if (command.adopt) status = NoteAdoption(records, command.mapping, {.asked = true});
  if (status.ok()) status = records.Begin(command.mapping, **record);
  if (!status.ok()) return status;
  if (const absl::StatusOr<std::string> active = records.ReadActive();
      active.ok() && active->empty()) {
    std::fputs("no `fastpath-pair run` follows the pair now: rows are copied once it does\n",
               stderr);
  }
  if (command.no_wait) return absl::OkStatus();
  return command.adopt ? WatchAdoption(records, command.mapping)
                       : WatchBackfill(records, command.mapping, (*record)->run);
}

// Every row with its item, and every item with its row.
Exit Verify(client::Client& client, const PairConfig& config, const std::string& name) {
  Records records(client, config.postgres.slot);
  VerifyOptions options;
  options.postgres.url = config.postgres.url;
  options.postgres.password_file = config.postgres.password_file;
  VerifyReport report(/*json=*/false);
  VerifyTotals totals;
  const std::optional<std::vector<Mapping>> mappings = ChooseMappings(config, {name});
  const absl::Status status =
      Verifier(options, client, records).Run(mappings->front(), report, totals);
  if (!status.ok()) return Refused(status);
  report.End(totals);
  return totals.differences == 0 ? kOk : kRefused;
}

Exit RunBackfill(const BackfillCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  if (!command.sql.empty())
    return CopyTableToSqlAgain(*config, command.sql, command.adopt, !command.no_wait);
  if (command.mapping.empty()) {
    PrintError("a mapping's name is required, or --sql TABLE");
    return kUsage;
  }
  if (!ChooseMappings(*config, {command.mapping})) return kUsage;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) return Refused(client.status());
  // A copy may be asked for while PostgreSQL is down.
  absl::Status status = CheckMayApply(*client, *config, command.config);
  if (absl::IsFailedPrecondition(status)) return Refused(status);
  if (command.adopt && command.remove.empty()) {
    const absl::StatusOr<bool> later = AdoptAtFirstCopy(*client, *config, command.mapping);
    if (!later.ok()) return Refused(later.status());
    if (*later) return kOk;
  }
  status = Request(*client, *config, command);
  if (!status.ok()) return Refused(status);
  return command.no_wait ? kOk : Verify(*client, *config, command.mapping);
}

}  // namespace

void AddBackfill(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<BackfillCommand>();
  CLI::App* const added = app.add_subcommand(
      "backfill",
      "Copy all rows of a mapping again, remove items whose rows are gone, and verify the result");
  AddConfigOption(*added, command->config);
  added->add_option("mapping", command->mapping, "The mapping's name");
  added->add_flag("--no-wait", command->no_wait, "Request the copy and exit without waiting");
  added->add_flag("--adopt", command->adopt,
                  "Take all items with mapped attributes for the mapping's own, such as imported "
                  "ones. Those without a row lose these attributes. With --sql: replace all "
                  "tables in SQL if they are from another cluster");
  added
      ->add_option("--remove", command->remove,
                   "Remove a formerly mapped attribute that a restore has brought back")
      ->allow_extra_args(false);
  added
      ->add_option("--sql", command->sql,
                   "Copy this table to PostgreSQL again instead; its view fails meanwhile")
      ->type_name("TABLE")
      ->check(NamesATable())
      ->excludes("mapping", "--remove");
  added->callback([command, &exit] { exit = RunBackfill(*command); });
}

}  // namespace fastpath::hybrid
