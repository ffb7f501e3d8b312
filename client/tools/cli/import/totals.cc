#include "client/tools/cli/import/totals.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "client/common/formats/csv_column.h"
#include "client/common/formats/spelling.h"
#include "partition/model/key_schema.h"

namespace fastpath::client::cli {
namespace {

using model::Value;

constexpr size_t kSummedColumnsLimit = 256;
constexpr size_t kSummedNameLimitBytes = 255;
constexpr size_t kAmountLimitBytes = 40;
constexpr size_t kNamesLimit = 16;
// A sum may differ by the rounding of its terms, but at most by this share.
constexpr double kLabelledSlack = 0.02;
constexpr double kUnlabelledSlack = 0.0005;
constexpr double kFloatingPointSlack = 1e-12;
// Small numbers often add up by chance, as 1, 2 and 3 do. So a row without a label needs this many
// terms, and this many digits that agree. A text that it leaves out counts as two digits.
constexpr uint64_t kUnlabelledTerms = 3;
constexpr int kUnlabelledDigits = 4;

constexpr const char* kSummaryWords[] = {
    "average", "averages", "avg",      "mean",  "median",    "min",        "minimum",
    "max",     "maximum",  "count",    "stdev", "stddev",    "mittelwert", "durchschnitt",
    "anzahl",  "moyenne",  "promedio", "media", "gemiddelde"};

bool IsSummaryLabel(std::string_view cell) {
  const std::string word(formats::WithoutBlanks(cell.substr(0, cell.find_first_of(":.("))));
  return std::ranges::any_of(
      kSummaryWords, [&](const char* known) { return absl::EqualsIgnoreCase(word, known); });
}

std::optional<TotalsWatch::Amount> AmountOfDigits(const std::string& plain) {
  TotalsWatch::Amount amount;
  if (!absl::SimpleAtod(plain, &amount.value)) return std::nullopt;
  if (const size_t point = plain.find('.'); point != std::string::npos) {
    amount.unit = std::pow(10.0, -static_cast<double>(plain.size() - point - 1));
  }
  const std::string digits = absl::StrReplaceAll(plain, {{".", ""}, {"-", ""}});
  if (const size_t first = digits.find_first_not_of('0'); first != std::string::npos) {
    amount.digits = static_cast<int>(digits.find_last_not_of('0') - first + 1);
  }
  return amount;
}

// Amounts such as "$1,200.50" and "7,25 €" are imported as texts, but they are totalled too.
std::optional<TotalsWatch::Amount> AmountOf(const Value& value) {
  if (value.is(model::Type::kNumber)) return AmountOfDigits(value.number().ToString());
  if (!value.is(model::Type::kString) || value.text().size() > kAmountLimitBytes ||
      std::ranges::any_of(value.text(), absl::ascii_isalpha)) {
    return std::nullopt;
  }
  const std::string cell = absl::StrReplaceAll(
      value.text(),
      {{"$", ""}, {"€", ""}, {"£", ""}, {"¥", ""}, {"%", ""}, {" ", ""}, {"\u00a0", ""}});
  std::optional<std::string> plain = formats::PlainDigits(cell, formats::Decimal::kPoint);
  if (!plain) plain = formats::PlainDigits(cell, formats::Decimal::kComma);
  return plain ? AmountOfDigits(*plain) : std::nullopt;
}

}  // namespace

TotalsWatch::Kind TotalsWatch::See(const formats::Record& record) {
  Row row = RowOf(record);
  if (++records_ == 1 && row.only_says_total) first_ = row;
  if (row.amounts.empty()) return Kind::kFootnote;
  if (row.says_summary && (last_.says_total || last_.lacks_key) && TotalledColumn())
    return Kind::kSummary;
  names_before_ = last_.names;
  place_of_last_ = records_;
  AddUp(std::exchange(last_, std::move(row)));
  return Kind::kCounted;
}

TotalsWatch::Row TotalsWatch::RowOf(const formats::Record& record) const {
  const model::KeySchema keys(table_);
  Row row;
  size_t key_cells = 0;
  for (const auto& [name, value] : record.item.ok() ? *record.item : record.cells) {
    const bool text = value.is(model::Type::kString);
    if (value.is(model::Type::kNull) || (text && formats::WithoutBlanks(value.text()).empty())) {
      continue;
    }
    const formats::TotalLabel label =
        text ? formats::TotalLabelOf(value.text()) : formats::TotalLabel::kNone;
    row.says_total = row.says_total || label != formats::TotalLabel::kNone;
    row.only_says_total = row.only_says_total || label == formats::TotalLabel::kWhole;
    row.says_summary = row.says_summary || (text && IsSummaryLabel(value.text()));
    if (text && value.text().size() <= kAmountLimitBytes && row.names.size() < kNamesLimit)
      row.names.push_back(value.text());
    if (keys.Has(name)) {
      ++key_cells;
    } else if (const std::optional<Amount> amount = AmountOf(value); !amount) {
      ++row.texts;
    } else if (row.amounts.size() < kSummedColumnsLimit && name.size() <= kSummedNameLimitBytes) {
      row.amounts.emplace(name, *amount);
    }
  }
  row.lacks_key = key_cells < keys.All().size();
  return row;
}

void TotalsWatch::AddUp(const Row& row) {
  if (row.amounts.empty()) return;
  ++rows_;
  if (row.says_total) ++rows_that_say_total_;
  fewest_texts_ = std::min(fewest_texts_, row.texts);
  for (const auto& [name, amount] : row.amounts) {
    if (amount.value == 0 || (sums_.size() == kSummedColumnsLimit && !sums_.contains(name))) {
      continue;
    }
    Sum& sum = sums_[name];
    sum.all += amount.value;
    if (row.says_total || row.says_summary) sum.subtotals += amount.value;
    sum.magnitude += std::abs(amount.value);
    sum.unit = std::min(sum.unit, amount.unit);
    ++sum.terms;
    sum.section += amount.value;
    ++sum.section_terms;
  }
  if (!row.says_total) return;
  for (auto& [name, sum] : sums_) {
    sum.section = 0;
    sum.section_terms = 0;
  }
}

// Whether the last row has the column's sum.
bool TotalsWatch::IsSum(const std::string& column, uint64_t least_terms, double slack) const {
  const auto found = sums_.find(column);
  if (found == sums_.end() || found->second.terms < least_terms) return false;
  const Sum& sum = found->second;
  const Amount& total = last_.amounts.at(column);
  const double rounding = (static_cast<double>(sum.terms) * sum.unit + total.unit) / 2;
  const double allowed =
      std::min(rounding, slack * std::abs(total.value)) + kFloatingPointSlack * sum.magnitude;
  return std::abs(sum.all - total.value) <= allowed ||
         (sum.subtotals != 0 && std::abs(sum.all - sum.subtotals - total.value) <= allowed);
}

std::optional<std::string> TotalsWatch::SubtotalledColumn() const {
  if (!last_.says_total) return std::nullopt;
  // One row proves little, unless the label names its group, or is nothing but a label.
  const bool names_group = std::ranges::any_of(last_.names, [&](const std::string& label) {
    return formats::TotalLabelOf(label) == formats::TotalLabel::kPart &&
           std::ranges::any_of(names_before_, [&](const std::string& group) {
             return label.starts_with(group + " ") || label.ends_with(" " + group);
           });
  });
  const uint64_t least_terms = names_group || last_.only_says_total ? 1 : 2;
  for (const auto& [name, amount] : last_.amounts) {
    const auto sum = sums_.find(name);
    if (sum != sums_.end() && sum->second.section_terms >= least_terms &&
        std::abs(sum->second.section - amount.value) < amount.unit / 2) {
      return name;
    }
  }
  return std::nullopt;
}

std::optional<std::string> TotalsWatch::ColumnTotalledFirst() const {
  for (const auto& [name, amount] : first_.amounts) {
    const auto sum = sums_.find(name);
    const auto last = last_.amounts.find(name);
    if (sum == sums_.end() || sum->second.terms < 2) continue;
    const bool counts = last != last_.amounts.end() && !last_.says_total;
    const double rest = sum->second.all - sum->second.subtotals + (counts ? last->second.value : 0);
    if (std::abs(rest - amount.value) < amount.unit / 2) return name;
  }
  return std::nullopt;
}

// With a label or without a key, one sum is enough: other columns may have means. Any other row
// must consist of sums. A word that most rows have is no label.
std::optional<std::string> TotalsWatch::TotalledColumn() const {
  if (std::optional<std::string> column = SubtotalledColumn()) return column;
  const bool labelled = last_.says_total && 2 * rows_that_say_total_ <= rows_;
  if (labelled || last_.lacks_key) {
    for (const auto& [name, amount] : last_.amounts) {
      if (IsSum(name, last_.only_says_total ? 1 : 2, kLabelledSlack)) return name;
      const bool counts_rows = amount.value == static_cast<double>(place_of_last_ - 1);
      if (last_.only_says_total && place_of_last_ > 2 && counts_rows) return name;
    }
    return std::nullopt;
  }
  std::optional<std::string> column;
  std::set<double> totals;  // A column that repeats another proves nothing more.
  int digits = last_.texts < fewest_texts_ ? 2 : 0;
  for (const auto& [name, amount] : last_.amounts) {
    if (amount.value == 0 && !sums_.contains(name)) continue;
    if (!IsSum(name, 1, kUnlabelledSlack)) return std::nullopt;
    if (sums_.at(name).terms < kUnlabelledTerms || !totals.insert(amount.value).second) continue;
    digits += amount.digits;
    column = name;
  }
  return digits >= kUnlabelledDigits ? column : std::nullopt;
}

}  // namespace fastpath::client::cli
