#include "client/hybrid/rows/entity_rules.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "absl/time/time.h"
#include "client/hybrid/state/record_fields.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

// For each column: its name, whether it is NOT NULL, its default as an expression, and whether that
// may differ from row to row. A domain's default counts if the column has none.
constexpr char kRulesQuery[] = R"(
SELECT attname, attnotnull OR typnotnull, pg_catalog.format('(%s)::%s',
    pg_catalog.pg_get_expr(tree, attrelid), pg_catalog.format_type(atttypid, atttypmod)),
  attidentity <> '' OR tree::text ~ '[{](SQLVALUEFUNCTION|NEXTVALUEEXPR)' OR EXISTS (
    SELECT FROM pg_catalog.regexp_matches(tree::text, ':(?:op)?funcid ([0-9]+)', 'g') called
      JOIN pg_catalog.pg_proc p ON p.oid = called[1]::pg_catalog.oid WHERE provolatile <> 'i'),
  tree IS NOT NULL
FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type t ON t.oid = atttypid
  LEFT JOIN pg_catalog.pg_attrdef ON (adrelid, adnum) = (attrelid, attnum),
  COALESCE(adbin, typdefaultbin) tree
WHERE attrelid = $0 AND attnum > 0 AND NOT attisdropped)";

// The repository sets the key and the version, and the TTL attribute follows its twin.
bool IsSetByCalls(const EntityTable& table, const EntityTable::Field& field,
                  const std::string& expiry) {
  return std::ranges::count(table.key_columns(), field.column) == 0 &&
         table.relation().columns[field.column].name != table.mapping().row_version &&
         (expiry.empty() || field.attribute != table.mapping().ttl_attribute());
}

void FindExpiry(const EntityTable& table, EntityRules& rules) {
  const EntityTable::Field* const ttl = table.Find(table.mapping().ttl_attribute());
  for (const EntityTable::Field& field : table.fields()) {
    if (ttl == nullptr || &field == ttl || field.column != ttl->column) continue;
    rules.expiry = field.attribute;
    rules.expiry_ms = field.reader.form() == Form::kEpochMs;
    const uint32_t type = table.relation().columns[field.column].type;
    const auto like = field.reader.Read(type == oid::kDate        ? "2001-02-03"
                                        : type == oid::kTimestamp ? "2001-02-03 04:05:06"
                                                                  : "2001-02-03 04:05:06+00");
    if (like.ok() && like->is(model::Type::kString)) rules.expiry_like = like->text();
  }
}

// NULL: it never expires. A time without a zone is UTC, as in the projection.
absl::StatusOr<client::Value> SecondsOf(const client::Value& time, bool in_ms) {
  if (time.is(model::Type::kNull) || (time.is(model::Type::kNumber) && !in_ms)) return time;
  int64_t ms = 0;
  if (time.is(model::Type::kNumber) && absl::SimpleAtoi(time.number().ToString(), &ms))
    return client::Literal(absl::ToUnixSeconds(absl::FromUnixMillis(ms))).value();
  for (const char* format : {"%Y-%m-%d%ET%H:%M:%E*S%Ez", "%Y-%m-%d%ET%H:%M:%E*S",
                             "%Y-%m-%d %H:%M:%E*S%Ez", "%Y-%m-%d %H:%M:%E*S", "%Y-%m-%d"}) {
    absl::Time parsed;
    if (!time.is(model::Type::kString)) break;
    if (time.text() == "infinity") return client::Value::Null();
    if (absl::ParseTime(format, time.text(), &parsed, nullptr))
      return client::Literal(absl::ToUnixSeconds(parsed)).value();
  }
  return absl::InvalidArgumentError("must be a time like 2040-01-31T12:00:00Z");
}

absl::StatusOr<client::Value> TimeOf(const client::Value& seconds, const EntityRules& rules) {
  if (seconds.is(model::Type::kNull) || (rules.expiry_like.empty() && !rules.expiry_ms))
    return seconds;
  int64_t count = 0;
  if (!seconds.is(model::Type::kNumber) || !absl::SimpleAtoi(seconds.number().ToString(), &count))
    return absl::InvalidArgumentError("must be whole seconds since 1970");
  const absl::Time time = absl::FromUnixSeconds(count);
  if (rules.expiry_ms) return client::Literal(absl::ToUnixMillis(time)).value();
  const std::string digits = absl::FormatTime("%Y-%m-%d %H:%M:%S", time, absl::UTCTimeZone());
  std::string text = rules.expiry_like;
  for (size_t i = 0; i < std::min(text.size(), digits.size()); ++i) {
    if (digits[i] != ' ') text[i] = digits[i];
  }
  return client::Value::String(std::move(text));
}

absl::Status Unfit(const std::string& attribute, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat("\"", attribute, "\" ", why));
}

}  // namespace

absl::StatusOr<EntityRules> EntityRules::Read(Postgres& postgres, const EntityTable& table) {
  const std::string trying = "read the defaults of " + QuotedTable(table.relation());
  const absl::StatusOr<Rows> columns =
      postgres.Query(absl::Substitute(kRulesQuery, table.relation().id), trying);
  if (!columns.ok()) return columns.status();
  EntityRules rules;
  FindExpiry(table, rules);
  for (int i = 0; i < columns->size(); ++i) {
    for (const EntityTable::Field& field : table.fields()) {
      if (table.relation().columns[field.column].name != columns->text(i, 0) ||
          !IsSetByCalls(table, field, rules.expiry))
        continue;
      if (columns->truth(i, 1)) rules.required.push_back(field.attribute);
      if (columns->truth(i, 3)) rules.computed.push_back(field.attribute);
      if (columns->truth(i, 3) || !columns->truth(i, 4)) continue;
      const auto result = postgres.Query("SELECT " + std::string(columns->text(i, 2)), trying);
      if (!result.ok() && SqlState(result.status()).empty()) return result.status();
      if (result.ok() && result->null(0, 0)) continue;
      const auto value = result.ok() ? field.reader.Read(result->text(0, 0)) : result.status();
      if (value.ok()) rules.defaults.Set(field.attribute, *value);
      if (!value.ok()) rules.computed.push_back(field.attribute);
    }
  }
  return rules;
}

EntityRules EntityRules::Decode(const std::string& bytes) {
  const client::Item item = model::DecodeItem(bytes).value_or(client::Item());
  const client::Value* const defaults = item.Find("defaults");
  return {defaults != nullptr && defaults->is(model::Type::kMap) ? defaults->map() : client::Item(),
          TextsAt(item, "required"),
          TextsAt(item, "computed"),
          TextAt(item, "expiry"),
          TruthAt(item, "expiry_ms"),
          TextAt(item, "expiry_like")};
}

std::string EntityRules::Encode() const {
  return model::EncodeItem(client::MakeItem({{"defaults", client::Value::Map(defaults)},
                                             {"required", TextList(required)},
                                             {"computed", TextList(computed)},
                                             {"expiry", expiry},
                                             {"expiry_ms", expiry_ms},
                                             {"expiry_like", expiry_like}}));
}

absl::StatusOr<client::Item> EntityRules::Complete(client::Item changes,
                                                   const std::string& ttl_attribute,
                                                   bool is_new) const {
  if (const client::Value* const seconds = expiry.empty() ? nullptr : changes.Find(ttl_attribute)) {
    if (changes.Find(expiry) != nullptr) return Unfit(expiry, "shares a column with the TTL");
    const absl::StatusOr<client::Value> time = TimeOf(*seconds, *this);
    if (!time.ok()) return Unfit(ttl_attribute, time.status().message());
    changes.Set(expiry, *time);
  }
  for (const auto& [name, value] : defaults) {
    if (is_new && changes.Find(name) == nullptr) changes.Set(name, value);
  }
  for (const std::string& name : computed) {
    if (is_new && changes.Find(name) == nullptr)
      return Unfit(name, "has a default that only PostgreSQL can compute: give it a value");
  }
  for (const std::string& name : required) {
    const client::Value* const value = changes.Find(name);
    if (value == nullptr ? is_new : value->is(model::Type::kNull))
      return Unfit(name, "needs a value, since its column is NOT NULL");
  }
  if (const client::Value* const time = expiry.empty() ? nullptr : changes.Find(expiry)) {
    const absl::StatusOr<client::Value> seconds = SecondsOf(*time, expiry_ms);
    if (!seconds.ok()) return Unfit(expiry, seconds.status().message());
    changes.Set(ttl_attribute, *seconds);
  }
  return changes;
}

}  // namespace fastpath::hybrid
