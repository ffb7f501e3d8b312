#include "client/hybrid/verify/pages.h"

#include <cmath>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/verify/view.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kPageBlocks = 64;    // PostgreSQL sorts their rows for each page.
constexpr uint64_t kHashes = 1u << 30;  // A sample has the keys whose hash is below a limit.

std::string BlockStart(uint64_t block) { return absl::StrCat("(", block, ",0)"); }

}  // namespace

absl::Status TablePages::BeginPage() {
  std::vector<std::string> tests = {"true"};
  if (sample_.part < 1) {
    tests.push_back(absl::StrCat("pg_catalog.hashtextextended(ROW(",
                                 SqlColumns(reader_.relation(), reader_.keys().columns()),
                                 ")::text, ", static_cast<int64_t>(sample_.seed >> 1), ") & ",
                                 kHashes - 1, " < ", std::llround(sample_.part * kHashes)));
  }
  std::string order = SqlColumns(table_.relation, table_.key);
  if (by_blocks()) {
    if (!blocks_) {
      const absl::StatusOr<uint64_t> blocks = ReadBlocks(postgres_, table_.relation.id);
      if (!blocks.ok()) return blocks.status();
      blocks_ = *blocks;
    }
    order = "ctid, tableoid";
    const std::string from = last_.empty() ? BlockStart(0) : last_[0];
    end_block_ = NumberOf<uint64_t>(std::string_view(from).substr(1)) + kPageBlocks;
    tests.push_back(absl::StrCat("ctid >= ", postgres_.Quote(from), " AND ctid < ",
                                 postgres_.Quote(BlockStart(end_block_))));
  }
  if (!last_.empty()) {
    tests.push_back(absl::StrCat("(", order, ") > (", SqlValues(postgres_, last_), ")"));
  }
  std::string sql = absl::StrCat(reader_.Select(), " WHERE ", absl::StrJoin(tests, " AND "));
  if (!order.empty()) absl::StrAppend(&sql, " ORDER BY ", order, " LIMIT ", page_rows_);
  in_page_ = true;
  read_ = 0;
  return postgres_.BeginRows(sql, absl::StrCat("read the rows of ", QuotedTable(table_.relation)));
}

void TablePages::EndPage() {
  in_page_ = false;
  if (!by_blocks()) {
    done_ = table_.key.empty() || read_ < page_rows_;
  } else if (read_ < page_rows_) {
    last_ = {BlockStart(end_block_), "0"};
    done_ = end_block_ >= blocks_;
  }
}

absl::StatusOr<std::optional<Rows>> TablePages::Next() {
  if (!in_page_) {
    if (absl::Status status = BeginPage(); !status.ok()) return status;
  }
  absl::StatusOr<std::optional<Rows>> next = postgres_.NextRow();
  if (!next.ok()) return next;
  if (!*next) {
    EndPage();
    return next;
  }
  const Rows& row = **next;
  ++read_;
  last_.clear();
  if (by_blocks()) last_ = {std::string(row.text(0, 1)), std::string(row.text(0, 0))};
  for (const size_t column : table_.key) {
    last_.emplace_back(row.text(0, RowReader::kVersionColumns + static_cast<int>(column)));
  }
  return next;
}

}  // namespace fastpath::hybrid
