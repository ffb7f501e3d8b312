#include "client/hybrid/write_behind/keep_ended.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/verify/draft_casts.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/hybrid/write_behind/row_statements.h"

namespace fastpath::hybrid {
namespace {

constexpr int kFindIdsLimitMs = 2000;

// The key may be from an earlier mapping, and no value of its columns. Then all count as present.
absl::StatusOr<std::set<const client::OwedRow*>> WithPresentKeys(Postgres& postgres,
                                                                 const EntityTable& table,
                                                                 const OwedRows& rows) {
  OwedRows asked;
  std::vector<Row> keys;
  for (const client::OwedRow* const row : rows) {
    std::optional<Row> key = row->ended.empty() ? std::nullopt : KeyRowOf(table, row->key);
    if (key) asked.push_back(row), keys.push_back(*std::move(key));
  }
  RowStatements::List list;
  for (const Row& key : keys) list.push_back(&key);
  const absl::StatusOr<std::vector<bool>> found = FindRows(postgres, table, list);
  if (!found.ok() && !SqlState(found.status()).starts_with("22")) return found.status();
  std::set<const client::OwedRow*> present;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (!found.ok() || (*found)[i]) present.insert(asked[i]);
  }
  return present;
}

// No index has the ids. If the table is too large for a quick search, all count as present. So
// they do if it has partitions, since a row gets a new id when it moves to another one.
absl::StatusOr<std::set<std::string>> PresentIds(Postgres& postgres, const EntityTable& table,
                                                 const std::set<std::string>& ids) {
  if (ids.empty()) return ids;
  const absl::StatusOr<Rows> partitioned = postgres.Query(
      absl::StrCat(
          "SELECT FROM pg_catalog.pg_class WHERE relkind = 'p' AND oid = pg_catalog.to_regclass(",
          postgres.Quote(QuotedTable(table.relation())), ")"),
      "look for the partitions of a table");
  if (!partitioned.ok()) return partitioned.status();
  if (partitioned->size() > 0) return ids;
  const std::string id = Postgres::QuoteName(table.mapping().row_id);
  const auto add = [&](std::string* out, const std::string& each) { *out += postgres.Quote(each); };
  const absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat("SET LOCAL statement_timeout = ", kFindIdsLimitMs, "; SELECT ",
                                  id, " FROM ", QuotedTable(table.relation()), " WHERE ", id,
                                  "::text IN (", absl::StrJoin(ids, ",", add), ")"),
                     "look for rows that have another key now");
  if (SqlState(rows.status()) == "57014") return ids;
  if (!rows.ok()) return rows.status();
  std::set<std::string> present;
  for (int i = 0; i < rows->size(); ++i) present.emplace(rows->text(i, 0));
  return present;
}

// The stream has not shown the deletion of its row, or it has shown what may be a changed key.
bool MayOutliveKey(const client::EndedDrafts& ended) { return ended.pending && ended.by_copy; }

// An adoption ends the columns that its drafts will overwrite. Most are only spelled differently.
absl::StatusOr<client::Item> LostValues(DraftCasts& casts, const EntityTable& table,
                                        const client::OwedRow& row,
                                        const client::EndedDrafts& ended) {
  client::Item lost = ended.values;
  if (ended.pending || ended.row != row.row) return lost;
  for (const EntityTable::Field& field : table.fields()) {
    const client::Value* const draft = row.values.Find(field.attribute);
    const client::Value* const column = ended.values.Find(field.attribute);
    if (draft == nullptr || column == nullptr) continue;
    const absl::StatusOr<bool> same = casts.Gives(field, *draft, *column);
    if (!same.ok()) return same.status();
    if (*same) lost.Apply({{field.attribute, std::nullopt}});
  }
  return lost;
}

}  // namespace

absl::Status KeepEnded(Postgres& postgres, const EntityTable& table, const OwedRows& rows) {
  const auto present = WithPresentKeys(postgres, table, rows);
  if (!present.ok()) return present.status();
  std::set<std::string> ids;
  for (const client::OwedRow* const row : rows) {
    for (const client::EndedDrafts& ended : row->ended) {
      if (MayOutliveKey(ended) && !present->contains(row) && !ended.row.empty())
        ids.insert(ended.row);
    }
  }
  const absl::StatusOr<std::set<std::string>> moved = PresentIds(postgres, table, ids);
  if (!moved.ok()) return moved.status();
  std::vector<EndedEntry> entries;
  DraftCasts casts(postgres, table);
  for (const client::OwedRow* const row : rows) {
    for (const client::EndedDrafts& ended : row->ended) {
      const bool held = present->contains(row) || (ended.pending && moved->contains(ended.row));
      const Keeping keeping = held                   ? Keeping::kHeld
                              : MayOutliveKey(ended) ? Keeping::kKept
                                                     : Keeping::kSevenDays;
      absl::StatusOr<client::Item> values = LostValues(casts, table, *row, ended);
      if (!values.ok()) return values.status();
      if (values->empty() && !(held && ended.pending)) continue;
      // A copy may bring a save that is newer than these drafts, and older than their end.
      entries.push_back({0, keeping, KeyItemOf(table.mapping(), row->key),
                         ended.by_copy ? 0 : ended.at, *std::move(values), ended.removed});
    }
  }
  return AddEnded(postgres, table.mapping().into, entries);
}

}  // namespace fastpath::hybrid
