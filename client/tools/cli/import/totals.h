// Notices a last row that only totals the rows above it, and subtotals, as in many spreadsheets. It
// keeps one row and two sums for each column, whatever the size of the file. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "client/common/formats/record.h"
#include "partition/api.pb.h"

namespace fastpath::client::cli {

class TotalsWatch {
 public:
  explicit TotalsWatch(const api::Table& table) : table_(table) {}  // The table outlives it.

  enum class Kind {
    kCounted,
    kFootnote,  // It has no amount.
    kSummary,   // Such as "Average" below the totals. It does not count either.
  };
  Kind See(const formats::Record& record);  // Takes each record of one file, also the wrong ones.
  // A column whose sum the last row so far has, if that row is such a total.
  std::optional<std::string> TotalledColumn() const;
  // Likewise if it is labelled as a total, and has the sum of the rows since the previous label.
  // Such a row is no item wherever it stands.
  std::optional<std::string> SubtotalledColumn() const;

  // These two are for a first row that is labelled as a total, as SQL's ROLLUP may place it.
  bool AtLabelledFirstRow() const { return records_ == 1 && last_.only_says_total; }
  std::optional<std::string> ColumnTotalledFirst() const;

  struct Amount {
    double value = 0;
    double unit = 1;  // The value of its last decimal place.
    int digits = 0;   // Without zeros at either end.
  };

 private:
  struct Row {
    std::map<std::string, Amount> amounts;
    size_t texts = 0;                // Cells that are neither keys nor amounts.
    std::vector<std::string> names;  // Its first short texts, such as "Bonn" or "Bonn Total".
    bool says_total = false;
    bool only_says_total = false;
    bool says_summary = false;
    bool lacks_key = false;
  };
  struct Sum {
    double all = 0;
    double subtotals = 0;  // The part of `all` from rows that say "total" or "average".
    double magnitude = 0;  // The sum without signs.
    double unit = 1;       // The finest of the amounts.
    uint64_t terms = 0;    // Amounts other than 0.
    double section = 0;    // The part of `all` since the last row that says "total".
    uint64_t section_terms = 0;
  };

  Row RowOf(const formats::Record& record) const;
  void AddUp(const Row& row);
  bool IsSum(const std::string& column, uint64_t least_terms, double slack) const;

  const api::Table& table_;
  Row last_;
  // The rest covers the rows before the last.
  std::map<std::string, Sum> sums_;
  uint64_t rows_ = 0;
  uint64_t rows_that_say_total_ = 0;
  uint64_t records_ = 0;                   // With the last row, and with those that have no amount.
  std::vector<std::string> names_before_;  // Those of the row before the last.
  uint64_t place_of_last_ = 0;
  Row first_;  // If it is labelled as a total.
  size_t fewest_texts_ = SIZE_MAX;
};

}  // namespace fastpath::client::cli
