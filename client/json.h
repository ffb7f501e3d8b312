// Items as JSON, in the command line's two dialects. Numbers keep all their digits.
//
//   ToJson(item)                    {"id":"a1","stock":3}
//   ToJson(item, Dialect::kTyped)   {"id":{"S":"a1"},"stock":{"N":"3"}}
//   Result<Book> book = FromJson<Book>(body);
//
// The plain dialect writes sets as arrays and bytes as base64, so only the typed one gives every
// item back. Thread-safe: no state.
#pragma once

#include <string>
#include <string_view>

#include "client/item.h"
#include "client/result.h"
#include "client/typed_read.h"
#include "partition/model/json.h"

namespace fastpath::client {

using model::Dialect;

// One line, with the attributes in the order of their names.
std::string ToJson(const Item& item, Dialect dialect = Dialect::kPlain);
std::string ToJson(const Value& value, Dialect dialect = Dialect::kPlain);
template <internal::fields::Struct T>
std::string ToJson(const T& object, Dialect dialect = Dialect::kPlain) {
  return client::ToJson(internal::fields::WriteStruct(object), dialect);
}

// The text is one object. INVALID: the message has the error, and its byte or line.
Result<Item> FromJson(std::string_view text, Dialect dialect = Dialect::kPlain);
// Also reads the item, as Item::As does.
template <class T>
Result<T> FromJson(std::string_view text, Dialect dialect = Dialect::kPlain) {
  const Result<Item> item = FromJson(text, dialect);
  if (!item.ok()) return item.failure();
  return item->As<T>();
}

}  // namespace fastpath::client
