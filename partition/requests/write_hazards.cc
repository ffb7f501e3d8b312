#include "partition/requests/write_hazards.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "partition/expression/addend.h"
#include "partition/expression/evaluate.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"

namespace fastpath::partition {
namespace {

bool HasEncodedType(std::string_view value, model::Type type) {
  return value.starts_with(static_cast<char>(type));
}

std::string_view TextOfEncoded(std::string_view value) {  // Empty unless it is a string.
  model::Type type{};
  std::string_view body;
  return model::TakeValue(value, type, body) && type == model::Type::kString ? body : "";
}

// Removes `mark` and a number from the end of the text. False: it does not end so.
bool TakeNumberAfter(char mark, std::string_view& text) {
  const size_t at = text.find_last_not_of("0123456789");
  if (at == text.npos || at + 1 == text.size() || text[at] != mark) return false;
  text = text.substr(0, at);
  return true;
}

bool IsRateBucket(std::string_view key, std::string_view attribute) {
  return TakeNumberAfter('b', attribute) && attribute.empty() && TakeNumberAfter('/', key) &&
         TakeNumberAfter('#', key);
}

bool IsSamePlace(const api::Path& a, const api::Path& b) {
  return std::ranges::equal(a.steps(), b.steps(), [](const api::Step& x, const api::Step& y) {
    return x.name() == y.name() && x.index() == y.index();
  });
}

// The part of the value that reads `path`, or null.
const api::SetValue* TermThatReads(const api::SetValue& value, const api::Path& path) {
  if (value.has_plus() || value.has_minus()) {
    const api::SetValue::Binary& sum = value.has_plus() ? value.plus() : value.minus();
    const api::SetValue* left = TermThatReads(sum.left(), path);
    return left != nullptr ? left : TermThatReads(sum.right(), path);
  }
  const bool reads =
      IsSamePlace(value.operand().path(), path) || IsSamePlace(value.if_not_exists().path(), path);
  return reads ? &value : nullptr;
}

// How a condition tests the value at one path. The highest counts.
enum class ValueTest { kNone, kEquality, kRange };

ValueTest TestOfValue(const api::Condition& condition, const api::Path& path) {
  const auto is = [&path](const api::Operand& side) { return IsSamePlace(side.path(), path); };
  if (is(condition.comparison().left()) || is(condition.comparison().right())) {
    return condition.comparison().op() == api::EQ ? ValueTest::kEquality : ValueTest::kRange;
  }
  if (is(condition.between().operand()) || is(condition.in().operand())) return ValueTest::kRange;
  if (condition.has_not_()) return TestOfValue(condition.not_(), path);
  ValueTest test = ValueTest::kNone;
  for (const auto& part : (condition.has_all() ? condition.all() : condition.any()).list()) {
    test = std::max(test, TestOfValue(part, path));
  }
  for (const auto& part : condition.flat().parts()) {
    test = std::max(test, TestOfValue(part.test(), path));
  }
  return test;
}

// "version", "_rev" and "lockVersion", but not "conversion".
bool IsNamedLikeAVersion(const std::string& name) {
  const std::string lower = absl::AsciiStrToLower(name);
  for (const std::string_view word : {"version", "revision", "ver", "rev"}) {
    if (!lower.ends_with(word)) continue;
    const size_t at = name.size() - word.size();
    return at == 0 || !absl::ascii_isalpha(name[at - 1]) ||
           (absl::ascii_islower(name[at - 1]) && absl::ascii_isupper(name[at]));
  }
  return false;
}

bool ChangesMoreThanCounts(const api::Table& table, const api::UpdateTree& update) {
  const auto is_more = [&](const auto& action) {
    if (action.path().steps().empty()) return false;
    const std::string& name = action.path().steps(0).name();
    return std::ranges::count(table.counters(), name) == 0 || !expression::FindAddend(update, name);
  };
  return update.remove_size() + update.delete__size() > 0 ||
         std::ranges::any_of(update.set(), is_more) || std::ranges::any_of(update.add(), is_more);
}

// The update computes the number at `path` from itself. `start` is its encoded default, if any.
void JudgeArithmetic(const api::Table& table, const api::Update& update, const api::Path& path,
                     std::string_view start, HazardNames& found) {
  if (path.steps().empty()) return;
  const std::string& name = path.steps(0).name();
  if (IsRateBucket(TextOfEncoded(update.key().partition()), name)) {
    found.insert(HazardName(HazardKind::kRateLimits));
    return;
  }
  const auto add = [&](HazardKind kind) { found.insert(HazardName(kind, name)); };
  const bool nested = path.steps_size() > 1;
  const bool declared = !nested && std::ranges::count(table.counters(), name) > 0;
  const ValueTest test = TestOfValue(update.condition(), path);
  // Versions and expiries are no counts. They belong to their item, and the last writer wins them.
  if (!declared && (test == ValueTest::kEquality || name == table.ttl_attribute() ||
                    IsNamedLikeAVersion(path.steps().rbegin()->name()))) {
    return;
  }
  if (test != ValueTest::kNone) return add(HazardKind::kGuard);
  if (nested) return add(HazardKind::kNested);
  if (!expression::FindAddend(update.update(), name)) return add(HazardKind::kComputed);
  if (!declared) return add(HazardKind::kIncrement);
  const bool from_zero =
      start.empty() || start == model::EncodeValue(model::Value::Num(model::Number()));
  if (from_zero && !ChangesMoreThanCounts(table, update.update())) return;
  // Only a condition that needs the item prevents its creation.
  if (expression::Holds(update.condition(), model::Item())) add(HazardKind::kUpsert);
}

// Whether all attributes but the key and the expiry pass the test, and there are some.
bool RestOfItemIs(const api::Table& table, std::string_view encoded, auto test) {
  const absl::StatusOr<model::Item> item = model::DecodeItem(encoded);
  if (!item.ok()) return false;
  bool some = false;
  for (const auto& [name, value] : *item) {
    if (name == table.partition_key().name() || name == table.ttl_attribute()) continue;
    if (name == "expires") continue;  // The table may lack the primitives' TTL attribute.
    if (!test(name)) return false;
    some = true;
  }
  return some;
}

}  // namespace

void FindHazardsOfUpdate(const api::Table& table, const api::Update& update, HazardNames& found) {
  if (IsTableOfKcl(table)) return;  // Its hazard is known, and a counter would not mend it.
  for (const api::ValueAction& action : update.update().add()) {
    if (!HasEncodedType(action.value(), model::Type::kNumber)) continue;
    JudgeArithmetic(table, update, action.path(), {}, found);
  }
  for (const api::SetAction& action : update.update().set()) {
    if (!action.value().has_plus() && !action.value().has_minus()) continue;
    const api::SetValue* own = TermThatReads(action.value(), action.path());
    if (own == nullptr) continue;
    JudgeArithmetic(table, update, action.path(),
                    own->if_not_exists().otherwise().operand().value(), found);
  }
}

void FindHazardsOfItem(const api::Table& table, std::string_view item, HazardNames& found) {
  const auto has = [item](std::string_view name, model::Type type = model::Type::kString) {
    return HasEncodedType(model::FindEncoded(item, name), type);
  };
  const auto rest_is = [&](auto test) { return RestOfItemIs(table, item, test); };
  // The lock client of AWS writes these.
  if (has("leaseDuration") && has("ownerName") && has("recordVersionNumber")) {
    found.insert(HazardName(HazardKind::kLeases));
  }
  // Powertools for AWS Lambda writes these.
  if (has("in_progress_expiration", model::Type::kNumber) && has("status")) {
    found.insert(HazardName(HazardKind::kIdempotency));
  }
  if (!table.sort_key().name().empty()) return;
  if (has("holder") && has("token") &&
      (has(table.ttl_attribute(), model::Type::kNumber) || has("expires", model::Type::kNumber)) &&
      rest_is([](const std::string& name) { return name == "holder" || name == "token"; })) {
    found.insert(HazardName(HazardKind::kLeases));
  }
  if (has("hash", model::Type::kBinary) && has("token")) {
    const std::string_view state = TextOfEncoded(model::FindEncoded(item, "state"));
    if (state == "started" || state == "done") found.insert(HazardName(HazardKind::kIdempotency));
  }
  std::string_view key = TextOfEncoded(model::FindEncoded(item, table.partition_key().name()));
  if (IsRateBucket(key, "b0") &&
      rest_is([key](const std::string& name) { return IsRateBucket(key, name); })) {
    found.insert(HazardName(HazardKind::kRateLimits));
  }
  // A shard of a ShardedCounter. Outside a table of the primitives' usual form, it could be any
  // item.
  if (table.partition_key().name() == "key" && TakeNumberAfter('#', key) &&
      has("n", model::Type::kNumber) &&
      std::ranges::count(table.counters(), std::string("n")) == 0 &&
      rest_is([](const std::string& name) { return name == "n"; })) {
    found.insert(HazardName(HazardKind::kIncrement, "n"));
  }
}

}  // namespace fastpath::partition
