// RFC 8259.
#include "client/hybrid/postgres/json_text.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

using model::AttributeMap;
using model::Value;

void AppendUtf8(std::string& out, uint32_t code) {
  const auto tail = [&](int shift) {
    out.push_back(static_cast<char>(0x80 | (code >> shift & 63)));
  };
  if (code < 0x80) {
    out.push_back(static_cast<char>(code));
  } else if (code < 0x800) {
    out.push_back(static_cast<char>(0xc0 | code >> 6));
    tail(0);
  } else if (code < 0x10000) {
    out.push_back(static_cast<char>(0xe0 | code >> 12));
    tail(6), tail(0);
  } else {
    out.push_back(static_cast<char>(0xf0 | code >> 18));
    tail(12), tail(6), tail(0);
  }
}

// Every function returns false, and notes the failure, where the text does not go on as it must.
class JsonParser {
 public:
  explicit JsonParser(std::string_view text) : text_(text) {}

  absl::StatusOr<Value> Parse() {
    Value value;
    if (!TakeValue(value, 0)) return failure_;
    Space();
    if (at_ != text_.size()) {
      Fail("something follows the value");
      return failure_;
    }
    return value;
  }

 private:
  bool Fail(const std::string& what) {
    failure_ = absl::InvalidArgumentError(absl::StrCat("JSON, byte ", at_ + 1, ": ", what));
    return false;
  }

  bool TooDeep() { return Fail("it nests deeper than an item may"); }

  void Space() {
    const size_t next = text_.find_first_not_of(" \t\r\n", at_);
    at_ = next == std::string_view::npos ? text_.size() : next;
  }

  // Skips spaces, then takes this character if it is next.
  bool Next(char wanted) {
    Space();
    if (at_ == text_.size() || text_[at_] != wanted) return false;
    ++at_;
    return true;
  }

  bool TakeValue(Value& value, int depth) {
    if (Next('{')) return TakeObject(value, depth);
    if (Next('[')) return TakeArray(value, depth);
    if (Next('"')) {
      std::string text;
      if (!TakeText(text)) return false;
      value = Value::String(std::move(text));
      return true;
    }
    return TakeWord(value);
  }

  bool TakeObject(Value& value, int depth) {
    if (depth == model::kDepthLimit) return TooDeep();
    std::vector<AttributeMap::Entry> entries;
    if (!Next('}')) {
      do {
        AttributeMap::Entry entry;
        if (!Next('"')) return Fail("a name is expected");
        if (!TakeText(entry.first)) return false;
        if (!Next(':')) return Fail("a colon is expected");
        if (!TakeValue(entry.second, depth + 1)) return false;
        entries.push_back(std::move(entry));
      } while (Next(','));
      if (!Next('}')) return Fail("a comma or } is expected");
    }
    value = Value::Map(AttributeMap(std::move(entries)));
    return true;
  }

  bool TakeArray(Value& value, int depth) {
    if (depth == model::kDepthLimit) return TooDeep();
    std::vector<Value> elements;
    if (!Next(']')) {
      do {
        if (!TakeValue(elements.emplace_back(), depth + 1)) return false;
      } while (Next(','));
      if (!Next(']')) return Fail("a comma or ] is expected");
    }
    value = Value::List(std::move(elements));
    return true;
  }

  // A number, true, false or null: everything up to the next mark.
  bool TakeWord(Value& value) {
    const std::string_view word =
        text_.substr(at_, text_.find_first_of(" \t\r\n,:]}[{\"", at_) - at_);
    if (word == "true" || word == "false") {
      value = Value::Bool(word == "true");
    } else if (word == "null") {
      value = Value::Null();
    } else {
      if (word.empty()) return Fail("a value is expected");
      const absl::StatusOr<model::Number> number = model::Number::Parse(word);
      if (!number.ok()) return Fail(std::string(number.status().message()));
      value = Value::Num(*number);
    }
    at_ += word.size();
    return true;
  }

  // After the opening quote.
  bool TakeText(std::string& text) {
    for (;;) {
      const size_t end = text_.find_first_of("\"\\", at_);
      if (end == std::string_view::npos) return Fail("a text has no end");
      text.append(text_.substr(at_, end - at_));
      at_ = end + 1;
      if (text_[end] == '"') return true;
      if (!TakeEscape(text)) return false;
    }
  }

  // After the backslash.
  bool TakeEscape(std::string& text) {
    constexpr std::string_view kLetters = "\"\\/bfnrt";
    constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
    const char letter = at_ < text_.size() ? text_[at_++] : '\0';
    if (letter == 'u') return TakeCode(text);
    const size_t known = kLetters.find(letter);
    if (known == std::string_view::npos) return Fail("an unknown escape");
    text.push_back(kMeanings[known]);
    return true;
  }

  // After \u. Beyond the first 65,536 characters two of them make one.
  bool TakeCode(std::string& text) {
    uint32_t code = 0;
    if (!TakeHex(code)) return false;
    if (code >= 0xd800 && code < 0xdc00 && text_.substr(at_, 2) == "\\u") {
      at_ += 2;
      uint32_t low = 0;
      if (!TakeHex(low)) return false;
      if (low < 0xdc00 || low > 0xdfff) return Fail("an unpaired surrogate");
      code = 0x10000 + ((code - 0xd800) << 10 | (low - 0xdc00));
    }
    if (code >= 0xd800 && code < 0xe000) return Fail("an unpaired surrogate");
    AppendUtf8(text, code);
    return true;
  }

  bool TakeHex(uint32_t& code) {
    for (int i = 0; i < 4; ++i, ++at_) {
      const char digit = at_ < text_.size() ? text_[at_] : '\0';
      const char lower = static_cast<char>(digit | 0x20);
      if (digit >= '0' && digit <= '9') {
        code = code << 4 | static_cast<uint32_t>(digit - '0');
      } else if (lower >= 'a' && lower <= 'f') {
        code = code << 4 | static_cast<uint32_t>(lower - 'a' + 10);
      } else {
        return Fail("\\u needs four hexadecimal digits");
      }
    }
    return true;
  }

  std::string_view text_;
  size_t at_ = 0;
  absl::Status failure_;
};

}  // namespace

absl::StatusOr<Value> ParseJson(std::string_view text) { return JsonParser(text).Parse(); }

}  // namespace fastpath::hybrid
