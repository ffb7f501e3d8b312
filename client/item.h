// Items and keys in C++:
//
//   MakeItem({{"id", "a1"}, {"stock", 3}, {"price", Decimal("12.50")},
//             {"tags", StringSet({"red", "blue"})}, {"size", Map({{"w", 2}, {"h", 3}})}})
//   Key("books", "a1")        Key("log", "device-7", 1700000000)
//
// client/values.h converts more types. To parse input, use model::Number and client/json.h: they
// return errors. Value types; thread-safe as values are.
#pragma once

#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/fields.h"
#include "partition/api.pb.h"
#include "partition/model/value.h"

namespace fastpath::client {

using model::Item;
using model::Value;

// Anything that converts to one value of an item.
class Literal {
 public:
  Literal(Value value);                                                         // NOLINT: implicit
  Literal(model::Number number) : value_(Value::Num(number)) {}                 // NOLINT
  Literal(const char* text) : value_(Value::String(text)) {}                    // NOLINT
  Literal(std::string text) : value_(Value::String(std::move(text))) {}         // NOLINT
  Literal(std::string_view text) : value_(Value::String(std::string(text))) {}  // NOLINT
  Literal(std::nullptr_t) : value_(Value::Null()) {}                            // NOLINT
  template <std::same_as<bool> B>
  Literal(B value) : value_(Value::Bool(value)) {}  // NOLINT
  template <std::integral I>
  requires(!std::same_as<I, bool> && !std::same_as<I, char>) Literal(I number)
      : value_(FromInteger(number)) {}  // NOLINT
  // Binary floating point has no exact decimal form: use Decimal("0.1"), or Double(x).
  template <std::floating_point F>
  Literal(F) = delete;
  // Whole seconds since the Unix epoch. Items, conditions and updates convert by themselves.
  template <internal::fields::TimePoint T>
  explicit Literal(T time) : value_(internal::fields::Write(time)) {}

  const Value& value() const& { return value_; }
  Value&& value() && { return std::move(value_); }

 private:
  friend struct Attribute;

  template <class I>
  static Value FromInteger(I number) {
    if constexpr (sizeof(I) == 8 && std::unsigned_integral<I>) return Unsigned(number);
    return Value::Num(static_cast<int64_t>(number));
  }
  static Value Unsigned(uint64_t number);

  Value value_;
  bool absent_ = false;
};

// A number of up to 38 digits, for constants of the program. Aborts with a message if the
// text is no number.
Literal Decimal(std::string_view digits);
Literal Binary(std::string bytes);

// Has a constructor for the same reason as the options of client.h.
struct Attribute {
  Attribute(std::string name, Literal value);
  // Literal has no such constructor, because that would change the meaning of expressions like
  // std::vector<Literal>{literals}.
  template <internal::fields::NoLiteral T>
  requires(!std::is_convertible_v<T, Literal>) Attribute(std::string attribute, const T& from)
      : name(std::move(attribute)), value(internal::fields::Write(from)) {
    value.absent_ = internal::fields::MayBeAbsent<T> && value.value_.is(model::Type::kNull);
  }
  // It was made of an empty optional or set, so MakeItem and Map leave it out.
  bool absent() const { return value.absent_; }

  std::string name;
  Literal value;
};
Literal Map(std::initializer_list<Attribute> attributes);
Literal List(std::initializer_list<Literal> values);
// A repeated member counts once. An operation with an empty set is refused.
Literal StringSet(std::initializer_list<std::string> members);
Literal NumberSet(std::initializer_list<Literal> members);  // Aborts if one is no number.
Literal BinarySet(std::initializer_list<std::string> members);

Item MakeItem(std::initializer_list<Attribute> attributes);

// Names one item of a table.
struct Key {
  Key(std::string table, Literal partition);
  Key(std::string table, Literal partition, Literal sort);

  std::string table;
  Value partition;
  std::optional<Value> sort;
  // Only in the last key of an index's page: the item's keys in that index, encoded.
  std::optional<api::Key> in_index;

  api::Key ToProto() const;
};

}  // namespace fastpath::client
