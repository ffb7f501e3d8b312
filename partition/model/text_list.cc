#include "partition/model/text_list.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace fastpath::model {

std::vector<std::string> SplitList(const std::vector<std::string>& texts) {
  std::vector<std::string> entries;
  for (const std::string& text : texts) {
    for (const absl::string_view part : absl::StrSplit(text, ',')) {
      const absl::string_view entry = absl::StripAsciiWhitespace(part);
      if (!entry.empty()) entries.emplace_back(entry);
    }
  }
  return entries;
}

std::vector<std::string> SplitWords(const std::string& text) {
  std::string plain = text;
  for (const char* space : {"\u0085", "\u00a0", "\u1680", "\u2000", "\u2001", "\u2002", "\u2003",
                            "\u2004", "\u2005", "\u2006", "\u2007", "\u2008", "\u2009", "\u200a",
                            "\u200b", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000", "\ufeff"}) {
    absl::StrReplaceAll({{space, " "}}, &plain);
  }
  return absl::StrSplit(plain, absl::ByAnyChar(", \t\n\v\f\r"), absl::SkipEmpty());
}

}  // namespace fastpath::model
