#include "client/cli/assignment.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/key_text.h"
#include "client/cli/surprises.h"
#include "client/formats/csv_column.h"
#include "client/formats/spelling.h"
#include "partition/model/encoded.h"

namespace fastpath::client::cli {
namespace {

bool LooksLikeConstant(const std::string& word) {
  for (const char* constant : {"true", "false", "null", "none", "nil", "undefined", "nan"}) {
    if (absl::EqualsIgnoreCase(word, constant)) return true;
  }
  return formats::PlainDigits(word, formats::Decimal::kPoint) ||
         formats::PlainDigits(word, formats::Decimal::kComma) || model::Number::Parse(word).ok();
}

// Such as "stock-1", "price * 2", ":v", "@file", "1,b=2" and "list_append(a, b)".
bool LooksLikeExpression(const std::string& path, const std::string& word) {
  if (absl::StrContains(":@$+", word[0]) || word.find_first_of("=<>*") != std::string::npos) {
    return true;
  }
  for (const char* part : {" + ", " - ", "_append(", "_exists(", "size(", "()"}) {
    if (absl::StrContains(word, part)) return true;
  }
  const size_t plus = word.find('+');
  if (plus != std::string::npos && model::Number::Parse(word.substr(plus + 1)).ok()) return true;
  if (!word.starts_with(path)) return false;
  const std::string_view rest = formats::WithoutBlanks(std::string_view(word).substr(path.size()));
  return !rest.empty() && absl::StrContains("+-/|", rest[0]);
}

}  // namespace

std::optional<Assignment> ParseAssignment(const Context& context, std::string_view option,
                                          const std::string& text) {
  const bool tests = option == "--if" || option == "--filter";
  const char* other = tests ? "--where takes other conditions" : "--add and --update compute";
  const size_t equals = text.find('=');
  const std::string path(absl::StripAsciiWhitespace(text.substr(0, equals)));
  if (equals == std::string::npos || path.empty()) {
    PrintError(absl::StrCat(std::string(option), ": \"", text, "\" is not PATH=JSON. ", other));
    return std::nullopt;
  }
  const std::string what = absl::StrCat(std::string(option), " ", path);
  absl::StatusOr<Value> value =
      formats::JsonParser().ParseValue(text.substr(equals + 1), context.dialect());
  if (value.ok()) {
    WarnIfTyped(context, what, *value);
    return Assignment{path, *std::move(value)};
  }
  const std::string word(formats::WithoutBlanks(std::string_view(text).substr(equals + 1)));
  const bool bare = (tests || option == "--set") && !context.typed && !IsQuotedOrBracketed(word);
  if (bare && !word.empty() && model::IsUtf8(word) && !LooksLikeConstant(word) &&
      !LooksLikeExpression(path, word)) {
    return Assignment{path, Value::String(word)};
  }
  PrintError(absl::StrCat(what, ": ", value.status().message()));
  if (bare) {
    const std::string quoted = absl::StrCat(path, "=", JsonWriter().String(word).text());
    PrintNote(absl::StrCat("If that is a string, write ", WordForShell(quoted), ". ", other));
  }
  return std::nullopt;
}

}  // namespace fastpath::client::cli
