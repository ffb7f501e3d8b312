#include "partition/model/attributes.h"

#include <algorithm>
#include <iterator>

#include "partition/model/check.h"
#include "partition/model/encoded.h"

namespace fastpath::model {
namespace {

// Looks up names in an item, in ascending order.
class AttributeWalk {
 public:
  explicit AttributeWalk(std::string_view item) : rest_(item) { Next(); }

  bool done() const { return done_; }
  const EncodedAttribute& now() const { return now_; }
  void Next() {
    done_ = rest_.empty();
    if (!done_) now_ = TakeAttribute(rest_);
  }
  // The value of `name`, or empty if it is absent. Skips all earlier attributes.
  std::string_view Find(std::string_view name) {
    while (!done_ && now_.name < name) Next();
    return !done_ && now_.name == name ? now_.value : std::string_view();
  }

 private:
  std::string_view rest_;
  EncodedAttribute now_;
  bool done_ = false;
};

}  // namespace

AttributeNames NamesWithout(const AttributeNames& names, const AttributeNames& others) {
  AttributeNames rest;
  std::set_difference(names.begin(), names.end(), others.begin(), others.end(),
                      std::back_inserter(rest));
  return rest;
}

EncodedAttribute TakeAttribute(std::string_view& item) {
  EncodedAttribute attribute;
  FASTPATH_MODEL_CHECK(TakeBytes(item, attribute.name));
  attribute.value = item;
  Type type;
  std::string_view body;
  FASTPATH_MODEL_CHECK(TakeValue(item, type, body));
  attribute.value.remove_suffix(item.size());
  return attribute;
}

void AppendAttribute(std::string& out, std::string_view name, std::string_view value) {
  AppendLength(out, name.size());
  out.append(name).append(value);
}

size_t CountAttributes(std::string_view item) {
  size_t count = 0;
  for (; !item.empty(); ++count) TakeAttribute(item);
  return count;
}

std::string WithValues(std::string_view item, std::string_view values,
                       const AttributeNames& names) {
  std::string out;
  out.reserve(item.size() + values.size());
  AttributeWalk old(item), told(values);
  for (const std::string_view name : names) {
    for (; !old.done() && old.now().name < name; old.Next()) {
      AppendAttribute(out, old.now().name, old.now().value);
    }
    if (!old.done() && old.now().name == name) old.Next();
    const std::string_view value = told.Find(name);
    if (!value.empty()) AppendAttribute(out, name, value);
  }
  for (; !old.done(); old.Next()) AppendAttribute(out, old.now().name, old.now().value);
  return out;
}

std::string_view FirstDifference(std::string_view a, std::string_view b,
                                 const AttributeNames& names) {
  AttributeWalk in_a(a), in_b(b);
  for (const std::string_view name : names) {
    if (in_a.Find(name) != in_b.Find(name)) return name;
  }
  return {};
}

}  // namespace fastpath::model
