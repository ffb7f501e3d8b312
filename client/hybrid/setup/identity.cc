#include "client/hybrid/setup/identity.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/url.h"
#include "client/hybrid/rows/binding.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr char kIdentifying[] = "identify the database";

std::string DigestOfText(const std::string& text) {
  return absl::StrCat(absl::Hex(model::XxHash64(text, 0), absl::kZeroPad16));
}

// It leaves out the settings that only a repository reads.
std::string DefiningText(const Mapping& mapping) {
  std::string text;
  for (const std::string& part :
       {mapping.name, mapping.schema, mapping.table, mapping.time_zone, mapping.expires,
        mapping.query ? mapping.query->text : "", Shape(mapping, Relation())}) {
    absl::StrAppend(&text, part.size(), ":", part);
  }
  for (const bool flag : {mapping.protect, mapping.fresh, mapping.atomic, mapping.has_drafts(),
                          mapping.await_restore})
    text += flag ? '1' : '0';
  for (const AttributeRule& draft : mapping.write_behind) {
    absl::StrAppend(&text, "\n", draft.attribute, "\n", draft.column, "\n",
                    static_cast<int>(draft.form), draft.was.empty() ? "" : " was " + draft.was);
  }
  if (mapping.row_id != kRowIdColumn || mapping.draft_version != kDraftVersionColumn)
    absl::StrAppend(&text, "\n", mapping.row_id, "\n", mapping.draft_version);
  return absl::StrCat(text, " ", mapping.write_every.count(), " ", mapping.owed_limit_bytes);
}

// Returns the system identifier and the timeline. SQL comes first, since replication links are few.
absl::StatusOr<Rows> ReadSystemAndTimeline(Postgres& postgres, const PostgresOptions& options) {
  absl::StatusOr<Rows> rows = postgres.Query(
      "SELECT system_identifier + CASE WHEN system_identifier < 0 THEN 18446744073709551616 ELSE 0 "
      "END, "
      "('x' || pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), "
      "8))::bit(32)::bigint "
      "FROM pg_catalog.pg_control_system()",
      kIdentifying);
  if (!absl::IsFailedPrecondition(rows.status())) return rows;
  absl::StatusOr<Postgres> link = Postgres::Connect(options, Link::kReplication);
  if (!link.ok()) return link.status();
  return link->Query("IDENTIFY_SYSTEM", kIdentifying);
}

// The mappings that the pair follows, and their tables in Fastpath.
struct FollowedPart {
  Names mappings;
  std::vector<api::Table> tables;
};

absl::StatusOr<FollowedPart> ReadFollowedPart(Records& records) {
  const absl::StatusOr<Names> names = records.ListFollowed();
  if (!names.ok()) return names.status();
  const auto saved = records.ReadMappings(*names);
  if (!saved.ok()) return saved.status();
  auto tables = records.client().ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  std::erase_if(*tables, [&](const api::Table& table) {
    return std::ranges::none_of(
        *saved, [&](const auto& record) { return record && record->space == table.space(); });
  });
  return FollowedPart{*names, std::move(*tables)};
}

}  // namespace

std::string DigestOfMappings(const PairConfig& config) {
  std::set<std::string> texts;
  for (const Mapping& mapping : config.mappings) texts.insert(DefiningText(mapping));
  return DigestOfText(absl::StrCat(config.postgres.publication, "\n", absl::StrJoin(texts, "\n")));
}

std::string DigestOfAddress(const PairConfig& config) {
  return DigestOfText(WithoutPassword(config.postgres.url));
}

std::string HostName() {
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  return AsUtf8(host.data());
}

bool DatabaseIdentity::IsSame(const std::string& other) const {
  return other.substr(other.find(' ') + 1) == text.substr(text.find(' ') + 1);
}

absl::StatusOr<DatabaseIdentity> IdentifyDatabase(const PostgresOptions& options,
                                                  const PairConfig::Postgres& names) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> server = ReadSystemAndTimeline(*postgres, options);
  if (!server.ok()) return server.status();
  const absl::StatusOr<Rows> rows = postgres->Query(
      absl::StrCat("SELECT pg_catalog.current_database(), EXISTS (SELECT FROM "
                   "pg_catalog.pg_publication WHERE pubname = ",
                   postgres->Quote(names.publication),
                   "), EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = ",
                   postgres->Quote(names.slot), " AND database <> pg_catalog.current_database())"),
      kIdentifying);
  if (!rows.ok()) return rows.status();
  const std::string system(server->text(0, 0));
  return DatabaseIdentity{
      system,
      absl::StrCat(std::string(server->text(0, 1)), " ", system, " ", AsUtf8(rows->text(0, 0))),
      rows->truth(0, 1), rows->truth(0, 2)};
}

absl::StatusOr<bool> HasRecordedMappings(Records& records, const PairConfig& config) {
  const absl::StatusOr<Names> names = records.ListFollowed();
  if (!names.ok()) return names.status();
  const auto saved = records.ReadMappings(*names);
  if (!saved.ok()) return saved.status();
  for (size_t i = 0; i < names->size(); ++i) {
    const auto mapping = std::ranges::find(config.mappings, (*names)[i], &Mapping::name);
    if (mapping == config.mappings.end()) return false;
    const auto facts = (*saved)[i].value_or(MappingRecord()).fingerprint.facts;
    if (!mapping->query && facts.contains("rules") &&
        facts.at("rules") != Shape(*mapping, Relation()))
      return false;
  }
  return true;
}

absl::StatusOr<bool> SharesNoMapping(Records& records, const PairConfig& config) {
  const absl::StatusOr<FollowedPart> followed = ReadFollowedPart(records);
  if (!followed.ok()) return followed.status();
  const auto shared = [&](const Mapping& mapping) {
    return Has(followed->mappings, mapping.name) ||
           std::ranges::count(followed->tables, mapping.into, &api::Table::name) > 0;
  };
  return !followed->mappings.empty() && std::ranges::none_of(config.mappings, shared);
}

absl::StatusOr<bool> SwitchesPromisesOff(Records& records, const PairConfig& config) {
  const absl::StatusOr<FollowedPart> followed = ReadFollowedPart(records);
  if (!followed.ok()) return followed.status();
  return std::ranges::any_of(followed->tables, [&](const api::Table& table) {
    if (table.write_behind().items()) return false;
    const auto mapping = std::ranges::find(config.mappings, table.name(), &Mapping::into);
    const bool mapped = mapping != config.mappings.end();
    if (table.fresh_pair() == records.pair() && !(mapped && mapping->fresh)) return true;
    return std::ranges::any_of(table.write_behind().attributes(), [&](const std::string& draft) {
      return !mapped || !Has(mapping->drafts_of_table, draft);
    });
  });
}

}  // namespace fastpath::hybrid
