#include "client/tools/cli/assignment.h"

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/csv_column.h"
#include "client/common/formats/spelling.h"
#include "client/tools/cli/key_text.h"
#include "client/tools/cli/surprises.h"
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
  for (const char* part : {" + ", " - ", " AND ", " OR ", "_append(", "_exists(", "size(", "()"}) {
    if (absl::StrContains(word, part)) return true;
  }
  const size_t plus = word.find('+');
  if (plus != std::string::npos && model::Number::Parse(word.substr(plus + 1)).ok()) return true;
  if (!word.starts_with(path)) return false;
  const std::string_view rest = formats::WithoutBlanks(std::string_view(word).substr(path.size()));
  return !rest.empty() && absl::StrContains("+-/|", rest[0]);
}

bool IsTest(std::string_view option) { return option == "--if" || option == "--filter"; }

std::optional<Value> ValueOfAssignment(const Context& context, std::string_view option,
                                       const AssignmentText& parts) {
  const auto& [path, sign, text] = parts;
  const char* other = IsTest(option) ? "--where takes other conditions" : "--update computes";
  if (sign.empty() || path.empty()) {
    PrintError(absl::StrCat(std::string(option), ": \"", path, sign, text, "\" is not PATH=JSON. ",
                            other));
    return std::nullopt;
  }
  const std::string what = absl::StrCat(std::string(option), " ", path);
  absl::StatusOr<Value> value = formats::JsonParser().ParseValue(text, context.dialect());
  if (value.ok()) {
    if (!Passes(CheckNotTyped(context, what, *value, text))) return std::nullopt;
    return *std::move(value);
  }
  const std::string word(formats::WithoutBlanks(text));
  const bool bare = (IsTest(option) || (option == "--set" && sign == "=")) && !context.typed &&
                    !IsQuotedOrBracketed(word);
  if (bare && !word.empty() && model::IsUtf8(word) && !LooksLikeConstant(word) &&
      !LooksLikeExpression(path, word)) {
    return Value::String(word);
  }
  if (bare && context.only_reads && !word.empty() && model::IsUtf8(word)) {
    PrintHint(absl::StrCat(what, ": ", JsonWriter().String(word).text(), " is a string. ", other));
    return Value::String(word);
  }
  PrintError(absl::StrCat(what, ": ", value.status().message()));
  if (bare) {
    const std::string quoted = absl::StrCat(path, sign, JsonWriter().String(word).text());
    PrintNote(absl::StrCat("If that is a string, write ", WordForShell(quoted), ". ", other));
  }
  return std::nullopt;
}

}  // namespace

AssignmentText CutAssignment(std::string_view option, const std::string& text) {
  static const std::vector<std::string> kOfTests = {"==", "!=", "<>", "<=", ">=", "<", ">", "="};
  static const std::vector<std::string> kOfChanges = {"+=", "-=", "="};
  for (size_t at = 0; at < text.size(); ++at) {
    for (const std::string& sign : IsTest(option) ? kOfTests : kOfChanges) {
      if (text.compare(at, sign.size(), sign) != 0) continue;
      return {std::string(absl::StripAsciiWhitespace(text.substr(0, at))), sign,
              text.substr(at + sign.size())};
    }
  }
  return {text, "", ""};
}

std::optional<Condition> ParseTest(const Context& context, std::string_view option,
                                   const std::string& text) {
  const AssignmentText parts = CutAssignment(option, text);
  const std::optional<Value> value = ValueOfAssignment(context, option, parts);
  if (!value) return std::nullopt;
  const Attr left(parts.path);
  const Literal right(*value);
  if (parts.sign == "<") return left < right;
  if (parts.sign == "<=") return left <= right;
  if (parts.sign == ">") return left > right;
  if (parts.sign == ">=") return left >= right;
  return parts.sign.starts_with('=') ? left == right : left != right;
}

bool LosesSpelling(const AssignmentText& parts) {
  const std::string word(formats::WithoutBlanks(parts.value));
  const absl::StatusOr<model::Number> number = model::Number::Parse(word);
  return parts.sign == "=" && number.ok() && number->ToString() != word;
}

bool AddChange(const Context& context, std::string_view option, const std::string& text,
               Update& update) {
  const AssignmentText parts = CutAssignment(option, text);
  const std::optional<Value> value = ValueOfAssignment(context, option, parts);
  if (!value) return false;
  if (parts.sign == "=") {
    if (option == "--set") update.Set(parts.path, Literal(*value));
    if (option == "--add") update.Add(parts.path, *value);
    if (option == "--delete") update.Delete(parts.path, *value);
    return true;
  }
  if (option == "--delete" || !value->is(model::Type::kNumber)) {
    PrintError(absl::StrCat(std::string(option), " ", parts.path, ": ", parts.sign,
                            " is for numbers, in --set. For sets, give --add or --delete "
                            "PATH=SET. --update computes the rest"));
    return false;
  }
  const model::Number& amount = value->number();
  update.Add(parts.path,
             parts.sign == "+=" ? amount : *model::Number::Subtract(model::Number(), amount));
  return true;
}

}  // namespace fastpath::client::cli
