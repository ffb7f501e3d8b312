#include "client/hybrid/mapping/query_tokens.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

constexpr std::string_view kOperatorSigns = "+-*/<>=~!@#%^&|`?";

bool BeginsWord(char c) { return absl::ascii_isalpha(c) || c == '_' || (c & 0x80) != 0; }
bool InWord(char c) { return BeginsWord(c) || absl::ascii_isdigit(c) || c == '$'; }

class Reader {
 public:
  Reader(std::string_view text, const PlaceOf& place) : text_(text), place_(place) {}

  absl::StatusOr<std::vector<Token>> Read() {
    while (true) {
      if (absl::Status bad = SkipSpace(); !bad.ok()) return bad;
      Token token{Token::Kind::kEnd, "", at_, at_};
      if (at_ < text_.size()) {
        if (absl::Status bad = ReadOne(token); !bad.ok()) return bad;
      }
      token.end = at_;
      tokens_.push_back(std::move(token));
      if (tokens_.back().kind == Token::Kind::kEnd) return std::move(tokens_);
    }
  }

 private:
  absl::Status Refuse(size_t offset, const std::string& what) const {
    return absl::InvalidArgumentError(absl::StrCat(place_(offset), ": ", what));
  }
  bool Follows(std::string_view next) const { return text_.substr(at_, next.size()) == next; }

  absl::Status SkipSpace() {
    while (at_ < text_.size()) {
      if (absl::ascii_isspace(text_[at_])) {
        ++at_;
      } else if (Follows("--")) {
        at_ = std::min(text_.find('\n', at_), text_.size());
      } else if (Follows("/*")) {
        if (absl::Status bad = SkipComment(); !bad.ok()) return bad;
      } else {
        break;
      }
    }
    return absl::OkStatus();
  }

  absl::Status SkipComment() {
    const size_t begin = at_;
    int depth = 0;  // Comments can be nested.
    while (at_ < text_.size()) {
      const int step = Follows("/*") ? 1 : Follows("*/") ? -1 : 0;
      at_ += step == 0 ? 1 : 2;
      depth += step;
      if (depth == 0) return absl::OkStatus();
    }
    return Refuse(begin, "this comment is not closed");
  }

  absl::Status ReadOne(Token& token) {
    const char next = text_[at_];
    if (next == '\'') return ReadText(token, /*escapes=*/false);
    if (next == '"') return ReadName(token);
    if (next == '$') return ReadDollars(token);
    if (BeginsWord(next)) return ReadWord(token);
    const bool fraction =
        next == '.' && at_ + 1 < text_.size() && absl::ascii_isdigit(text_[at_ + 1]);
    if (absl::ascii_isdigit(next) || fraction) {
      token.kind = Token::Kind::kNumber;
      while (at_ < text_.size() && (InWord(text_[at_]) || text_[at_] == '.')) ++at_;
    } else {
      token.kind = Token::Kind::kSign;
      ReadSign();
    }
    token.text = text_.substr(token.offset, at_ - token.offset);
    return absl::OkStatus();
  }

  void ReadSign() {
    if (Follows("::") || Follows(":=")) {
      at_ += 2;
      return;
    }
    const size_t begin = at_;
    while (at_ < text_.size() && kOperatorSigns.find(text_[at_]) != std::string_view::npos &&
           !Follows("--") && !Follows("/*")) {
      ++at_;
    }
    if (at_ == begin) ++at_;
  }

  // Also the prefix of a constant: E'...', B'...', X'...', N'...'.
  absl::Status ReadWord(Token& token) {
    while (at_ < text_.size() && InWord(text_[at_])) ++at_;
    token.kind = Token::Kind::kWord;
    token.text = absl::AsciiStrToLower(std::string(text_.substr(token.offset, at_ - token.offset)));
    if (token.text == "u" && (Follows("&'") || Follows("&\""))) {
      return Refuse(token.offset, "write the characters themselves instead of U& and their codes");
    }
    const bool prefix = token.text.size() == 1 && absl::StrContains("ebxn", token.text);
    return prefix && Follows("'") ? ReadText(token, token.text == "e") : absl::OkStatus();
  }

  absl::Status ReadText(Token& token, bool escapes) {
    token.kind = Token::Kind::kText;
    token.text.clear();
    for (++at_; at_ < text_.size(); ++at_) {
      if (escapes && text_[at_] == '\\') {
        ++at_;
      } else if (Follows("''")) {
        ++at_;
      } else if (text_[at_] == '\'') {
        return ++at_, absl::OkStatus();
      }
    }
    at_ = text_.size();
    return Refuse(token.offset, "this text is not closed by a '");
  }

  absl::Status ReadName(Token& token) {
    token.kind = Token::Kind::kName;
    for (++at_; at_ < text_.size(); ++at_) {
      if (Follows("\"\"")) {
        ++at_;
      } else if (text_[at_] == '"') {
        return ++at_, absl::OkStatus();
      }
      token.text.push_back(text_[at_]);
    }
    return Refuse(token.offset, "this name is not closed by a \"");
  }

  // $$...$$ or $tag$...$tag$
  absl::Status ReadDollars(Token& token) {
    size_t end = at_ + 1;
    while (end < text_.size() && InWord(text_[end]) && text_[end] != '$') ++end;
    if (end == text_.size() || text_[end] != '$' || absl::ascii_isdigit(text_[at_ + 1])) {
      return Refuse(token.offset, "a parameter has no value here");
    }
    const std::string tag(text_.substr(at_, end + 1 - at_));
    const size_t close = text_.find(tag, end + 1);
    if (close == std::string_view::npos) {
      return Refuse(token.offset, absl::StrCat("this text is not closed by ", tag));
    }
    token.kind = Token::Kind::kText;
    at_ = close + tag.size();
    return absl::OkStatus();
  }

  const std::string_view text_;
  const PlaceOf& place_;
  size_t at_ = 0;
  std::vector<Token> tokens_;
};

}  // namespace

absl::StatusOr<std::vector<Token>> ReadTokens(std::string_view text, const PlaceOf& place) {
  if (const size_t zero = text.find('\0'); zero != std::string_view::npos) {
    return absl::InvalidArgumentError(absl::StrCat(place(zero), ": a query has no zero byte"));
  }
  return Reader(text, place).Read();
}

}  // namespace fastpath::hybrid
