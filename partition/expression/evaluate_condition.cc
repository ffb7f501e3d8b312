#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/path.h"
#include "partition/expression/prepared.h"
#include "partition/expression/rules.h"
#include "partition/expression/walk.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"

namespace fastpath::expression {
namespace {

// Values inside a constant are only compared, so this many of them cost as much as one operand.
constexpr size_t kValuesPerOperand = 16;

using model::Item;
using model::Type;
using model::Value;

// The context in which a condition is evaluated.
struct Scope {
  const Item& item;
  uint32_t version;                      // See kExpressionVersion.
  const Constants* constants = nullptr;  // Null: constants are decoded on use.
};

const Value* FindConstant(const Constants& constants, const api::Operand& operand) {
  const auto found = constants.find(&operand);
  return found == constants.end() ? nullptr : &found->second;
}

// An operand's value: borrowed from the item or the constants, or owned.
class Resolved {
 public:
  Resolved(const api::Operand& operand, const Scope& scope) {
    switch (operand.kind_case()) {
      case api::Operand::kPath:
        value_ = FindPath(operand.path(), scope.item);
        return;
      case api::Operand::kValue: {
        if (scope.constants != nullptr) {
          value_ = FindConstant(*scope.constants, operand);
          return;
        }
        absl::StatusOr<Value> value = model::DecodeValue(operand.value());
        if (value.ok()) own_ = *std::move(value);
        break;
      }
      case api::Operand::kSize: {
        const Value* sized = FindPath(operand.size(), scope.item);
        if (sized != nullptr) own_ = SizeOf(*sized, scope.version);
        break;
      }
      case api::Operand::KIND_NOT_SET:
        break;
    }
    if (own_.has_value()) value_ = &*own_;
  }
  Resolved(const Resolved&) = delete;
  Resolved& operator=(const Resolved&) = delete;

  const Value* get() const { return value_; }

 private:
  std::optional<Value> own_;
  const Value* value_ = nullptr;  // Null: absent.
};

bool Equal(const Value* left, const Value* right) {
  return left != nullptr && right != nullptr && *left == *right;
}

// Null where there is no order: absent, unequal types, or types without one.
std::optional<std::strong_ordering> Order(const Value* left, const Value* right) {
  if (left == nullptr || right == nullptr || left->type() != right->type()) return std::nullopt;
  switch (left->type()) {
    case Type::kString:
    case Type::kBinary:
      return left->text().compare(right->text()) <=> 0;  // By unsigned bytes.
    case Type::kNumber:
      return left->number() <=> right->number();
    default:
      return std::nullopt;
  }
}

bool Compare(api::Comparator op, const Value* left, const Value* right) {
  if (op == api::EQ) return Equal(left, right);
  if (op == api::NE) return !Equal(left, right);  // True for absent values.
  const std::optional<std::strong_ordering> order = Order(left, right);
  if (!order.has_value()) return false;
  switch (op) {
    case api::LT:
      return *order < 0;
    case api::LE:
      return *order <= 0;
    case api::GT:
      return *order > 0;
    case api::GE:
      return *order >= 0;
    default:
      return false;
  }
}

bool IsBetween(const api::Between& between, const Scope& scope) {
  const Resolved operand(between.operand(), scope);
  const Resolved low(between.low(), scope);
  const Resolved high(between.high(), scope);
  return Compare(api::GE, operand.get(), low.get()) && Compare(api::LE, operand.get(), high.get());
}

// The list may name one large attribute a hundred times, so each value is compared only once.
bool IsIn(const api::In& in, const Scope& scope) {
  const Resolved operand(in.operand(), scope);
  absl::flat_hash_set<const Value*> compared;
  for (const api::Operand& candidate : in.list()) {
    const Resolved value(candidate, scope);
    if (candidate.has_path() && !compared.insert(value.get()).second) continue;
    if (Equal(operand.get(), value.get())) return true;
  }
  return false;
}

bool HasType(const api::TypeTest& test, const Scope& scope) {
  const Value* value = FindPath(test.path(), scope.item);
  return value != nullptr && TypeName(value->type()) == test.type();
}

bool IsTextValue(const Value* value) {
  return value != nullptr && (value->is(Type::kString) || value->is(Type::kBinary));
}

bool BeginsWith(const Value* value, const Value* prefix) {
  return IsTextValue(value) && IsTextValue(prefix) && value->type() == prefix->type() &&
         value->text().compare(0, prefix->text().size(), prefix->text()) == 0;
}

bool Contains(const Value* value, const Value* element) {
  if (value == nullptr || element == nullptr) return false;
  switch (value->type()) {
    case Type::kString:
    case Type::kBinary:
      // memmem is linear in the worst case; std::string::find is quadratic, and both strings may
      // come from a client.
      return element->type() == value->type() &&
             memmem(value->text().data(), value->text().size(), element->text().data(),
                    element->text().size()) != nullptr;
    case Type::kStringSet:
    case Type::kBinarySet: {
      const Type member = value->is(Type::kStringSet) ? Type::kString : Type::kBinary;
      return element->is(member) &&
             std::binary_search(value->strings().begin(), value->strings().end(), element->text());
    }
    case Type::kNumberSet:
      return element->is(Type::kNumber) &&
             std::binary_search(value->numbers().begin(), value->numbers().end(),
                                element->number());
    case Type::kList:
      return std::find(value->list().begin(), value->list().end(), *element) != value->list().end();
    default:
      return false;
  }
}

bool JudgeCondition(const api::Condition& condition, const Scope& scope);

// Evaluates every test. Operators follow their operands, so there is no short circuit.
bool JudgeFlat(const api::FlatCondition& flat, const Scope& scope) {
  std::vector<bool> results;
  const auto join = [&results](uint32_t count, bool all) {
    const auto begin = results.end() - static_cast<std::ptrdiff_t>(count);
    const bool decided = std::find(begin, results.end(), !all) != results.end();
    results.erase(begin, results.end());
    results.push_back(decided ? !all : all);
  };
  for (const api::FlatCondition::Part& part : flat.parts()) {
    switch (part.kind_case()) {
      case api::FlatCondition::Part::kTest:
        results.push_back(JudgeCondition(part.test(), scope));
        break;
      case api::FlatCondition::Part::kAll:
        join(part.all(), true);
        break;
      case api::FlatCondition::Part::kAny:
        join(part.any(), false);
        break;
      case api::FlatCondition::Part::kNot:
        results.back() = !results.back();
        break;
      case api::FlatCondition::Part::KIND_NOT_SET:
        break;
    }
  }
  return results.back();
}

bool JudgeCondition(const api::Condition& condition, const Scope& scope) {
  const auto holds = [&scope](const api::Condition& part) { return JudgeCondition(part, scope); };
  switch (condition.kind_case()) {
    case api::Condition::kComparison: {
      const api::Comparison& comparison = condition.comparison();
      return Compare(comparison.op(), Resolved(comparison.left(), scope).get(),
                     Resolved(comparison.right(), scope).get());
    }
    case api::Condition::kBetween:
      return IsBetween(condition.between(), scope);
    case api::Condition::kIn:
      return IsIn(condition.in(), scope);
    case api::Condition::kExists:
      return FindPath(condition.exists(), scope.item) != nullptr;
    case api::Condition::kNotExists:
      return FindPath(condition.not_exists(), scope.item) == nullptr;
    case api::Condition::kType:
      return HasType(condition.type(), scope);
    case api::Condition::kBeginsWith:
      return BeginsWith(Resolved(condition.begins_with().operand(), scope).get(),
                        Resolved(condition.begins_with().prefix(), scope).get());
    case api::Condition::kContains:
      return Contains(Resolved(condition.contains().operand(), scope).get(),
                      Resolved(condition.contains().element(), scope).get());
    case api::Condition::kAll:
      return std::all_of(condition.all().list().begin(), condition.all().list().end(), holds);
    case api::Condition::kAny:
      return std::any_of(condition.any().list().begin(), condition.any().list().end(), holds);
    case api::Condition::kNot:
      return !JudgeCondition(condition.not_(), scope);
    case api::Condition::kFlat:
      return JudgeFlat(condition.flat(), scope);
    case api::Condition::kItemVersion:
      return false;  // Attributes cannot tell it (apply/write.cc).
    case api::Condition::KIND_NOT_SET:
      return true;  // No condition.
  }
  return false;
}

}  // namespace

bool Holds(const api::Condition& condition, const Item& item, uint32_t version) {
  return JudgeCondition(condition, Scope{item, version});
}

absl::StatusOr<bool> HoldsEncoded(const api::Condition& condition, std::string_view item,
                                  uint32_t version) {
  std::vector<std::string_view> names;
  WalkPaths(condition, [&names](const api::Path& path) {
    if (!path.steps().empty()) names.push_back(path.steps(0).name());
  });
  std::sort(names.begin(), names.end());
  Item seen;
  std::string_view name, body;
  Type type;
  for (auto wanted = names.begin(); wanted != names.end() && !item.empty();) {
    const bool named = model::TakeBytes(item, name);
    const std::string_view whole = item;
    if (!named || !model::TakeValue(item, type, body)) {
      return absl::InvalidArgumentError("malformed item: cut off");
    }
    wanted = std::lower_bound(wanted, names.end(), name);
    if (wanted == names.end() || *wanted != name) continue;
    absl::StatusOr<Value> value = model::DecodeValue(whole.substr(0, whole.size() - item.size()));
    if (!value.ok()) return value.status();
    seen.Set(std::string(name), *std::move(value));
  }
  return Holds(condition, seen, version);
}

PreparedCondition::PreparedCondition(const api::Condition& condition, uint32_t version)
    : condition_(condition), version_(version) {
  const auto prepare = [this](const api::Operand& operand) {
    ++weight_;
    if (operand.kind_case() != api::Operand::kValue) return;
    absl::StatusOr<Value> value = model::DecodeValue(operand.value());
    if (!value.ok()) return;
    weight_ += model::CountValues(operand.value()) / kValuesPerOperand;
    constants_.emplace(&operand, *std::move(value));
  };
  Walk(
      condition, [this](const api::Path&) { ++weight_; }, prepare);
}

bool PreparedCondition::Holds(const Item& item) const {
  return JudgeCondition(condition_, Scope{item, version_, &constants_});
}

}  // namespace fastpath::expression
