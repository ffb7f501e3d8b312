// PostgreSQL's manual, "Array Input and Output Syntax":
//
//   text    := ('[' integer ':' integer ']')+ '=' array | array
//   array   := '{' (part (delimiter part)*)? '}'
//   part    := array | '"' (character | '\' character)* '"' | bare
//   bare    := characters without delimiter, brace, quote and backslash; NULL is no text
#include "client/hybrid/postgres/array_text.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

using model::Value;
using ReadElement = absl::FunctionRef<absl::StatusOr<Value>(std::string_view)>;

constexpr int kDimensionsLimit = 6;  // PostgreSQL's.

class ArrayParser {
 public:
  ArrayParser(std::string_view text, char delimiter, ReadElement read)
      : text_(text), delimiter_(delimiter), read_(read) {}

  absl::StatusOr<Value> Parse() {
    if (!text_.empty() && text_[0] == '[') {
      const size_t equals = text_.find('=');
      at_ = equals == std::string_view::npos ? text_.size() : equals + 1;
    }
    absl::StatusOr<Value> list = List(1);
    if (list.ok() && at_ != text_.size()) return Malformed();
    return list;
  }

 private:
  absl::Status Malformed() const {
    return absl::InvalidArgumentError(
        absl::StrCat("not an array as PostgreSQL prints it, at byte ", at_ + 1));
  }

  bool Next(char wanted) {
    if (at_ == text_.size() || text_[at_] != wanted) return false;
    ++at_;
    return true;
  }

  absl::StatusOr<Value> List(int dimension) {
    if (dimension > kDimensionsLimit || !Next('{')) return Malformed();
    std::vector<Value> parts;
    if (!Next('}')) {
      do {
        const bool nested = at_ < text_.size() && text_[at_] == '{';
        absl::StatusOr<Value> part = nested ? List(dimension + 1) : Element();
        if (!part.ok()) return part;
        parts.push_back(*std::move(part));
      } while (Next(delimiter_));
      if (!Next('}')) return Malformed();
    }
    return Value::List(std::move(parts));
  }

  absl::StatusOr<Value> Element() {
    if (Next('"')) return Quoted();
    const char ends[] = {delimiter_, '{', '}', '"', '\\'};
    const size_t end = text_.find_first_of({ends, sizeof(ends)}, at_);
    if (end == std::string_view::npos || end == at_) return Malformed();
    const std::string_view bare = text_.substr(at_, end - at_);
    at_ = end;
    return bare == "NULL" ? Value::Null() : read_(bare);
  }

  // After the opening quote.
  absl::StatusOr<Value> Quoted() {
    std::string element;
    for (;;) {
      size_t end = text_.find_first_of("\"\\", at_);
      if (end == std::string_view::npos) return Malformed();
      element.append(text_.substr(at_, end - at_));
      at_ = end + 1;
      if (text_[end] == '"') return read_(element);
      if (at_ == text_.size()) return Malformed();
      element.push_back(text_[at_++]);
    }
  }

  std::string_view text_;
  size_t at_ = 0;
  char delimiter_;
  ReadElement read_;
};

}  // namespace

absl::StatusOr<Value> ParseArray(std::string_view text, char delimiter, ReadElement read) {
  return ArrayParser(text, delimiter, read).Parse();
}

}  // namespace fastpath::hybrid
