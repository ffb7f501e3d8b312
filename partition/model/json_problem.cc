#include "partition/model/json_problem.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/model/encoded.h"
#include "partition/model/json_escapes.h"

namespace fastpath::model {
namespace {

constexpr size_t kQuotedProblemBytes = 40;

bool IsJsonSpace(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
bool IsJsonDigit(char c) { return c >= '0' && c <= '9'; }
bool IsInJsonWord(char c) {
  return IsJsonDigit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
         c == '-' || c == '+' || c == '.' || c == '$';
}

// Recursive descent that ends at the first problem.
class JsonChecker {
 public:
  JsonChecker(std::string_view text, Dialect dialect, int depth_limit)
      : text_(text), exact_(dialect == Dialect::kExact), depth_limit_(depth_limit) {}

  std::optional<JsonProblem> Run() {
    if (!IsUtf8(text_)) return NotUtf8();
    if (Value(0)) {
      SkipSpace();
      if (at_ < text_.size()) Fail(absl::StrCat(Here(), " follows the value"));
    }
    return std::move(problem_);
  }

 private:
  // At the end of the text, point to the last character, not to empty lines after it.
  bool Fail(std::string what) {
    const size_t last = Ended() ? text_.find_last_not_of(" \t\r\n") + 1 : at_;
    problem_ = JsonProblem{std::move(what), last};
    return false;
  }
  JsonProblem NotUtf8() {
    size_t low = 0;  // The longest valid prefix, ignoring a character that is cut at its end.
    for (size_t high = text_.size(); low + 1 < high;) {
      const size_t middle = low + (high - low) / 2;
      size_t cut = middle;
      while (cut > low && (static_cast<unsigned char>(text_[cut]) & 0xc0) == 0x80) --cut;
      if (cut > low && IsUtf8(text_.substr(low, cut - low))) {
        low = cut;
      } else {
        high = middle;
      }
    }
    return {"a character here is not UTF-8", low};
  }

  void SkipSpace() {
    while (at_ < text_.size() && IsJsonSpace(text_[at_])) ++at_;
  }
  char Next() const { return at_ < text_.size() ? text_[at_] : '\0'; }
  bool Ended() const { return at_ >= text_.size(); }
  bool At(std::string_view token) const { return text_.substr(at_).starts_with(token); }
  std::string_view Word() const {
    size_t end = at_;
    while (end < text_.size() && IsInJsonWord(text_[end])) ++end;
    return text_.substr(at_, end - at_);
  }
  // Describes the text at this position, for a message.
  std::string Here() const {
    if (Ended()) return "the end";
    const std::string_view word = Word();
    if (!word.empty()) return std::string(word.substr(0, kQuotedProblemBytes));
    if (Next() == '"') return "a text";
    size_t end = at_ + 1;
    while (end < text_.size() && (static_cast<unsigned char>(text_[end]) & 0xc0) == 0x80) ++end;
    return std::string(text_.substr(at_, end - at_));
  }
  // Formats a name for a message, unless it is long.
  static std::string Quoted(std::string_view name) {
    return name.size() <= kQuotedProblemBytes ? absl::StrCat("\"", std::string(name), "\"")
                                              : "a long name";
  }

  // Reports a missing value or quoted name. Returns false.
  bool NoQuotes() {
    if (Next() == '\'') return Fail("strings need double quotes, not single ones");
    if (text_.substr(at_).starts_with("\xe2\x80\x9c") ||
        text_.substr(at_).starts_with("\xe2\x80\x9d") ||
        text_.substr(at_).starts_with("\xe2\x80\x9e")) {
      return Fail("a typographic quote: strings need plain quotes (\")");
    }
    if (Next() == '/' || Next() == '#') return Fail("JSON has no comments");
    return true;
  }

  bool Value(int depth) {
    SkipSpace();
    if (Ended()) return Fail("it ends where a value is expected");
    if (depth > depth_limit_) return Fail("nested too deeply");
    const char c = Next();
    if (c == '{') return Object(depth);
    if (c == '[') return List(depth);
    if (c == '"') return Text();
    if (exact_ && At("<<")) return Set(depth);
    if (exact_ && At("b64\"")) return at_ += 3, Text();
    if (!NoQuotes()) return false;
    const std::string_view word = Word();
    if (word.empty()) return Fail(absl::StrCat("a value is missing before ", Here()));
    if (word == "true" || word == "false" || word == "null") {
      at_ += word.size();
      return true;
    }
    return IsJsonDigit(c) || c == '-' || c == '+' || c == '.' ? Number(word) : NoValue(word);
  }

  bool NoValue(std::string_view word) {
    if (word == "NaN" || word == "Infinity") {
      return Fail(absl::StrCat(std::string(word), " is not a number that an item can hold"));
    }
    if (word == "True" || word == "False" || word == "TRUE" || word == "FALSE") {
      return Fail(absl::StrCat(std::string(word), " is written ", word[0] == 'T' ? "true" : "false",
                               " in JSON"));
    }
    if (word == "None" || word == "undefined" || word == "NULL" || word == "nil") {
      return Fail(absl::StrCat(std::string(word), " is written null in JSON"));
    }
    return Fail(absl::StrCat(Here(), " is a text without its quotes"));
  }

  bool Number(std::string_view word) {
    if (word == "-Infinity" || word == "-NaN") return NoValue(word.substr(1));
    const auto wrong = [&](const char* why) {
      return Fail(absl::StrCat(Here(), " is not a number in JSON: ", why));
    };
    size_t i = word[0] == '-' ? 1 : 0;
    const auto digits = [&] {
      const size_t begin = i;
      while (i < word.size() && IsJsonDigit(word[i])) ++i;
      return i - begin;
    };
    if (word[0] == '+') return wrong("a plus sign is not allowed");
    const bool zero = i < word.size() && word[i] == '0';
    const size_t whole = digits();
    if (whole == 0) return wrong("it must begin with a digit");
    if (zero && whole > 1) return wrong("leading zeros are not allowed; a string needs quotes");
    if (i < word.size() && word[i] == '.') {
      ++i;
      if (digits() == 0) return wrong("a digit must follow the point");
    }
    if (i < word.size() && (word[i] == 'e' || word[i] == 'E')) {
      ++i;
      if (i < word.size() && (word[i] == '+' || word[i] == '-')) ++i;
      if (digits() == 0) return wrong("the exponent is missing");
    }
    if (i < word.size()) return wrong("a string needs quotes");
    at_ += word.size();
    return true;
  }

  bool Text() {
    const size_t begin = at_++;
    while (true) {
      at_ += BytesWithoutEscape(text_.substr(at_));
      if (Ended() || Next() == '"') break;
      const unsigned char c = static_cast<unsigned char>(Next());
      if (c == '\n' || c == '\r') {
        at_ = begin;
        return Fail("the text that begins here has no closing quote on its line");
      }
      if (c < 0x20) return Fail("a control character in a text: it is written \\t or \\u00..");
      if (!Escape()) return false;
      ++at_;
    }
    if (Ended()) {
      at_ = begin;
      return Fail("the text that begins here has no closing quote");
    }
    ++at_;
    return true;
  }

  // Starts at the backslash and stops at the escape's last byte.
  bool Escape() {
    const char c = at_ + 1 < text_.size() ? text_[at_ + 1] : '\0';
    if (std::string_view("\"\\/bfnrt").find(c) != std::string_view::npos && c != '\0') {
      ++at_;
      return true;
    }
    if (c != 'u') return Fail("a backslash in a text is written twice: \\\\");
    const auto hex = [this](size_t at) {
      int value = 0;
      for (size_t i = at; i < at + 4; ++i) {
        const char digit = i < text_.size() ? text_[i] : '\0';
        const size_t worth =
            std::string_view("0123456789abcdef")
                .find(digit >= 'A' && digit <= 'F' ? static_cast<char>(digit + 32) : digit);
        if (worth == std::string_view::npos || digit == '\0') return -1;
        value = value * 16 + static_cast<int>(worth);
      }
      return value;
    };
    const int unit = hex(at_ + 2);
    if (unit < 0) return Fail("\\u must be followed by four hexadecimal digits");
    const bool high = unit >= 0xd800 && unit < 0xdc00;
    const int second = high && text_.substr(at_ + 6).starts_with("\\u") ? hex(at_ + 8) : -1;
    if ((unit >= 0xdc00 && unit < 0xe000) || (high && (second < 0xdc00 || second >= 0xe000))) {
      return Fail("an unpaired \\u surrogate");
    }
    at_ += high ? 11 : 5;
    return true;
  }

  bool Object(int depth) {
    ++at_;
    SkipSpace();
    if (Next() == '}') return ++at_, true;
    while (true) {
      SkipSpace();
      if (Ended()) return Fail("it ends in the middle of an object");
      if (Next() != '"') {
        if (!NoQuotes()) return false;
        if (Next() == '}') return Fail("a trailing comma before }");
        if (Next() == ',') return Fail("a comma too many");
        return Fail(absl::StrCat("a name in quotes is expected, and here is ", Here()));
      }
      const size_t begin = at_ + 1;
      if (!Text()) return false;
      const std::string_view name = text_.substr(begin, at_ - begin - 1);
      SkipSpace();
      if (Next() != ':') return Fail(absl::StrCat("a colon is missing after ", Quoted(name)));
      ++at_;
      SkipSpace();
      if (Next() == ',' || Next() == '}' || Ended()) {
        return Fail(absl::StrCat(Quoted(name), " has no value"));
      }
      if (!Value(depth + 1)) return false;
      SkipSpace();
      if (Next() == '}') return ++at_, true;
      if (Ended()) return Fail("it ends in the middle of an object");
      if (Next() != ',') {
        return Fail(absl::StrCat("a comma or } is expected after the value of ", Quoted(name),
                                 ", and here is ", Here()));
      }
      ++at_;
    }
  }

  bool List(int depth) {
    ++at_;
    SkipSpace();
    if (Next() == ']') return ++at_, true;
    while (true) {
      SkipSpace();
      if (Next() == ']') return Fail("a trailing comma before ]");
      if (!Value(depth + 1)) return false;
      SkipSpace();
      if (Next() == ']') return ++at_, true;
      if (Ended()) return Fail("it ends in the middle of a list");
      if (Next() != ',') {
        return Fail(absl::StrCat("a comma or ] is expected, and here is ", Here()));
      }
      ++at_;
    }
  }

  bool Set(int depth) {
    at_ += 2;
    SkipSpace();
    if (At(">>")) return Fail("a set must have at least one member");
    while (Value(depth + 1)) {
      SkipSpace();
      if (At(">>")) return at_ += 2, true;
      if (Next() != ',') {
        return Fail(absl::StrCat("a comma or >> is expected, and here is ", Here()));
      }
      ++at_;
    }
    return false;
  }

  std::string_view text_;
  bool exact_;
  int depth_limit_;
  size_t at_ = 0;
  std::optional<JsonProblem> problem_;
};

}  // namespace

std::optional<JsonProblem> FindJsonProblem(std::string_view text, Dialect dialect,
                                           int depth_limit) {
  return JsonChecker(text, dialect, depth_limit).Run();
}

std::string DescribeJsonProblem(const JsonProblem& problem, std::string_view text) {
  const std::string_view before = text.substr(0, problem.at);
  std::string where = "the end";
  if (text.substr(0, text.find_last_not_of(" \t\r\n") + 1).find('\n') != std::string::npos) {
    where = absl::StrCat("line ", std::count(before.begin(), before.end(), '\n') + 1);
  } else if (problem.at < text.size()) {
    where = absl::StrCat("byte ", problem.at + 1);
  }
  return absl::StrCat("JSON: ", problem.what, " at ", where);
}

}  // namespace fastpath::model
