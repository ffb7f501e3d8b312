#include <cstdio>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/id_columns.h"
#include "client/hybrid/setup/id_migration.h"

namespace fastpath::hybrid {
namespace {

constexpr char kOrmLines[] = R"orm(
If an ORM owns the schema, give its model both columns, or its `push` drops them.
Prisma:
  fastpathRow String @default(dbgenerated("gen_random_uuid()")) @db.Uuid @map("$0") @ignore
  fastpathSaved BigInt @default(0) @map("$1") @ignore
Drizzle:
  fastpathRow: uuid("$0").notNull().defaultRandom(),
  fastpathSaved: bigint("$1", { mode: "number" }).notNull().default(0),)orm";

struct RowIdsCommand {
  std::string config;
  std::vector<std::string> mappings;
  bool batches = false;
};

std::string AsSqlComment(const std::string& text) {
  return absl::StrCat("-- ", absl::StrReplaceAll(text, {{"\n", "\n-- "}, {"\r", " "}}), "\n");
}

std::string MigrationOf(const Mapping& mapping, const IdMigration& found, bool batches) {
  const std::string table = absl::StrCat(mapping.schema, ".", mapping.table);
  if (found.done) return AsSqlComment(table + " has the columns for the drafts of " + mapping.name);
  std::string text = AsSqlComment(
      absl::StrCat("The drafts of mapping ", mapping.name, " need two columns in ", table, ".\n",
                   batches ? "Run this outside of a transaction."
                           : "This locks and rewrites the table. For a large one, see --batches."));
  for (const std::string& note : found.Notes(batches)) text += AsSqlComment("Note: " + note + ".");
  return absl::StrCat(
      text, batches ? SqlToAddIdColumnsInBatches(mapping) : SqlToAddIdColumns(mapping), "\n",
      AsSqlComment(absl::Substitute(kOrmLines + 1, mapping.row_id, mapping.draft_version)));
}

// A migration is often written where the database cannot be reached.
Exit RunRowIds(const RowIdsCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  const std::optional<std::vector<Mapping>> mappings = ChooseMappings(*config, command.mappings);
  if (!mappings) return kUsage;
  if (!HasDrafts(*mappings)) {
    PrintError("no mapping has `write_behind`, so no table needs row ids");
    return kUsage;
  }
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config->postgres.url, .password_file = config->postgres.password_file});
  for (const Mapping& mapping : *mappings) {
    if (!mapping.has_drafts()) continue;
    const absl::StatusOr<IdMigration> found =
        postgres.ok() ? ReadIdMigration(*postgres, mapping, config->postgres.publication)
                      : postgres.status();
    if (!found.ok())
      PrintTextLine(stderr, "note: the table was not looked at: " + Words(found.status()));
    PrintText(stdout, MigrationOf(mapping, found.value_or(IdMigration()), command.batches));
  }
  return kOk;
}

}  // namespace

void AddRowIds(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<RowIdsCommand>();
  CLI::App* const added = app.add_subcommand(
      "row-ids", "Print the migration that gives a table with drafts its two columns");
  AddConfigOption(*added, command->config);
  added->add_option("mapping", command->mappings, "Only for these mappings; default: all");
  added->add_flag("--batches", command->batches,
                  "For a large table: lock it only for moments, but update each row");
  added->callback([command, &exit] { exit = RunRowIds(*command); });
}

}  // namespace fastpath::hybrid
