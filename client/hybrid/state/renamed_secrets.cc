#include "client/hybrid/state/renamed_secrets.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/texts.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr char kSecretFact[] = "secret ";

constexpr char kSecretColumnsQuery[] = R"(
SELECT c.oid, nspname, relname, attnum, attname FROM pg_catalog.pg_attribute
JOIN pg_catalog.pg_class c ON c.oid = attrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
WHERE attnum > 0 AND NOT attisdropped AND (nspname::text, relname::text) IN ($tables$))";

std::string SecretFactOf(const Family& table, const Family::Attribute& attribute) {
  return absl::StrCat(kSecretFact, table.table().id, " ", attribute.number);
}

std::string DigestOfName(const std::string& name) {
  return absl::StrCat(absl::Hex(model::XxHash64(name, 0)));
}

std::string NamesFactOf(const char* kind, const Family& table) {
  return absl::StrCat(kind, " ", DigestOfName(table.table().Shown()));
}

Names SavedNames(const char* kind, const Family& table, const Fingerprint& saved) {
  const auto found = saved.facts.find(NamesFactOf(kind, table));
  if (found == saved.facts.end()) return {};
  return absl::StrSplit(found->second, ' ');
}

std::string PlainFactOf(const Family& table) { return absl::StrCat("plain ", table.table().id); }

std::string PlainEntryOf(const Family::Attribute& column) {
  return absl::StrCat(column.number, ":", DigestOfName(column.column.name));
}

// A column that had a secret's name only during a stop is harmless again under its own name.
bool WasSecret(const Family& table, const Family::Attribute& column, const Fingerprint& saved) {
  if (!saved.facts.contains(SecretFactOf(table, column))) return false;
  const auto plain = saved.facts.find(PlainFactOf(table));
  return plain == saved.facts.end() ||
         !Has(Names(absl::StrSplit(plain->second, ' ')), PlainEntryOf(column));
}

// A migration may also rename a column by adding another one, and dropping the first.
bool AppearedAtDrop(const Family& table, const Family::Attribute& column,
                    const Fingerprint& saved) {
  const auto last = saved.facts.find(absl::StrCat("last ", table.table().id));
  if (last == saved.facts.end() || column.number <= NumberOf<int>(last->second)) return false;
  const std::string prefix = absl::StrCat(kSecretFact, table.table().id, " ");
  return std::ranges::any_of(saved.facts, [&](const auto& fact) {
    if (!fact.first.starts_with(prefix)) return false;
    const int number = NumberOf<int>(fact.first.substr(prefix.size()));
    return std::ranges::count(table.columns, number, &Family::Attribute::number) == 0;
  });
}

// A table that was made again, as from a dump, has other numbers. Then only the names tell.
bool AppearedInNewTable(const Family& table, const std::string& column, const Fingerprint& saved) {
  if (saved.facts.contains(absl::StrCat("last ", table.table().id))) return false;
  Names missing = SavedNames("hidden", table, saved);
  for (const Family::Attribute& each : table.columns)
    std::erase(missing, DigestOfName(each.column.name));
  return !missing.empty() && !Has(SavedNames("names", table, saved), DigestOfName(column));
}

bool TakesAllColumnsOf(const Mapping& mapping, const Family::Member& table) {
  if (mapping.attributes) return false;
  if (!mapping.query) return mapping.schema == table.schema && mapping.table == table.name;
  return std::ranges::any_of(mapping.query->tables, [&](const QueryTable& named) {
    const auto is_its_star = [&](const Expression& output) {
      return output.all && (output.columns.empty() || output.columns[0].table.empty() ||
                            output.columns[0].table == named.alias);
    };
    return named.schema == table.schema && named.name == table.name &&
           std::ranges::any_of(mapping.query->outputs, is_its_star);
  });
}

bool IsNamedInFile(const Mapping& mapping, const std::string& column) {
  const auto in_key = [&](const KeyRule& rule) { return Has(rule.columns.columns(), column); };
  return Has(mapping.leave, column) || mapping.WritesColumnBehind(column) ||
         std::ranges::count(mapping.as, column, &AttributeRule::column) > 0 ||
         std::ranges::any_of(mapping.key, in_key) ||
         (mapping.query && !mapping.query->MayComeFromStar(column));
}

// The names of the mapping's tables, as rows in SQL.
std::string SqlOfTableNames(const Postgres& postgres, const Mapping& mapping) {
  const auto row = [&](const std::string& schema, const std::string& name) {
    return absl::StrCat("(", postgres.Quote(schema), ", ", postgres.Quote(name), ")");
  };
  if (!mapping.query) return row(mapping.schema, mapping.table);
  Names rows;
  for (const QueryTable& each : mapping.query->tables) rows.push_back(row(each.schema, each.name));
  return absl::StrJoin(rows, ", ");
}

}  // namespace

void NoteSecretColumns(const BoundMapping& rules, const Family& table, Fingerprint& fingerprint) {
  const bool embedded = GuardsRowsOf(rules.mapping(), table.table().schema, table.table().name);
  if (!embedded && !TakesAllColumnsOf(rules.mapping(), table.table())) return;
  const TypeTable built_in;
  Names hidden;
  Names plain;
  Names all;
  for (const Family::Attribute& each : table.columns) {
    all.push_back(DigestOfName(each.column.name));
    const bool secret =
        embedded ? LooksSecret(each.column, built_in) : Has(rules.left_secrets(), each.column.name);
    if (!secret && !fingerprint.facts.contains(SecretFactOf(table, each)))
      plain.push_back(PlainEntryOf(each));
    if (!secret) continue;
    fingerprint.facts[SecretFactOf(table, each)] = "1";
    hidden.push_back(all.back());
  }
  if (hidden.empty()) return;
  fingerprint.facts.try_emplace(PlainFactOf(table), absl::StrJoin(plain, " "));
  fingerprint.facts.try_emplace(NamesFactOf("hidden", table), absl::StrJoin(hidden, " "));
  fingerprint.facts.try_emplace(NamesFactOf("names", table), absl::StrJoin(all, " "));
}

Hazards RenamedSecrets(const Mapping& mapping, const Family& table, const Fingerprint& saved) {
  Hazards hazards;
  const bool embedded = GuardsRowsOf(mapping, table.table().schema, table.table().name);
  if (mapping.leave_secrets == false || !(embedded || TakesAllColumnsOf(mapping, table.table())))
    return hazards;
  for (const Family::Attribute& each : table.columns) {
    const std::string& name = each.column.name;
    if (IsNamedLikeSecret(name) || (!embedded && IsNamedInFile(mapping, name))) continue;
    const bool renamed = WasSecret(table, each, saved);
    if (!renamed && !AppearedAtDrop(table, each, saved) && !AppearedInNewTable(table, name, saved))
      continue;
    hazards.push_back(
        {.cause = cause::kColumns,
         .what = absl::StrCat("mapping ", mapping.name, " would copy the column ", InQuotes(name),
                              renamed ? ", which was named like a secret"
                                      : ", which appeared when a secret was dropped"),
         .remedy = embedded ? "list the wanted columns in its query, or set leave_secrets = false"
                            : "add it to `leave`, or name it in `as` if items shall have it"});
  }
  return hazards;
}

bool StayedOutAsSecret(const Relation& table, const std::string& column, const Fingerprint& saved) {
  Family family;
  family.members.emplace_back().schema = table.schema;
  family.members.back().name = table.name;
  return Has(SavedNames("hidden", family, saved), DigestOfName(column));
}

absl::Status CheckNoRenamedSecret(Postgres& postgres, client::Client& client,
                                  const Mapping& mapping) {
  if ((mapping.attributes && !mapping.query) || mapping.leave_secrets == false)
    return absl::OkStatus();
  const auto record = Records(client, mapping.pair).ReadMapping(mapping.name);
  if (absl::IsFailedPrecondition(record.status())) return absl::OkStatus();  // No pair has run yet.
  if (!record.ok() || !*record) return record.status();
  const Fingerprint& saved = (*record)->fingerprint;
  const auto is_secret = [](const auto& fact) { return fact.first.starts_with(kSecretFact); };
  if (std::ranges::none_of(saved.facts, is_secret)) return absl::OkStatus();
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrReplaceAll(kSecretColumnsQuery, {{"$tables$", SqlOfTableNames(postgres, mapping)}}),
      "look for renamed secrets");
  if (!rows.ok()) return rows.status();
  std::map<uint32_t, Family> tables;
  for (int i = 0; i < rows->size(); ++i) {
    const auto id = NumberOf<uint32_t>(rows->text(i, 0));
    Family& table = tables[id];
    table.members = {{id, std::string(rows->text(i, 1)), std::string(rows->text(i, 2))}};
    table.columns.push_back({NumberOf<int>(rows->text(i, 3)), {std::string(rows->text(i, 4))}});
  }
  for (const auto& [id, table] : tables) {
    const Hazards renamed = RenamedSecrets(mapping, table, saved);
    if (!renamed.empty()) return absl::FailedPreconditionError(renamed.front().Text());
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
