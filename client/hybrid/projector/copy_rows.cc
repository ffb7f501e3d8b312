#include "client/hybrid/projector/copy_rows.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/sweep.h"

namespace fastpath::hybrid {
namespace {

constexpr char kUndoFailure[] = "ROLLBACK TO SAVEPOINT fastpath_rows";
constexpr int kRootsAtOnce = 500;

absl::StatusOr<std::vector<Texts>> RootsAfter(Postgres& postgres, const JoinPlan& plan,
                                              const Texts& after) {
  const auto list = [](const Texts& texts, std::string (*quote)(std::string_view)) {
    return absl::StrJoin(texts, ", ",
                         [&](std::string* out, const std::string& text) { *out += quote(text); });
  };
  const std::string names = list(plan.key, SqlName);
  const std::string table = SqlTable(plan.tables[0].relation);
  const std::string where =
      after.empty() ? "" : absl::StrCat(" WHERE (", names, ") > (", list(after, SqlText), ")");
  const absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat(kUndoFailure, "; SELECT ", names, " FROM ", table, where,
                                  " ORDER BY ", names, " LIMIT ", kRootsAtOnce),
                     absl::StrCat("read the keys of ", table));
  if (!rows.ok()) return rows.status();
  std::vector<Texts> keys(static_cast<size_t>(rows->size()));
  for (int row = 0; row < rows->size(); ++row) {
    for (int i = 0; i < rows->columns(); ++i) keys[row].emplace_back(rows->text(row, i));
  }
  return keys;
}

}  // namespace

absl::Status ExpectFailingRows(Postgres& postgres) {
  return postgres.Query("SAVEPOINT fastpath_rows", "prepare a snapshot").status();
}

absl::Status CopyRows::Submit(Row row) const {
  if (absl::Status status = WaitForRoom(projector, binding->name(), stop); !status.ok())
    return status;
  return SubmitNow(std::move(row));
}

absl::Status CopyRows::SubmitNow(Row row) const {
  RowChange change;
  change.relation = binding->relation.id;
  change.now = std::move(row);
  const std::vector<std::string> names = binding->mapping.RowNames(change);
  absl::StatusOr<std::vector<client::Projection>> rows =
      binding->mapping.Projections(change, position);
  if (absl::IsInvalidArgument(rows.status())) {
    projector.SetCopiedAside({binding->name(), names.front(), position, Words(rows.status()),
                              HashesOf(binding->mapping, change)},
                             KeyOfRow(binding, change.now), done);
    return absl::OkStatus();
  }
  if (!rows.ok()) return rows.status();
  for (client::Projection& each : *rows) {
    PartialRowPtr key = each.drafts ? KeyOfRow(binding, change.now) : nullptr;
    projector.Submit({{.row = std::move(each), .names = names, .key = std::move(key)}}, done);
  }
  return absl::OkStatus();
}

absl::StatusOr<CopyRows::Page> CopyRows::PastFailures(Postgres& postgres, const JoinPlan& plan,
                                                      const Texts& after) const {
  // The failed statement may still owe its end.
  if (const auto end = postgres.NextRow(); !end.ok()) return end.status();
  const absl::StatusOr<std::vector<Texts>> keys = RootsAfter(postgres, plan, after);
  if (!keys.ok()) return keys.status();
  Page page;
  if (keys->empty()) return page;
  const auto take = [&](const std::vector<Texts>&, std::vector<Row> rows) {
    absl::Status status;
    for (size_t i = 0; i < rows.size() && status.ok(); ++i) status = Submit(std::move(rows[i]));
    page.rows += rows.size();
    return status;
  };
  const auto fail = [&](const Texts& key, const absl::Status& why) {
    if (absl::Status status = WaitForRoom(projector, binding->name(), stop); !status.ok())
      return status;
    const RowChange row = DeletionOf(plan, key);
    projector.SetCopiedAside({binding->name(), binding->mapping.RowNames(row).front(), position,
                              Words(why), HashesOf(binding->mapping, row)},
                             KeyOfRow(binding, *row.old), done);
    ++page.rows;
    return absl::OkStatus();
  };
  const absl::Status status =
      QueryRows{plan, binding->name(), take, fail, kUndoFailure}.Read(postgres, *keys);
  if (!status.ok()) return status;
  if (keys->size() == kRootsAtOnce) page.last = keys->back();
  return page;
}

}  // namespace fastpath::hybrid
