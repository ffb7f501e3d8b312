#include "client/hybrid/projector/query_rows.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/rows/binding.h"

namespace fastpath::hybrid {

bool RowIsAtFault(const absl::Status& status) {
  static constexpr std::array<std::string_view, 5> kClasses = {"21", "22", "38", "39", "P0"};
  const std::string state = SqlState(status);
  return std::any_of(kClasses.begin(), kClasses.end(),
                     [&](std::string_view code) { return state.starts_with(code); });
}

Texts KeyTexts(const Rows& rows, int row) {
  Texts key;
  for (Datum& datum : RowOf(rows, row)) key.push_back(std::move(datum.text));
  return key;
}

RowChange DeletionOf(const JoinPlan& plan, const Texts& key) {
  RowChange change;
  change.kind = RowChange::Kind::kDelete;
  change.relation = plan.result.id;
  change.old_is_key = true;
  change.old.emplace(plan.result.columns.size());
  for (size_t i = 0; i < key.size(); ++i) {
    (*change.old)[plan.key_places[i]] = Datum::Of(key[i]);
  }
  return change;
}

absl::Status QueryRows::Read(Postgres& postgres, const std::vector<Texts>& keys) const {
  const std::string trying = absl::StrCat("run the query of mapping \"", mapping, "\"");
  const absl::StatusOr<Rows> rows =
      postgres.Query(InZone(plan.result.time_zone) + SqlOfResult(plan, keys), trying);
  if (rows.ok()) return take(keys, *rows);
  if (!RowIsAtFault(rows.status())) return rows.status();
  if (after_failure != nullptr) {
    if (const auto undone = postgres.Query(after_failure, trying); !undone.ok())
      return undone.status();
  }
  if (keys.size() == 1) return fail(keys[0], rows.status());
  const auto middle = keys.begin() + static_cast<ptrdiff_t>(keys.size() / 2);
  const absl::Status status = Read(postgres, {keys.begin(), middle});
  return status.ok() ? Read(postgres, {middle, keys.end()}) : status;
}

}  // namespace fastpath::hybrid
