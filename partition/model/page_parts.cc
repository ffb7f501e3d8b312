#include "partition/model/page_parts.h"

#include <string>
#include <utility>

namespace fastpath::model {

void MergePagePart(const api::QueryRequest& query, api::PagePart part, api::PagePart& whole) {
  if (part.rows().empty() && part.last().empty()) return;
  const auto before = [&query](const std::string& a, const std::string& b) {
    return query.reverse() ? b < a : a < b;
  };
  if (!part.last().empty() && (whole.last().empty() || before(part.last(), whole.last()))) {
    whole.set_last(part.last());
    whole.set_cut_short(part.cut_short());
  }
  auto ours = std::exchange(*whole.mutable_rows(), {});
  auto& theirs = *part.mutable_rows();
  uint64_t size_bytes = 0;
  size_t encoded_bytes = 0;
  bool full = false;
  for (int a = 0, b = 0; !full && (a < ours.size() || b < theirs.size());) {
    const bool take_ours =
        b == theirs.size() || (a < ours.size() && before(ours[a].order(), theirs[b].order()));
    api::PagePart::Row& row = take_ours ? ours[a++] : theirs[b++];
    if (!whole.last().empty() && before(whole.last(), row.order())) return;
    size_bytes += row.size_bytes();
    full = size_bytes > kPageLimitBytes && !whole.rows().empty();
    if (full) break;  // The row is left to the next page.
    encoded_bytes += row.order().size() + row.item().size();
    *whole.add_rows() = std::move(row);
    const auto rows = static_cast<size_t>(whole.rows_size());
    full =
        rows == query.limit() || rows == kPageRowsLimit || encoded_bytes >= kPageResultLimitBytes;
  }
  if (full) {
    whole.set_last(whole.rows().rbegin()->order());
    whole.set_cut_short(false);
  }
}

api::PageResult PageOfPart(const api::QueryRequest& query, api::PagePart& whole) {
  api::PageResult page;
  page.set_scanned_count(static_cast<uint32_t>(whole.rows_size()));
  for (api::PagePart::Row& row : *whole.mutable_rows()) {
    page.set_scanned_bytes(page.scanned_bytes() + row.size_bytes());
    page.set_fetched_half_units(page.fetched_half_units() + row.fetched_half_units());
    if (!row.passed()) continue;
    page.set_count(page.count() + 1);
    if (!query.count_only()) page.add_items(std::move(*row.mutable_item()));
  }
  return page;
}

}  // namespace fastpath::model
