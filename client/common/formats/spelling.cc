#include "client/common/formats/spelling.h"

#include <algorithm>
#include <clocale>
#include <cwctype>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "partition/model/encoded.h"

namespace fastpath::client::formats {
namespace {

// After ASCII's: the no-break space, the zero-width space, and a stray byte order mark.
constexpr std::string_view kBlanks[] = {" ", "\t", "\r", "\n", "\u00a0", "\u200b", "\ufeff"};

// As spreadsheets and databases write them, in the form that Essence gives.
constexpr std::u32string_view kTotalWords[] = {
    U"total",   U"totals", U"sum",         U"sums",           U"subtotal", U"grandtotal",
    U"summe",   U"gesamt", U"gesamtsumme", U"gesamtergebnis", U"ergebnis", U"totale",
    U"totales", U"totaux", U"totaal",      U"somme",          U"suma",     U"summa",
    U"soma",    U"razem",  U"celkem",      U"toplam",         U"итого",    U"всего",
    U"合計",    U"合计",   U"总计",        U"総計",           U"합계"};
constexpr size_t kLabelLimitBytes = 48;

char32_t LowerCase(char32_t character) {
  static const locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  return unicode == nullptr ? std::towlower(character) : towlower_l(character, unicode);
}

// The characters that tell a name from others, in lower case. Requires UTF-8.
std::u32string Essence(std::string_view name) {
  std::u32string characters;
  for (const unsigned char byte : WithoutBlanks(name)) {
    if ((byte & 0xc0) == 0x80) {
      characters.back() = characters.back() << 6 | (byte & 0x3f);
    } else {
      characters += static_cast<char32_t>(byte & (byte < 0x80 ? 0x7f : byte < 0xe0 ? 0x1f : 0x0f));
    }
  }
  std::erase_if(characters,
                [](char32_t c) { return c == ' ' || c == U'\u00a0' || c == '_' || c == '-'; });
  std::transform(characters.begin(), characters.end(), characters.begin(), LowerCase);
  return characters;
}

}  // namespace

std::string_view WithoutBlanks(std::string_view text) {
  const auto is_visible = [](char c) { return absl::ascii_isgraph(c); };
  for (size_t before = 0; before != text.size();) {
    if (text.empty() || (is_visible(text.front()) && is_visible(text.back()))) break;
    before = text.size();
    for (const std::string_view blank : kBlanks) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

bool IsComment(std::string_view text) { return text.starts_with('#') || text.starts_with("//"); }

TotalLabel TotalLabelOf(std::string_view cell) {
  if (cell.size() > kLabelLimitBytes || !model::IsUtf8(cell)) return TotalLabel::kNone;
  if (cell == "All") return TotalLabel::kWhole;  // The margin of a data frame's pivot table.
  const std::vector<std::string> words =
      absl::StrSplit(std::string(cell), absl::ByAnyChar(" :.*=()"), absl::SkipEmpty());
  const auto is_total = [](std::string_view word) {
    return std::ranges::count(kTotalWords, std::u32string_view(Essence(word))) > 0;
  };
  if (std::ranges::none_of(words, is_total)) return TotalLabel::kNone;
  return is_total(absl::StrJoin(words, "")) ? TotalLabel::kWhole : TotalLabel::kPart;
}

bool AreAlike(std::string_view a, std::string_view b) {
  if (a == b) return true;
  if (!model::IsUtf8(a) || !model::IsUtf8(b)) return false;
  const std::u32string essence = Essence(a);
  return !essence.empty() && essence == Essence(b);
}

absl::StatusOr<std::vector<int>> MatchColumns(const std::vector<std::string>& columns,
                                              const std::vector<std::string>& wanted) {
  std::vector<int> found;
  for (const std::string& name : wanted) {
    const auto exact = std::find(columns.begin(), columns.end(), name);
    int match = exact == columns.end() ? -1 : static_cast<int>(exact - columns.begin());
    for (size_t i = 0; exact == columns.end() && i < columns.size(); ++i) {
      const bool taken = std::find(wanted.begin(), wanted.end(), columns[i]) != wanted.end();
      if (taken || !AreAlike(columns[i], name)) continue;
      if (match >= 0) {
        return absl::InvalidArgumentError(absl::StrCat("both the columns \"", columns[match],
                                                       "\" and \"", columns[i], "\" can mean \"",
                                                       name, "\": spell one of them exactly so"));
      }
      match = static_cast<int>(i);
    }
    const auto rival = std::find(found.begin(), found.end(), match);
    if (match >= 0 && rival != found.end()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the column \"", columns[match], "\" can mean both \"", wanted[rival - found.begin()],
          "\" and \"", name, "\": spell it exactly as one of them"));
    }
    found.push_back(match);
  }
  return found;
}

}  // namespace fastpath::client::formats
