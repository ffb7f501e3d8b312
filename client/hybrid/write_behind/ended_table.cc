#include "client/hybrid/write_behind/ended_table.h"

#include <bit>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/json.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

constexpr int kEndedPageRows = 100;

// Programs of earlier releases would write drafts without their ids and versions.
constexpr char kRetireClaim[] = R"(DO $do$ BEGIN
IF EXISTS (SELECT FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace
    WHERE nspname = 'fastpath_pair' AND proname = 'claim' AND prosrc NOT LIKE '%RAISE%'
      AND pg_catalog.pg_has_role(proowner, 'USAGE')
      AND pg_catalog.has_schema_privilege(n.oid, 'CREATE')) THEN
  CREATE OR REPLACE FUNCTION fastpath_pair.claim(target text, key text[], version bigint)
  RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    RAISE USING ERRCODE = '55000',
      MESSAGE = 'fastpath-pair: drafts have row ids, so claims have ended',
      HINT = 'Leave the columns of drafts to the daemon, or upgrade the repository.';
  END $$;
END IF; END $do$)";

std::string TargetOf(Keeping keeping, const std::string& table) {
  if (keeping == Keeping::kSevenDays) return table;
  return (keeping == Keeping::kKept ? "kept:" : "held:") + table;
}

// ASCII fits every database's encoding, so PostgreSQL can refuse no draft. An item's texts are
// valid UTF-8.
std::string AsciiJsonOf(const client::Item& item) {
  const std::string json = model::JsonWriter().Item(item, model::Dialect::kTyped).Take();
  std::string ascii;
  for (size_t i = 0; i < json.size();) {
    const auto first = static_cast<uint8_t>(json[i++]);
    const int bytes = std::countl_one(first);
    uint32_t point = first & (0x7fu >> bytes);
    for (int more = 1; more < bytes; ++more) {
      point = point << 6 | (static_cast<uint8_t>(json[i++]) & 0x3fu);
    }
    if (point < 0x80) {
      ascii.push_back(static_cast<char>(point));
    } else if (point < 0x10000) {
      absl::StrAppendFormat(&ascii, "\\u%04x", point);
    } else {
      point -= 0x10000;
      absl::StrAppendFormat(&ascii, "\\u%04x\\u%04x", 0xd800 + (point >> 10),
                            0xdc00 + (point & 0x3ff));
    }
  }
  return ascii;
}

std::string DraftsJsonOf(const EndedEntry& entry) {
  if (entry.keeping == Keeping::kSevenDays) return AsciiJsonOf(entry.values);
  client::Item drafts;
  for (const auto& [name, value] : entry.values) drafts.Set("=" + name, value);
  drafts.Set("removed", TextList(entry.removed).value());
  return AsciiJsonOf(drafts);
}

absl::StatusOr<EndedEntry> EndedEntryAt(const Rows& rows, int row) {
  const auto key = client::FromJson(rows.text(row, 2), model::Dialect::kTyped);
  const auto drafts = client::FromJson(rows.text(row, 4), model::Dialect::kTyped);
  EndedEntry entry{.id = NumberOf<uint64_t>(rows.text(row, 0)),
                   .version = NumberOf<uint64_t>(rows.text(row, 3)),
                   .ended_at = std::string(rows.text(row, 5))};
  if (!key.ok() || !drafts.ok())
    return absl::DataLossError(
        absl::StrCat("row ", entry.id, " of fastpath_pair.ended is damaged"));
  entry.key = *key;
  for (const Keeping keeping : {Keeping::kKept, Keeping::kHeld}) {
    if (rows.text(row, 1).starts_with(TargetOf(keeping, ""))) entry.keeping = keeping;
  }
  if (entry.keeping == Keeping::kSevenDays) return entry.values = *drafts, entry;
  entry.removed = TextsAt(*drafts, "removed");
  for (const auto& [name, value] : *drafts) {
    if (name.starts_with('=')) entry.values.Set(name.substr(1), value);
  }
  return entry;
}

}  // namespace

// Without a primary key, a publication of all tables would forbid DELETE.
const OwnTable kEndedTable{
    .name = "ended",
    .contents = "ended drafts",
    .definition = R"(CREATE TABLE IF NOT EXISTS fastpath_pair.ended (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, target text NOT NULL, key json NOT NULL,
  version bigint NOT NULL, drafts json NOT NULL, ended_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX IF NOT EXISTS ended_version ON fastpath_pair.ended (version);)",
    .privileges = "SELECT, INSERT, DELETE",
    .trial =
        "EXPLAIN INSERT INTO fastpath_pair.ended (target) SELECT target FROM fastpath_pair.ended; "
        "EXPLAIN DELETE FROM fastpath_pair.ended"};

client::Item KeyItemOf(const Mapping& mapping, const client::Key& key) {
  client::Item item;
  item.Set(mapping.key.front().attribute, key.partition);
  if (key.sort) item.Set(mapping.key.back().attribute, *key.sort);
  return item;
}

std::optional<client::Key> KeyOfEnded(const Mapping& mapping, const EndedEntry& entry) {
  const client::Value* const first = entry.key.Find(mapping.key.front().attribute);
  const client::Value* const last = entry.key.Find(mapping.key.back().attribute);
  if (first == nullptr || last == nullptr || entry.key.size() != mapping.key.size())
    return std::nullopt;
  client::Key key(mapping.into, *first);
  if (mapping.key.size() == 2) key.sort = *last;
  return key;
}

std::string EndedTargetsOf(const Postgres& postgres, const std::string& table) {
  return absl::StrCat(postgres.Quote(table), ", ", postgres.Quote(TargetOf(Keeping::kKept, table)),
                      ", ", postgres.Quote(TargetOf(Keeping::kHeld, table)));
}

absl::Status PrepareForDrafts(Postgres& postgres) {
  const absl::Status status = kEndedTable.Ensure(postgres);
  return status.ok() ? postgres.Query(kRetireClaim, "replace fastpath_pair.claim").status()
                     : status;
}

// Several programs may have read the same page, so they take turns.
absl::Status AddEnded(Postgres& postgres, const std::string& table,
                      const std::vector<EndedEntry>& entries) {
  if (entries.empty()) return absl::OkStatus();
  if (absl::Status made = kEndedTable.Ensure(postgres); !made.ok()) return made;
  const auto add = [&](std::string* out, const EndedEntry& entry) {
    absl::StrAppend(out, "(", postgres.Quote(TargetOf(entry.keeping, table)), ",",
                    postgres.Quote(AsciiJsonOf(entry.key)), ",", entry.version, ",",
                    postgres.Quote(DraftsJsonOf(entry)), ")");
  };
  return postgres
      .Query(absl::StrCat("SELECT pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended(",
                          postgres.Quote("fastpath_pair.ended " + table),
                          ", 0)); INSERT INTO fastpath_pair.ended (target, key, version, drafts) "
                          "SELECT target, key::json, version, drafts::json FROM (VALUES ",
                          absl::StrJoin(entries, ",", add),
                          ") more (target, key, version, drafts) WHERE NOT EXISTS (SELECT FROM "
                          "fastpath_pair.ended had WHERE had.version = more.version AND "
                          "had.key::text = more.key AND had.drafts::text = more.drafts AND "
                          "had.target IN (",
                          EndedTargetsOf(postgres, table), "))"),
             "keep drafts in fastpath_pair.ended")
      .status();
}

absl::Status PruneEnded(Postgres& postgres, const std::string& table) {
  absl::Status status = kEndedTable.Ensure(postgres);
  if (status.ok()) status = kEndedTable.Check(postgres);
  if (!status.ok()) return status;
  return postgres
      .Query(absl::StrCat("DELETE FROM fastpath_pair.ended WHERE target = ", postgres.Quote(table),
                          " AND ended_at < pg_catalog.now() - interval '7 days'"),
             "delete old drafts from fastpath_pair.ended")
      .status();
}

absl::StatusOr<EndedCounts> CountEnded(Postgres& postgres, const std::vector<Mapping>& mappings) {
  const absl::StatusOr<bool> there = kEndedTable.Exists(postgres);
  if (!there.ok()) return there.status();
  if (!*there) return EndedCounts();
  std::string targets = "NULL";
  for (const Mapping& mapping : mappings)
    absl::StrAppend(&targets, ", ", EndedTargetsOf(postgres, mapping.into));
  const absl::StatusOr<Rows> counts = postgres.Query(
      absl::StrCat("SELECT pg_catalog.count(*), pg_catalog.count(*) FILTER (WHERE target LIKE '",
                   TargetOf(Keeping::kHeld, "%"), "') FROM fastpath_pair.ended WHERE target IN (",
                   targets, ")"),
      "count the ended drafts");
  if (!counts.ok()) return counts.status();
  return EndedCounts{NumberOf<uint64_t>(counts->text(0, 0)),
                     NumberOf<uint64_t>(counts->text(0, 1))};
}

absl::StatusOr<std::vector<EndedEntry>> ReadEnded(Postgres& postgres, const std::string& table,
                                                  const std::vector<uint64_t>& ids,
                                                  uint64_t after) {
  std::vector<EndedEntry> page;
  const absl::StatusOr<bool> there = kEndedTable.Exists(postgres);
  if (!there.ok()) return there.status();
  if (!*there) return page;
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT id, target, key, version, drafts, pg_catalog.to_json(ended_at) "
                   "FROM fastpath_pair.ended WHERE target IN (",
                   EndedTargetsOf(postgres, table), ") AND id > ", after,
                   ids.empty() ? "" : absl::StrCat(" AND id IN (", absl::StrJoin(ids, ","), ")"),
                   " ORDER BY id LIMIT ", kEndedPageRows),
      "read fastpath_pair.ended");
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    absl::StatusOr<EndedEntry> entry = EndedEntryAt(*rows, i);
    if (!entry.ok()) return entry.status();
    page.push_back(*std::move(entry));
  }
  return page;
}

absl::Status DeleteEnded(Postgres& postgres, uint64_t id) {
  return postgres
      .Query(absl::StrCat("DELETE FROM fastpath_pair.ended WHERE id = ", id),
             "delete from fastpath_pair.ended")
      .status();
}

std::string HeldWarning(uint64_t count) {
  return absl::StrCat(kHeldWarning, " (", count,
                      "). `fastpath-pair owed --ended` prints them, and can write or discard them");
}

}  // namespace fastpath::hybrid
