// Finds the end of JSON values by their brackets and quotes alone; the parser checks the rest. It
// must be fast, because it sees every byte of an import. Thread-safe: no state.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fastpath::client::formats {

struct JsonCut {
  enum class State {
    kWhole,     // The value ends before `end`.
    kGoesOn,    // The text ends before the value does.
    kOpenText,  // A string has no closing quote on its line, which ends at `end`.
    kNewLine,   // Only from CutItem: the object does not end before the next one, at `end`.
  };
  State state = State::kGoesOn;
  size_t end = 0;
};

// `text` must begin with the value.
JsonCut CutJson(std::string_view text);
// The same for an object in a file of objects. If a line inside it is a whole object and is not
// indented, the line is taken for the next object. `last`: nothing follows the text.
JsonCut CutItem(std::string_view text, bool last);

// Iterates over the members of an object that CutJson found. The object may be cut off.
class JsonMembers {
 public:
  explicit JsonMembers(std::string_view object) : rest_(object) {}
  // False: there is no further member, or the text ends before its value.
  bool Next();
  const std::string& name() const { return name_; }
  std::string_view value() const { return value_; }  // May be cut off.

 private:
  std::string_view rest_;
  bool begun_ = false;
  std::string name_;
  std::string_view value_;
};

// The value of a member, if there is one.
std::optional<std::string_view> FindMember(std::string_view object, std::string_view name);
// The elements of a list, up to the first that is broken. Empty for any other value.
std::vector<std::string_view> ElementsOf(std::string_view list);

size_t CountSpace(std::string_view text);  // White space at its beginning.

}  // namespace fastpath::client::formats
