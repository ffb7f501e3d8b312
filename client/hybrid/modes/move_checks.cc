#include "client/hybrid/modes/move_checks.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/setup/foreign_values.h"
#include "client/hybrid/state/compared.h"
#include "client/hybrid/verify/report.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/write_behind/write_rows.h"
#include "client/pages.h"
#include "partition/model/shell_word.h"

namespace fastpath::hybrid {
namespace {

// A publication of all tables or of a schema does not ask for this table.
constexpr char kOtherReadersQuery[] = R"(WITH family AS (
  SELECT $0::pg_catalog.oid AS id UNION SELECT relid FROM pg_catalog.pg_partition_tree($0))
SELECT 'the publication ' || pg_catalog.quote_ident(pubname)
  FROM pg_catalog.pg_publication p JOIN pg_catalog.pg_publication_rel ON prpubid = p.oid
  WHERE prrelid IN (TABLE family) AND pubname <> $1
UNION SELECT 'the view ' || ev_class::pg_catalog.regclass
  FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_depend ON objid = r.oid
  WHERE classid = 'pg_catalog.pg_rewrite'::pg_catalog.regclass AND ev_type = '1'
    AND refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass AND refobjid IN (TABLE family)
UNION SELECT pg_catalog.format('the foreign key %I of %s', conname, conrelid::pg_catalog.regclass)
  FROM pg_catalog.pg_constraint
  WHERE confrelid IN (TABLE family) AND conrelid NOT IN (TABLE family) AND conparentid = 0
ORDER BY 1)";

// The name and the definition of all that can refuse a row, apart from NOT NULL and from a unique
// index that has all of the item's key, $1. Then the columns of $2 without which no row can be
// made.
constexpr char kConstraintsQuery[] = R"(
SELECT conname::text, pg_catalog.pg_get_constraintdef(oid) FROM pg_catalog.pg_constraint
  WHERE conrelid = $0 AND contype IN ('c', 'f', 'x', 't') AND conparentid = 0 OR contype = 'c'
    AND contypid IN (SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = $0)
UNION SELECT relname::text, pg_catalog.regexp_replace(pg_catalog.pg_get_indexdef(indexrelid),
    '^.*? USING [a-z]+ ', 'UNIQUE ')
  FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid
  WHERE indrelid = $0 AND indisunique AND NOT ARRAY[$1]::name[] <@ ARRAY(
    SELECT attname FROM pg_catalog.pg_attribute
    WHERE attrelid = $0 AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]))
UNION SELECT attname::text, 'a required column that items lack, so PostgreSQL would refuse new ones'
  FROM pg_catalog.pg_attribute WHERE attrelid = $0 AND attname = ANY (ARRAY[$2]::name[])
    AND attnotnull AND NOT atthasdef AND attidentity = ''
ORDER BY 1)";

template <class... Parts>
absl::Status Objection(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

absl::Status CheckAlone(const PairConfig& config, const Modes& modes, const Mapping& mapping) {
  const std::string cannot = absl::StrCat("Fastpath cannot lead ", mapping.name, ": ");
  if (mapping.query) return Objection(cannot, "the result of a query cannot be written back");
  for (const Mapping& other : config.mappings) {
    if (other.name == mapping.name) continue;
    const EntityMode its = modes.Of(other.name);
    if (other.into == mapping.into)
      return Objection(cannot, "mapping ", other.name, " also writes the table ", mapping.into,
                       ". Give it a table of its own");
    if (its.shape == mapping.name || modes.Of(mapping.name).shape == other.name) {
      return Objection(cannot, "it and ", other.name,
                       " are two shapes of one entity. Retire one of them first");
    }
    const bool writes = FastpathLeads(its.mode) || its.next || !other.write_behind.empty();
    if (writes && other.schema == mapping.schema && other.table == mapping.table)
      return Objection(cannot, "mapping ", other.name, " writes its rows, too");
  }
  return absl::OkStatus();
}

// Fastpath would owe every change of another entity's item, and PostgreSQL could take none. Without
// a constant, such an item may be a stray one that no program writes.
absl::Status CheckOnlyEntity(ModeSession& session, const EntityTable& table) {
  const Mapping& mapping = table.mapping();
  std::vector<client::Path> paths;
  for (const KeyRule& rule : mapping.key)
    paths.push_back(client::Path{client::Path::Step(rule.attribute)});
  client::Pages pages(session.client(), mapping.into, client::ScanOptions().Projection(paths));
  while (!pages.done()) {
    if (session.options().stop.stop_requested()) return StoppedError();
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", mapping.into));
    for (const client::Item& item : page->items) {
      client::Key key(mapping.into, *item.Find(mapping.key.front().attribute));
      if (mapping.key.size() > 1) key.sort = *item.Find(mapping.key.back().attribute);
      if (table.KeyTexts(key).ok()) continue;
      const std::string clash =
          absl::StrCat("the table ", mapping.into, " has items of other entities, such as ",
                       KeyText(mapping, {key}), ", and all their changes would be set aside");
      if (std::ranges::any_of(mapping.key, &KeyTemplate::constant, &KeyRule::columns)) {
        return Objection("Fastpath cannot lead ", mapping.name, ": ", clash,
                         ". Give it a table of its own");
      }
      session.Say("warning: " + clash);
      return absl::OkStatus();
    }
  }
  return absl::OkStatus();
}

using Losses = std::map<std::string, std::string>;  // Each name has a description.

// A secret in `leave` counts as a loss too, because `init` wrote that line, and not the user.
absl::StatusOr<Losses> LossesOf(Postgres& postgres, const EntityTable& table, Mode next) {
  Losses losses;
  Names key;
  Names uncopied;
  for (const size_t column : table.key_columns())
    key.push_back(postgres.Quote(table.relation().columns[column].name));
  for (const EntityTable::Field& column : table.uncopied()) {
    uncopied.push_back(postgres.Quote(column.attribute));
    if (column.secret && next == Mode::kFastpathOnly)
      losses[column.attribute] = "named like a secret, and only PostgreSQL has it";
  }
  if (next != Mode::kFastpath) return losses;
  const absl::StatusOr<Rows> found =
      postgres.Query(absl::Substitute(kConstraintsQuery, table.relation().id,
                                      absl::StrJoin(key, ", "), absl::StrJoin(uncopied, ", ")),
                     "read the table's constraints");
  if (!found.ok()) return found.status();
  for (int i = 0; i < found->size(); ++i) losses.emplace(found->text(i, 0), found->text(i, 1));
  return losses;
}

}  // namespace

absl::Status CheckProtection(ModeSession& session, Mapping mapping) {
  mapping.protect = true;
  const absl::StatusOr<EntityTable> table =
      EntityTable::Read(session.postgres(), session.client(), mapping);
  absl::StatusOr<Claimant> claimant =
      table.ok() ? ReadClaimant(session.records(), std::make_shared<Binding>(table->binding()))
                 : table.status();
  if (absl::IsFailedPrecondition(claimant.status())) return absl::OkStatus();  // It is stopped.
  if (!claimant.ok()) return claimant.status();
  const Claims all = claimant->claims;
  claimant->claims = {.space = all.space,
                      .prefixes = all.prefixes,
                      .protects = all.protects,
                      .other_keys_only = true};
  const PairConfig::Postgres& server = session.config().postgres;
  PostgresOptions options{.url = server.url, .password_file = server.password_file};
  options.stop_token = session.options().stop;
  const auto found = SearchForeignValues(options, session.records(), {*claimant});
  if (!found.ok()) return found.status();
  const std::optional<Hazard>& refusal = found->front().refusal;
  if (!refusal) return absl::OkStatus();
  return Objection("with a mode, ", refusal->what,
                   ". To keep them writable, give the mapping's attributes other names. To protect "
                   "them too, add: --confirm ",
                   mapping.name);
}

absl::Status CheckMove(const PairConfig& config, const Modes& modes, const Mapping& mapping,
                       const MoveRequest& request) {
  const std::string& name = mapping.name;
  const EntityMode now = modes.Of(name);
  if ((now.next || FastpathLeads(now.mode)) && now.table != mapping.into) {
    return Objection(mapping.place, ": the items of ", name, " are in the table ", now.table,
                     ": name it in `into` again");
  }
  if (request.accept_differences && !FastpathLeads(now.mode) && now.next != now.mode) {
    return Objection("--accept-differences is only for leaving the mode fastpath");
  }
  if (request.take_over && (request.to == Mode::kFastpathOnly || now.next ||
                            FastpathLeads(request.to) != FastpathLeads(now.mode))) {
    return Objection("--take-over keeps this pair's leader: give it the present mode");
  }
  if (request.to == now.mode) return absl::OkStatus();
  if (now.mode == Mode::kFastpathOnly)
    return Objection(name, " is in the mode fastpath-only, which has no way back");
  if (now.next && now.next != request.to)
    return Objection("a move is unfinished: run `fastpath-pair mode ", name, " ", NameOf(*now.next),
                     "` first");
  if (!FastpathLeads(now.mode) && !FastpathLeads(request.to)) return absl::OkStatus();
  if (modes.read_only != ReadOnly::kOff)
    return Objection("the leader cannot change in read-only mode");
  if (FastpathLeads(request.to) && static_cast<int>(request.to) != static_cast<int>(now.mode) + 1) {
    return Objection(name, " is in the mode ", NameOf(now.mode), ": the next one is ",
                     kModeNames[static_cast<size_t>(now.mode) + 1]);
  }
  if (request.to == Mode::kFastpathOnly && !request.confirmed) {
    return Objection("PostgreSQL would get no more changes of ", name,
                     ", and there is no way back. To go on, add: --confirm ", name);
  }
  return request.to == Mode::kFastpath ? CheckAlone(config, modes, mapping) : absl::OkStatus();
}

absl::Status CheckReadyToLead(ModeSession& session, const EntityTable& table) {
  const Mapping& mapping = table.mapping();
  if (absl::Status status = session.AwaitCopy(mapping.name); !status.ok()) return status;
  const absl::StatusOr<api::Table> target = session.Describe(mapping.into);
  if (!target.ok()) return target.status();
  if (!mapping.ttl && !target->ttl_attribute().empty()) {
    return Objection("items of ", mapping.into, " expire by `", target->ttl_attribute(),
                     "`, which no column has, and PostgreSQL could not refill them. ",
                     "Remove `ttl` from the mapping and from the table first");
  }
  if (absl::Status only = CheckOnlyWritingPair(session.postgres(), mapping); !only.ok())
    return only;
  if (absl::Status alone = CheckOnlyEntity(session, table); !alone.ok()) return alone;
  return CheckWritable(session.postgres(), table, Led::kRows);
}

absl::Status CheckNoOtherReaders(ModeSession& session, const EntityTable& table) {
  const Mapping& mapping = table.mapping();
  const absl::StatusOr<Rows> found = session.postgres().Query(
      absl::Substitute(kOtherReadersQuery, table.relation().id,
                       session.postgres().Quote(session.config().postgres.publication)),
      "look for the table's readers");
  if (!found.ok()) return found.status();
  Names readers;
  for (int i = 0; i < found->size(); ++i) readers.emplace_back(found->text(i, 0));
  const auto is_it = [&](const QueryTable& each) {
    return each.schema == mapping.schema && each.name == mapping.table;
  };
  for (const Mapping& other : session.config().mappings) {
    const bool reads = other.query ? std::ranges::any_of(other.query->tables, is_it)
                                   : other.schema == mapping.schema && other.table == mapping.table;
    if (reads && other.name != mapping.name) readers.push_back("the mapping " + other.name);
  }
  if (readers.empty()) return absl::OkStatus();
  return Objection(QuotedTable(table.relation()),
                   " would get no more changes, and these would read its old rows: ",
                   Printable(absl::StrJoin(readers, ", ")), ". Remove them first");
}

absl::Status CheckNoSecretLeft(const EntityTable& table) {
  const Names& left = table.binding().mapping.left_secrets();
  if (left.empty()) return absl::OkStatus();
  return Objection(
      "the items of ", table.mapping().name, " lack columns that are named like secrets (",
      Printable(absl::StrJoin(left, ", ")),
      "), and would become the only copy. Set leave_secrets = false while PostgreSQL leads, or "
      "name the columns in `leave`, and then in --without");
}

absl::Status CheckLossesAreNamed(ModeSession& session, const EntityTable& table,
                                 const MoveRequest& request) {
  const absl::StatusOr<Losses> losses = LossesOf(session.postgres(), table, request.to);
  if (!losses.ok()) return losses.status();
  std::string lines;
  std::string options;
  for (const auto& [name, what] : *losses) {
    absl::StrAppend(&options, " --without ", model::WordForShell(name));
    if (std::ranges::count(request.without, name) == 0)
      absl::StrAppend(&lines, "\n  ", Printable(name), ": ", Printable(what));
  }
  if (lines.empty()) return absl::OkStatus();
  return Objection(
      "in the mode ", NameOf(request.to), ", ", table.mapping().name,
      request.to == Mode::kFastpath
          ? " is written without these checks. A write that fails one is acknowledged, "
            "and only its row is set aside:"
          : " would lack these columns:",
      lines, "\nTo go on without them, add:", options);
}

absl::Status CheckComparedReads(ModeSession& session, const Mapping& mapping, uint64_t demanded) {
  const Mode mode = session.modes().Of(mapping.name).mode;
  const absl::StatusOr<Evidence> evidence =
      ComparedReads(session.client(), session.records().pair(), mapping.name).Read(mode);
  if (!evidence.ok() || evidence->clean >= demanded) return evidence.status();
  return Objection(
      mapping.name, " has ", evidence->clean, " compared reads without a mismatch, and needs ",
      demanded,
      FastpathLeads(mode)
          ? ". If the way back cannot wait, add --compared-reads 0: all rows are still verified"
          : ". Applications gather them in the mode postgres",
      evidence->latest.empty() ? "" : ". The latest mismatch: " + evidence->latest.back());
}

absl::Status CheckNoRowAside(ModeSession& session, const Mapping& mapping) {
  std::string row;
  absl::Status status =
      ReadNotes(session.records().client(), session.records().pair(), [&](Aside note) {
        if (note.mapping == mapping.name) row = std::move(note.row);
      });
  if (!status.ok() || row.empty()) return status;
  return Objection("the row ", row, " of ", mapping.name,
                   " is set aside: change it so that an item can hold it");
}

}  // namespace fastpath::hybrid
