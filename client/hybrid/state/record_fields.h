// The attributes of the pair's records. One that is missing or has another type reads as empty or
// 0.
//
// Thread-safe: no state.
#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/item.h"
#include "partition/model/encoded.h"

namespace fastpath::hybrid {

inline std::string TextAt(const client::Item& item, const char* name) {
  const client::Value* const value = item.Find(name);
  const bool text =
      value != nullptr && (value->is(model::Type::kString) || value->is(model::Type::kBinary));
  return text ? value->text() : std::string();
}

inline uint64_t NumberAt(const client::Item& item, const char* name) {
  const client::Value* const value = item.Find(name);
  if (value == nullptr || !value->is(model::Type::kNumber)) return 0;
  const std::string digits = value->number().ToString();
  uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

inline bool TruthAt(const client::Item& item, const char* name) {
  const client::Value* const value = item.Find(name);
  return value != nullptr && value->is(model::Type::kBool) && value->boolean();
}

inline std::vector<std::string> TextsAt(const client::Item& item, const char* name) {
  std::vector<std::string> texts;
  const client::Value* const value = item.Find(name);
  if (value == nullptr || !value->is(model::Type::kList)) return texts;
  for (const client::Value& each : value->list()) {
    if (each.is(model::Type::kString) || each.is(model::Type::kBinary))
      texts.push_back(each.text());
  }
  return texts;
}

// Keys and labels of a SQL_ASCII database need not be UTF-8. Such a text is stored as bytes.
inline client::Literal TextList(const std::vector<std::string>& texts) {
  std::vector<client::Value> list;
  for (const std::string& text : texts) {
    list.push_back(model::IsUtf8(text) ? client::Value::String(text) : client::Value::Binary(text));
  }
  return client::Value::List(std::move(list));
}

}  // namespace fastpath::hybrid
