// Prints items, values, keys and results to streams, and so in GoogleTest's messages. Items and
// values are plain JSON. Thread-safe: no state.
//
// The operators are templates, so a program's own operators for these types take precedence.
#pragma once

#include <ostream>

#include "client/item.h"
#include "client/json.h"
#include "client/result.h"

namespace fastpath::model {

template <class = void>
std::ostream& operator<<(std::ostream& out, const Item& item) {
  return out << client::ToJson(item);
}

template <class = void>
std::ostream& operator<<(std::ostream& out, const Value& value) {
  return out << client::ToJson(value);
}

template <class = void>
std::ostream& operator<<(std::ostream& out, const Number& number) {
  return out << number.ToString();
}

}  // namespace fastpath::model

namespace fastpath::client {

// log["device-7", 1700000000]
template <class = void>
std::ostream& operator<<(std::ostream& out, const Key& key) {
  out << key.table << '[' << ToJson(key.partition);
  if (key.sort) out << ", " << ToJson(*key.sort);
  return out << ']';
}

template <class = void>
std::ostream& operator<<(std::ostream& out, Outcome outcome) {
  return out << OutcomeName(outcome);
}

// The outcome, the code and the message.
template <class = void>
std::ostream& operator<<(std::ostream& out, const Failure& failure) {
  return out << internal::FailureText(failure);
}

// The failure or the answer; "ok" for an answer that cannot be printed.
template <class T>
std::ostream& operator<<(std::ostream& out, const Result<T>& result) {
  if (!result.ok()) return out << result.failure();
  if constexpr (requires { out << *result; }) {
    return out << *result;
  } else {
    return out << "ok";
  }
}

}  // namespace fastpath::client
