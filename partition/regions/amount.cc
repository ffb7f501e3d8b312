#include "partition/regions/amount.h"

#include <algorithm>
#include <cassert>

#include "partition/model/codec.h"

namespace fastpath::partition::regions {
namespace {

constexpr size_t kCountDecimals = 9;

constexpr Amount LargestAmount() {
  Amount limit = 1;
  for (size_t i = 0; i < kStoredCountDigits + kCountDecimals; ++i) limit *= 10;
  return limit - 1;
}

}  // namespace

std::optional<Amount> AmountOfValue(std::string_view value, int digits) {
  if (value.empty() || value[0] != static_cast<char>(model::Type::kNumber)) return std::nullopt;
  const absl::StatusOr<model::Value> decoded = model::DecodeValue(value);
  if (!decoded.ok()) return std::nullopt;
  std::string text = decoded->number().ToString();
  const bool negative = text[0] == '-';
  if (negative) text.erase(0, 1);
  const size_t point = std::min(text.find('.'), text.size());
  text.erase(point, 1);
  if (point > static_cast<size_t>(digits) || text.size() - point > kCountDecimals) {
    return std::nullopt;
  }
  text.resize(point + kCountDecimals, '0');
  Amount amount = 0;
  for (const char digit : text) amount = amount * 10 + (digit - '0');
  return negative ? -amount : amount;
}

std::string ValueOfAmount(Amount amount) {
  const bool negative = amount >> 127 != 0;
  Amount rest = std::min(negative ? -amount : amount, LargestAmount());
  std::string text;
  while (rest != 0 || text.size() <= kCountDecimals) {
    text.push_back(static_cast<char>('0' + rest % 10));
    rest /= 10;
  }
  text.insert(kCountDecimals, ".");
  if (negative) text.push_back('-');
  std::ranges::reverse(text);
  const absl::StatusOr<model::Number> number = model::Number::Parse(text);
  assert(number.ok());
  return model::EncodeValue(model::Value::Num(*number));
}

}  // namespace fastpath::partition::regions
