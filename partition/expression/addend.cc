#include "partition/expression/addend.h"

namespace fastpath::expression {
namespace {

bool IsAttribute(const api::Path& path, std::string_view name) {
  return path.steps_size() == 1 && path.steps(0).name() == name;
}

bool IsLiteral(const api::SetValue& value) { return value.operand().has_value(); }

bool IsOwnValue(const api::SetValue& value, std::string_view name) {
  if (!value.has_if_not_exists()) return IsAttribute(value.operand().path(), name);
  return IsAttribute(value.if_not_exists().path(), name) &&
         IsLiteral(value.if_not_exists().otherwise());
}

}  // namespace

std::optional<Addend> FindAddend(const api::UpdateTree& update, std::string_view name) {
  for (const api::ValueAction& action : update.add()) {
    if (IsAttribute(action.path(), name)) return Addend{action.value()};
  }
  for (const api::SetAction& action : update.set()) {
    if (!IsAttribute(action.path(), name)) continue;
    const bool subtracts = action.value().has_minus();
    const api::SetValue::Binary& sum = subtracts ? action.value().minus() : action.value().plus();
    if (IsOwnValue(sum.left(), name) && IsLiteral(sum.right())) {
      return Addend{sum.right().operand().value(), subtracts};
    }
    if (!subtracts && IsLiteral(sum.left()) && IsOwnValue(sum.right(), name)) {
      return Addend{sum.left().operand().value()};
    }
  }
  return std::nullopt;
}

}  // namespace fastpath::expression
