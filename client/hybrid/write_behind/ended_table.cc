#include "client/hybrid/write_behind/ended_table.h"

#include <bit>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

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

}  // namespace

// Without a primary key, a publication of all tables would forbid DELETE.
const OwnTable kEndedTable{
    .name = "ended",
    .contents = "ended drafts",
    .definition = R"(CREATE TABLE IF NOT EXISTS fastpath_pair.ended (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, target text NOT NULL, key json NOT NULL,
  version bigint NOT NULL, drafts json NOT NULL, ended_at timestamptz NOT NULL DEFAULT now()
);)",
    .privileges = "SELECT, INSERT, DELETE",
    .trial =
        "EXPLAIN INSERT INTO fastpath_pair.ended (target) SELECT target FROM fastpath_pair.ended; "
        "EXPLAIN DELETE FROM fastpath_pair.ended"};

absl::Status KeepEnded(Postgres& postgres, const Mapping& mapping, const OwedRows& rows) {
  std::string sql = "INSERT INTO fastpath_pair.ended (target, key, version, drafts) VALUES ";
  for (const client::OwedRow* const row : rows) {
    client::Item key;
    key.Set(mapping.key.front().attribute, row->key.partition);
    if (row->key.sort) key.Set(mapping.key.back().attribute, *row->key.sort);
    absl::StrAppend(&sql, row == rows.front() ? "(" : ",(", postgres.Quote(mapping.into), ",",
                    postgres.Quote(AsciiJsonOf(key)), ",", row->version, ",",
                    postgres.Quote(AsciiJsonOf(row->values)), ")");
  }
  return postgres.Query(sql, "keep drafts in fastpath_pair.ended").status();
}

absl::Status PruneEnded(Postgres& postgres, const std::string& target) {
  absl::Status status = kEndedTable.Ensure(postgres);
  if (status.ok()) status = kEndedTable.Check(postgres);
  if (!status.ok()) return status;
  return postgres
      .Query(absl::StrCat("DELETE FROM fastpath_pair.ended WHERE target = ", postgres.Quote(target),
                          " AND ended_at < pg_catalog.now() - interval '7 days'"),
             "delete old drafts from fastpath_pair.ended")
      .status();
}

absl::Status ReadEnded(Postgres& postgres, const std::string& target,
                       absl::FunctionRef<void(const std::string&)> visit) {
  const absl::StatusOr<bool> there = kEndedTable.Exists(postgres);
  if (!there.ok() || !*there) return there.status();
  absl::Status status = postgres.BeginRows(
      absl::StrCat("SELECT pg_catalog.row_to_json(line) FROM (SELECT target AS table, key, ",
                   "version, drafts AS values, ended_at FROM fastpath_pair.ended WHERE target = ",
                   postgres.Quote(target), " ORDER BY id) line"),
      "read fastpath_pair.ended");
  if (!status.ok()) return status;
  while (true) {
    const absl::StatusOr<std::optional<Rows>> row = postgres.NextRow();
    if (!row.ok() || !*row) return row.status();
    visit(std::string((*row)->text(0, 0)));
  }
}

}  // namespace fastpath::hybrid
