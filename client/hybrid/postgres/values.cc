#include "client/hybrid/postgres/values.h"

#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/array_text.h"
#include "client/hybrid/postgres/moment.h"
#include "partition/model/encoded.h"
#include "partition/model/json_parse.h"

namespace fastpath::hybrid {
namespace {

using model::Value;

constexpr int kFractionDigits = 6;  // Of a timestamp without a given precision.
constexpr int kArraysLimit = 6;     // Arrays of domains over arrays, and so on.

absl::StatusOr<Value> ReadNumber(std::string_view text) {
  const absl::StatusOr<model::Number> number = model::Number::Parse(text);
  if (!number.ok()) return number.status();
  return Value::Num(*number);
}

absl::Status NotUtf8() { return absl::InvalidArgumentError("the text is not UTF-8"); }

absl::StatusOr<Value> ReadText(std::string_view text) {
  if (!model::IsUtf8(text)) return NotUtf8();
  return Value::String(std::string(text));
}

// The last of repeated names counts, as in PostgreSQL's functions for json.
absl::StatusOr<Value> ReadJson(std::string_view text) {
  if (!model::IsUtf8(text)) return NotUtf8();
  Value value;
  const auto problem =
      model::ParseJsonValue(text, model::Dialect::kPlain, value, model::RepeatedNames::kLastCounts);
  if (problem) return absl::InvalidArgumentError(model::DescribeJsonProblem(*problem, text));
  return value;
}

// vector := '[' number (',' number)* ']'
absl::StatusOr<Value> ReadVector(std::string_view text) {
  if (!text.starts_with('[') || !text.ends_with(']'))
    return absl::InvalidArgumentError("no vector as pgvector prints it");
  std::vector<Value> elements;
  for (const auto part : std::views::split(text.substr(1, text.size() - 2), ',')) {
    absl::StatusOr<Value> number = ReadNumber({part.begin(), part.end()});
    if (!number.ok()) return number;
    elements.push_back(*std::move(number));
  }
  return Value::List(std::move(elements));
}

int HexDigit(char digit) {
  if (digit >= '0' && digit <= '9') return digit - '0';
  if (digit >= 'a' && digit <= 'f') return digit - 'a' + 10;
  return -1;
}

// bytea := "\x" (2 hexadecimal digits)*
absl::StatusOr<Value> ReadBytes(std::string_view text) {
  std::string bytes;
  bytes.reserve(text.size() / 2);
  bool good = text.size() % 2 == 0 && text.substr(0, 2) == "\\x";
  for (size_t at = 2; good && at < text.size(); at += 2) {
    const int high = HexDigit(text[at]);
    const int low = HexDigit(text[at + 1]);
    good = high >= 0 && low >= 0;
    bytes.push_back(static_cast<char>(high << 4 | low));
  }
  if (!good) {
    return absl::InvalidArgumentError("no bytes as PostgreSQL prints them with bytea_output hex");
  }
  return Value::Binary(std::move(bytes));
}

absl::StatusOr<Value> ReadMoment(std::string_view text, Form form, int digits) {
  if (form == Form::kNatural && IsEndless(text)) return Value::String(std::string(text));
  absl::StatusOr<Moment> moment = ParseMoment(text);
  if (!moment.ok()) moment = ParseMoment(TimesInUtc(text));  // A query may run in another zone.
  if (!moment.ok()) return moment.status();
  if (form == Form::kEpoch) return Value::Num(moment->seconds);
  if (form == Form::kEpochMs) return Value::Num(moment->seconds * 1000 + moment->micros / 1000);
  absl::StatusOr<std::string> iso = moment->ToIso(digits);
  if (!iso.ok()) return iso.status();
  return Value::String(*std::move(iso));
}

absl::Status RefuseValue(const TypeInfo& type, const char* why) {
  return absl::FailedPreconditionError(absl::StrCat("type ", type.name, " ", why));
}

}  // namespace

absl::StatusOr<ValueReader> ValueReader::Natural(const TypeTable& types, const TypeInfo& type,
                                                 int32_t modifier, int depth) {
  ValueReader reader;
  switch (type.oid) {
    case oid::kBool:
      reader.kind_ = Kind::kBool;
      return reader;
    case oid::kInt2:
    case oid::kInt4:
    case oid::kInt8:
    case oid::kOid:
    case oid::kFloat4:
    case oid::kFloat8:
    case oid::kNumeric:
      reader.kind_ = Kind::kNumber;
      return reader;
    case oid::kMoney:
      return RefuseValue(type, "is printed with the currency that the server is set to");
    case oid::kBytea:
      reader.kind_ = Kind::kBytes;
      return reader;
    case oid::kJson:
    case oid::kJsonb:
      reader.kind_ = Kind::kJson;
      return reader;
    case oid::kDate:
    case oid::kTimestamp:
    case oid::kTimestamptz:
      reader.kind_ = Kind::kMoment;
      reader.digits_ = modifier >= 0 && modifier < kFractionDigits ? modifier : kFractionDigits;
      return reader;
    case oid::kInt2Vector:  // Arrays that are printed without braces.
    case oid::kOidVector:
      return reader;
    default:
      break;
  }
  if (type.category == 'C')
    return RefuseValue(type, "is composite: its fields' names are not sent");
  if (type.category != 'A') {
    reader.kind_ = type.name == "citext" ? Kind::kCaselessText : Kind::kText;
    return reader;
  }
  const TypeInfo* element = types.FindBase(type.element);
  if (element == nullptr || depth == kArraysLimit) {
    return RefuseValue(type, "is an array of elements of an unknown type");
  }
  absl::StatusOr<ValueReader> inner = Natural(types, *element, modifier, depth + 1);
  if (!inner.ok()) return inner;
  reader.kind_ = Kind::kArray;
  reader.delimiter_ = element->delimiter;
  reader.element_ = std::make_shared<const ValueReader>(*std::move(inner));
  return reader;
}

absl::StatusOr<ValueReader> ValueReader::Of(const TypeTable& types, uint32_t type, int32_t modifier,
                                            Form form) {
  const TypeInfo* base = types.FindBase(type);
  if (form == Form::kString) return ValueReader();
  if (base == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("type number ", type, " is not in PostgreSQL's catalogue"));
  }
  if (form == Form::kVector) {
    if (base->name != "vector" && base->name != "halfvec")
      return RefuseValue(*base, "is neither pgvector's vector nor its halfvec");
    ValueReader vector;
    vector.kind_ = Kind::kVector;
    return vector;
  }
  absl::StatusOr<ValueReader> reader = Natural(types, *base, modifier, 0);
  if (!reader.ok() || form == Form::kNatural) return reader;
  if (form == Form::kNumber) {
    if (reader->kind_ != Kind::kText && reader->kind_ != Kind::kNumber) {
      return RefuseValue(*base, "holds no numbers");
    }
    reader->kind_ = Kind::kNumber;
    return reader;
  }
  if (reader->kind_ != Kind::kMoment) return RefuseValue(*base, "is not a date or timestamp");
  reader->form_ = form;
  return reader;
}

absl::StatusOr<Value> ValueReader::Read(std::string_view text) const {
  switch (kind_) {
    case Kind::kText:
    case Kind::kCaselessText:
      return ReadText(text);
    case Kind::kNumber:
      return ReadNumber(text);
    case Kind::kBool:
      if (text != "t" && text != "f") return absl::InvalidArgumentError("neither t nor f");
      return Value::Bool(text == "t");
    case Kind::kMoment:
      return ReadMoment(text, form_, digits_);
    case Kind::kBytes:
      return ReadBytes(text);
    case Kind::kJson:
      return ReadJson(text);
    case Kind::kVector:
      return ReadVector(text);
    case Kind::kArray:
      break;
  }
  return ParseArray(text, delimiter_,
                    [this](std::string_view element) { return element_->Read(element); });
}

const char* ValueReader::WhyNoKey() const {
  switch (kind_) {
    case Kind::kText:
    case Kind::kNumber:
    case Kind::kMoment:
    case Kind::kBytes:
      return nullptr;
    case Kind::kCaselessText:
      return "A and a are equal in PostgreSQL and would be two items here";
    case Kind::kBool:
    case Kind::kJson:
    case Kind::kArray:
    case Kind::kVector:
      return "a key holds a text, a number or bytes";
  }
  return nullptr;
}

bool ValueReader::MayGive(model::Type type) const {
  if (kind_ == Kind::kJson) return type != model::Type::kBinary;
  if (kind_ == Kind::kArray || kind_ == Kind::kVector) return type == model::Type::kList;
  const bool counts = form_ == Form::kEpoch || form_ == Form::kEpochMs;
  return type == (kind_ == Kind::kBool ? model::Type::kBool
                  : counts             ? model::Type::kNumber
                                       : KeyType());
}

model::Type ValueReader::KeyType() const {
  if (kind_ == Kind::kNumber) return model::Type::kNumber;
  return kind_ == Kind::kBytes ? model::Type::kBinary : model::Type::kString;
}

}  // namespace fastpath::hybrid
