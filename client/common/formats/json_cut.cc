#include "client/common/formats/json_cut.h"

#include <algorithm>

#include "client/common/formats/json.h"

namespace fastpath::client::formats {
namespace {

using State = JsonCut::State;

// `at` is the opening quote; a whole string ends behind its closing quote.
JsonCut CutText(std::string_view text, size_t at) {
  for (++at; at < text.size(); ++at) {
    if (text[at] == '"') return {State::kWhole, at + 1};
    if (text[at] == '\n') return {State::kOpenText, at};
    if (text[at] == '\\') ++at;
  }
  return {State::kGoesOn, text.size()};
}

JsonCut CutScalar(std::string_view text) {
  const size_t end = text.find_first_of(",]} \t\r\n");
  if (end == std::string_view::npos) return {State::kGoesOn, text.size()};
  return {State::kWhole, end};
}

// Whether the line is one object. {} does not count: it is no item, but can stand alone on a line
// inside an item.
bool IsItem(std::string_view line) {
  const JsonCut cut = CutJson(line);
  return cut.state == State::kWhole && cut.end > 2 &&
         line.find_first_not_of(" \t\r", cut.end) == std::string_view::npos;
}

// For an object, a list or a set. Calls `at_line(begin)` for each line that begins with {; the
// search ends there if that returns a result.
template <class AtLine>
JsonCut CutBrackets(std::string_view text, AtLine at_line) {
  int depth = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    switch (text[at]) {
      case '"': {
        const JsonCut inner = CutText(text, at);
        if (inner.state != State::kWhole) return inner;
        at = inner.end - 1;
        break;
      }
      case '{':
      case '[':
      case '<':
        ++depth;
        break;
      case '}':
      case ']':
      case '>':
        if (--depth == 0) return {State::kWhole, at + 1};
        break;
      case '\n':
        if (text.substr(at + 1).starts_with('{')) {
          if (const std::optional<JsonCut> cut = at_line(at + 1)) return *cut;
        }
        break;
      default:
        break;
    }
  }
  return {State::kGoesOn, text.size()};
}

}  // namespace

JsonCut CutJson(std::string_view text) {
  if (text.empty()) return {};
  if (text[0] == '"') return CutText(text, 0);
  if (text[0] != '{' && text[0] != '[' && text[0] != '<') return CutScalar(text);
  return CutBrackets(text, [](size_t) { return std::nullopt; });
}

JsonCut CutItem(std::string_view text, bool last) {
  return CutBrackets(text, [&](size_t begin) -> std::optional<JsonCut> {
    const std::string_view line = text.substr(begin, text.find('\n', begin) - begin);
    if (begin + line.size() == text.size() && !last) return JsonCut{State::kGoesOn, text.size()};
    if (!IsItem(line)) return std::nullopt;
    return JsonCut{State::kNewLine, begin};
  });
}

size_t CountSpace(std::string_view text) {
  return std::min(text.find_first_not_of(" \t\r\n"), text.size());
}

bool JsonMembers::Next() {
  rest_.remove_prefix(CountSpace(rest_));
  if (rest_.empty() || rest_[0] != (begun_ ? ',' : '{')) return false;
  begun_ = true;
  rest_.remove_prefix(1);
  rest_.remove_prefix(CountSpace(rest_));
  if (rest_.empty() || rest_[0] != '"') return false;
  const JsonCut cut = CutJson(rest_);
  if (cut.state != State::kWhole) return false;
  const std::string_view quoted = rest_.substr(0, cut.end);
  name_ = quoted.substr(1, quoted.size() - 2);
  if (name_.find('\\') != std::string::npos) {
    const absl::StatusOr<model::Value> name = JsonParser().ParseValue(quoted, Dialect::kPlain);
    if (name.ok()) name_ = name->text();
  }
  rest_.remove_prefix(cut.end);
  rest_.remove_prefix(CountSpace(rest_));
  if (rest_.empty() || rest_[0] != ':') return false;
  rest_.remove_prefix(1);
  rest_.remove_prefix(CountSpace(rest_));
  if (rest_.empty()) return false;
  value_ = rest_.substr(0, CutJson(rest_).end);
  rest_.remove_prefix(value_.size());
  return true;
}

std::optional<std::string_view> FindMember(std::string_view object, std::string_view name) {
  for (JsonMembers members(object); members.Next();) {
    if (members.name() == name) return members.value();
  }
  return std::nullopt;
}

std::vector<std::string_view> ElementsOf(std::string_view list) {
  std::vector<std::string_view> elements;
  while (list.starts_with(elements.empty() ? '[' : ',')) {
    list.remove_prefix(1 + CountSpace(list.substr(1)));
    const JsonCut cut = CutJson(list);
    if (cut.state != State::kWhole || cut.end == 0) break;
    elements.push_back(list.substr(0, cut.end));
    list.remove_prefix(cut.end + CountSpace(list.substr(cut.end)));
  }
  return elements;
}

}  // namespace fastpath::client::formats
