// Replaces and compares the attributes of encoded items without decoding them. All items must be
// valid (codec.h).
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace fastpath::model {

// Names of top-level attributes, ascending, each once.
using AttributeNames = std::vector<std::string_view>;
AttributeNames NamesWithout(const AttributeNames& names, const AttributeNames& others);

struct EncodedAttribute {
  std::string_view name;
  std::string_view value;  // With its type byte.
};
// Consumes the first attribute. Requires an item that is not empty.
EncodedAttribute TakeAttribute(std::string_view& item);
void AppendAttribute(std::string& out, std::string_view name, std::string_view value);

size_t CountAttributes(std::string_view item);

// Returns `item` with the attributes in `names` replaced, added or removed to match `values`.
// Ignores other attributes of `values`.
std::string WithValues(std::string_view item, std::string_view values, const AttributeNames& names);

// The first of `names` whose attribute is not the same in both items; empty: there is none.
std::string_view FirstDifference(std::string_view a, std::string_view b,
                                 const AttributeNames& names);

}  // namespace fastpath::model
