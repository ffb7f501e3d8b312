// ValueReader::ToDatum: values of items as input for PostgreSQL's columns.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "client/hybrid/postgres/moment.h"
#include "client/hybrid/postgres/values.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

using model::Value;

absl::Status WrongType(const Value& value, model::Type wanted) {
  return absl::InvalidArgumentError(
      absl::StrCat("the value has the type ", std::string(model::TypeName(value.type())),
                   ", but the column takes ", std::string(model::TypeName(wanted))));
}

bool HoldsBytes(const Value& value) {
  if (value.is(model::Type::kList))
    return std::any_of(value.list().begin(), value.list().end(), HoldsBytes);
  if (value.is(model::Type::kMap)) {
    return std::any_of(value.map().begin(), value.map().end(),
                       [](const auto& entry) { return HoldsBytes(entry.second); });
  }
  return value.is(model::Type::kBinary) || value.is(model::Type::kBinarySet);
}

absl::StatusOr<std::vector<Value>> ElementsOf(const Value& value) {
  if (value.is(model::Type::kList)) return value.list();
  std::vector<Value> elements;
  if (value.is(model::Type::kNumberSet)) {
    for (const model::Number& number : value.numbers()) elements.push_back(Value::Num(number));
  } else if (value.is(model::Type::kStringSet)) {
    for (const std::string& text : value.strings()) elements.push_back(Value::String(text));
  } else if (value.is(model::Type::kBinarySet)) {
    for (const std::string& bytes : value.strings()) elements.push_back(Value::Binary(bytes));
  } else {
    return WrongType(value, model::Type::kList);
  }
  return elements;
}

// A set has no order, so it is no vector.
absl::StatusOr<std::string> VectorInput(const Value& value) {
  if (!value.is(model::Type::kList)) return WrongType(value, model::Type::kList);
  std::string text = "[";
  for (const Value& element : value.list()) {
    if (!element.is(model::Type::kNumber))
      return absl::InvalidArgumentError("a vector is a list that has only numbers");
    absl::StrAppend(&text, text.size() > 1 ? "," : "", element.number().ToString());
  }
  return text + "]";
}

absl::StatusOr<std::string> EpochInput(const Value& value, Form form) {
  int64_t count = 0;
  if (!value.number().ToInt64(count) || Value::Num(count) != value) {
    return absl::InvalidArgumentError("a time since 1970 must be a whole number of 64 bits");
  }
  const absl::Time time =
      form == Form::kEpoch ? absl::FromUnixSeconds(count) : absl::FromUnixMillis(count);
  if (absl::ToCivilYear(time, absl::UTCTimeZone()).year() < 1) {
    return absl::InvalidArgumentError("the time is before the year 1");
  }
  return absl::FormatTime("%E4Y-%m-%d %H:%M:%E*S+00", time, absl::UTCTimeZone());
}

// PostgreSQL would also take "now" or "1/2/03", whose meaning depends on the server.
absl::StatusOr<std::string> IsoInput(const std::string& text) {
  if (IsEndless(text)) return text;
  constexpr std::string_view kDate = "0000-00-00";
  const auto fits = [](char wanted, char found) {
    return wanted == '-' ? found == '-' : absl::ascii_isdigit(static_cast<unsigned char>(found));
  };
  if (text.size() < kDate.size() || !std::equal(kDate.begin(), kDate.end(), text.begin(), fits)) {
    return absl::InvalidArgumentError(
        "a date or time in ISO 8601 is expected, such as 2024-01-02T03:04:05Z");
  }
  return text;
}

}  // namespace

model::Type ValueReader::ScalarType() const {
  if (kind_ == Kind::kBool) return model::Type::kBool;
  return form_ == Form::kNatural ? KeyType() : model::Type::kNumber;
}

// array := '{' (element (delimiter element)*)? '}'      element := "NULL" | quoted text | array
absl::StatusOr<std::string> ValueReader::ToArrayText(const Value& value) const {
  const absl::StatusOr<std::vector<Value>> elements = ElementsOf(value);
  if (!elements.ok()) return elements.status();
  const bool scalars = element_->kind_ != Kind::kJson && element_->kind_ != Kind::kArray;
  std::string array = "{";
  for (const Value& element : *elements) {
    if (array.size() > 1) array.push_back(delimiter_);
    if (element.is(model::Type::kNull)) {
      array += "NULL";
      continue;
    }
    const bool dimension = scalars && element.is(model::Type::kList);
    absl::StatusOr<std::string> text = dimension ? ToArrayText(element) : element_->ToText(element);
    if (!text.ok()) return text;
    array += dimension
                 ? *text
                 : absl::StrCat("\"", absl::StrReplaceAll(*text, {{"\\", "\\\\"}, {"\"", "\\\""}}),
                                "\"");
  }
  return array + "}";
}

absl::StatusOr<std::string> ValueReader::ToText(const Value& value) const {
  if (kind_ == Kind::kArray) return ToArrayText(value);
  if (kind_ == Kind::kVector) return VectorInput(value);
  if (kind_ == Kind::kJson) {
    if (HoldsBytes(value)) return absl::InvalidArgumentError("JSON cannot hold bytes (B or BS)");
    return model::JsonWriter().Value(value, model::Dialect::kPlain).Take();
  }
  if (!value.is(ScalarType())) return WrongType(value, ScalarType());
  switch (kind_) {
    case Kind::kNumber:
      return value.number().ToString();
    case Kind::kBool:
      return std::string(value.boolean() ? "t" : "f");
    case Kind::kBytes:
      return absl::StrCat("\\x", absl::BytesToHexString(value.text()));
    case Kind::kMoment:
      return form_ == Form::kNatural ? IsoInput(value.text()) : EpochInput(value, form_);
    default:
      return value.text();
  }
}

absl::StatusOr<Datum> ValueReader::ToDatum(const Value& value) const {
  if (value.is(model::Type::kNull) && kind_ != Kind::kJson) return Datum();
  absl::StatusOr<std::string> text = ToText(value);
  if (!text.ok()) return text.status();
  if (text->find('\0') != std::string::npos) {  // libpq would cut the text there.
    return absl::InvalidArgumentError("PostgreSQL cannot store the character U+0000");
  }
  return Datum::Of(*std::move(text));
}

}  // namespace fastpath::hybrid
