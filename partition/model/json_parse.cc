#include "partition/model/json_parse.h"

#include <charconv>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "partition/model/codec.h"
#include "partition/model/json_escapes.h"
#include "partition/model/json_marks.h"

namespace fastpath::model {
namespace {

// The typed dialect has two levels for each of an item, and three more down to a set's member.
constexpr int kItemJsonDepthLimit = 2 * kDepthLimit + 3;

void AppendCodePoint(std::string& out, uint32_t point) {
  constexpr uint32_t kFirstByte[] = {0x00, 0xc0, 0xe0, 0xf0};
  int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  out += static_cast<char>(kFirstByte[more] | point >> 6 * more);
  while (more-- > 0) out += static_cast<char>(0x80 | (point >> 6 * more & 0x3f));
}

// Requires that FindJsonProblem found nothing. Each method consumes one value, or notes a problem
// and returns false.
class JsonValueBuilder {
 public:
  JsonValueBuilder(std::string_view text, Dialect dialect, RepeatedNames repeats)
      : text_(text), dialect_(dialect), repeats_(repeats) {}

  const JsonProblem& problem() const { return problem_; }

  bool Any(Value& to, int depth) {
    return dialect_ == Dialect::kTyped ? Typed(to, depth) : Plain(to, depth);
  }

  bool Members(AttributeMap& to, int depth) {
    if (!Open('{', depth)) return false;
    const size_t begin = at_;
    std::vector<AttributeMap::Entry> entries;
    if (depth == 0) entries.reserve(8);  // Entries are costly to move.
    while (More()) {
      auto& [name, value] = entries.emplace_back();
      if (!Text(name) || !Any(value, depth)) return false;
    }
    const size_t given = entries.size();
    to = AttributeMap(std::move(entries));
    return to.size() == given || repeats_ == RepeatedNames::kLastCounts ||
           RepeatedName(begin, depth);
  }

 private:
  bool Fail(std::string what) {
    problem_ = {std::move(what), token_};
    return false;
  }
  bool WrongType() { return Fail("a value of another type is expected"); }

  // Goes to the next token. In valid JSON, commas and colons tell nothing new.
  char Peek() {
    while (text_[at_] <= ' ' || text_[at_] == ',' || text_[at_] == ':') ++at_;
    token_ = at_;
    return text_[at_];
  }

  bool Open(char bracket, int depth) {
    if (Peek() != bracket) return WrongType();
    ++at_;
    return depth <= kDepthLimit || Fail("nested too deeply");
  }

  // Consumes the closing bracket if there is no further member.
  bool More() {
    const char next = Peek();
    if (next != '}' && next != ']') return true;
    ++at_;
    return false;
  }

  // A number, true, false or null.
  std::string_view Word() {
    const auto ends = [](char c) {
      return c <= ' ' || c == ',' || c == '}' || c == ']' || c == '>';
    };
    while (at_ < text_.size() && !ends(text_[at_])) ++at_;
    return text_.substr(token_, at_ - token_);
  }

  // Reads an object again, to find the place of the name that it repeats.
  bool RepeatedName(size_t begin, int depth) {
    at_ = begin;
    std::set<std::string> names;
    std::string name;
    for (Value value; Text(name) && names.insert(name).second; name.clear()) Any(value, depth);
    return Fail(absl::StrCat("\"", name, "\" occurs twice"));
  }

  bool Text(std::string& to) {
    if (Peek() != '"') return WrongType();
    ++at_;
    while (true) {
      const size_t plain = BytesWithoutEscape(text_.substr(at_));
      to.append(text_.data() + at_, plain);
      at_ += plain;
      if (text_[at_++] == '"') return true;
      Unescape(to);
    }
  }

  // Starts after the backslash.
  void Unescape(std::string& to) {
    const char kind = text_[at_++];
    if (kind != 'u') {
      const size_t named = std::string_view("bfnrt").find(kind);
      to += named == std::string_view::npos ? kind : "\b\f\n\r\t"[named];
      return;
    }
    uint32_t point = Utf16Unit();
    if (point >= 0xd800 && point < 0xdc00) {
      at_ += 2;
      point = 0x10000 + ((point - 0xd800) << 10) + (Utf16Unit() - 0xdc00);
    }
    AppendCodePoint(to, point);
  }

  uint32_t Utf16Unit() {
    uint32_t unit = 0;
    std::from_chars(text_.data() + at_, text_.data() + at_ + 4, unit, 16);
    at_ += 4;
    return unit;
  }

  bool Digits(std::string_view digits, Value& to) {
    const absl::StatusOr<Number> number = Number::Parse(digits);
    if (!number.ok()) return Fail(std::string(number.status().message()));
    to = Value::Num(*number);
    return true;
  }

  // `type` is S, N or B.
  bool Quoted(char type, Value& to) {
    std::string text;
    if (!Text(text)) return false;
    if (type == 'N') return Digits(text, to);
    std::string bytes;
    if (type == 'B' && !absl::Base64Unescape(text, &bytes)) return Fail("not base64");
    to = type == 'B' ? Value::Binary(std::move(bytes)) : Value::String(std::move(text));
    return true;
  }

  bool Truth(Value& to) {
    if (Peek() != 't' && Peek() != 'f') return WrongType();
    to = Value::Bool(Word() == "true");
    return true;
  }

  bool Map(Value& to, int depth) {
    to = Value::Map({});
    return Members(to.map(), depth + 1);
  }

  bool MapOrMark(Value& to, int depth) {
    const size_t begin = at_++;
    std::string name;
    if (More() && Text(name) && !TypeOfJsonMark(name).empty()) {
      return Content(TypeOfJsonMark(name), to, depth) &&
             (!More() || Fail(absl::StrCat("the mark \"", name, "\" must be the only member")));
    }
    at_ = begin;
    return Map(to, depth);
  }

  bool List(Value& to, int depth) {
    if (!Open('[', depth + 1)) return false;
    to = Value::List({});
    while (More()) {
      if (!Any(to.list().emplace_back(), depth + 1)) return false;
    }
    return true;
  }

  bool SetOf(const std::vector<Value>& members, Value& to) {
    if (members.empty()) return Fail("a set must have at least one member");
    const Type type = members[0].type();
    const bool scalar = type == Type::kString || type == Type::kNumber || type == Type::kBinary;
    std::vector<Number> numbers;
    std::vector<std::string> texts;
    for (const Value& member : members) {
      if (!scalar || !member.is(type))
        return Fail("a set has only strings, only numbers or only binary values");
      type == Type::kNumber ? numbers.push_back(member.number()) : texts.push_back(member.text());
    }
    to = type == Type::kNumber   ? Value::NumberSet(std::move(numbers))
         : type == Type::kString ? Value::StringSet(std::move(texts))
                                 : Value::BinarySet(std::move(texts));
    const size_t kept = type == Type::kNumber ? to.numbers().size() : to.strings().size();
    return kept == members.size() || Fail("a member of the set occurs twice");
  }

  bool TypedSet(char type, Value& to) {
    if (!Open('[', 0)) return false;
    std::vector<Value> members;
    while (More()) {
      if (!Quoted(type, members.emplace_back())) return false;
    }
    return SetOf(members, to);
  }

  bool ExactSet(Value& to, int depth) {
    at_ += 2;
    std::vector<Value> members;
    while (Peek() != '>') {
      if (!Plain(members.emplace_back(), depth)) return false;
    }
    at_ += 2;
    return SetOf(members, to);
  }

  bool Plain(Value& to, int depth) {
    switch (Peek()) {
      case '"':
        return Quoted('S', to);
      case '{':
        return dialect_ == Dialect::kExact ? MapOrMark(to, depth) : Map(to, depth);
      case '[':
        return List(to, depth);
      case '<':
        return ExactSet(to, depth);
      case 'b':
        at_ += 3;
        return Quoted('B', to);
      case 't':
      case 'f':
        return Truth(to);
      case 'n':
        Word();
        to = Value::Null();
        return true;
      default:
        return Digits(Word(), to);
    }
  }

  bool Typed(Value& to, int depth) {
    constexpr char kOneMember[] = "a typed value must have exactly one member";
    if (Peek() != '{') return Fail("a typed value is like {\"S\": \"text\"}");
    ++at_;
    if (!More()) return Fail(kOneMember);
    std::string type;
    if (!Text(type) || !Content(type, to, depth)) return false;
    return !More() || Fail(kOneMember);
  }

  bool Content(std::string_view type, Value& to, int depth) {
    if (type == "S" || type == "N" || type == "B") return Quoted(type[0], to);
    if (type == "SS" || type == "NS" || type == "BS") return TypedSet(type[0], to);
    if (type == "M") return Map(to, depth);
    if (type == "L") return List(to, depth);
    if (type == "BOOL") return Truth(to);
    if (type != "NULL") return Fail(absl::StrCat("\"", std::string(type), "\" is not a type"));
    if (!Truth(to)) return false;
    return std::exchange(to, Value::Null()).boolean() || Fail("NULL is true");
  }

  const std::string_view text_;
  const Dialect dialect_;
  const RepeatedNames repeats_;
  size_t at_ = 0;
  size_t token_ = 0;  // Where the latest token begins.
  JsonProblem problem_;
};

}  // namespace

std::optional<JsonProblem> ParseJsonValue(std::string_view text, Dialect dialect, Value& value,
                                          RepeatedNames repeats) {
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) {
    return JsonProblem{"a value is missing", text.size()};
  }
  if (auto problem = FindJsonProblem(text, dialect, kItemJsonDepthLimit)) return problem;
  JsonValueBuilder builder(text, dialect, repeats);
  if (!builder.Any(value, 0)) return builder.problem();
  return std::nullopt;
}

std::optional<JsonProblem> ParseJsonItem(std::string_view text, Dialect dialect, Item& item) {
  if (auto problem = FindJsonProblem(text, dialect, kItemJsonDepthLimit)) return problem;
  JsonValueBuilder builder(text, dialect, RepeatedNames::kRefuse);
  if (!builder.Members(item, 0)) return builder.problem();
  return std::nullopt;
}

}  // namespace fastpath::model
