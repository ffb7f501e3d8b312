#include "client/fields.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "absl/strings/charconv.h"
#include "absl/strings/str_cat.h"
#include "client/expression.h"
#include "partition/model/printable.h"
#include "partition/model/unstorable.h"

namespace fastpath::client::internal::fields {
namespace {

using model::Type;

template <class Floating>
Value ShortestDecimal(Floating number) {
  // The fixed format would give all digits of a large number, not the fewest.
  char text[32];
  const char* end =
      std::to_chars(text, text + sizeof text, number, std::chars_format::scientific).ptr;
  const absl::StatusOr<model::Number> parsed = model::Number::Parse({text, end});
  return parsed.ok() ? Value::Num(*parsed) : Value::String(std::string(model::kUnstorableNumber));
}

// Unlike strtod, this ignores the program's locale.
template <class Floating>
bool Nearest(const model::Number& number, Floating& to) {
  const std::string text = number.ToString();
  return absl::from_chars(text.data(), text.data() + text.size(), to).ec == std::errc() &&
         std::isfinite(to);
}

template <class Whole>
bool ParseWhole(std::string_view text, Whole& to) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), to);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

Value WriteUnsigned(uint64_t number) {
  if (std::in_range<int64_t>(number)) return Value::Num(static_cast<int64_t>(number));
  return Literal(number).value();
}

Value WriteFloating(double number) { return ShortestDecimal(number); }
Value WriteFloating(float number) { return ShortestDecimal(number); }

Value WriteSet(std::vector<Value> members) {
  if (members.empty()) return Value::Null();
  const auto all = [&members](Type type) {
    return std::all_of(members.begin(), members.end(), [type](const Value& member) {
      return member.is(type) && !model::IsUnstorableNumber(member);
    });
  };
  if (all(Type::kNumber)) {
    std::vector<model::Number> numbers;
    for (const Value& member : members) numbers.push_back(member.number());
    return Value::NumberSet(std::move(numbers));
  }
  const bool binary = all(Type::kBinary);
  if (!binary && !all(Type::kString)) return Value::List(std::move(members));
  std::vector<std::string> texts;
  for (const Value& member : members) texts.push_back(member.text());
  return binary ? Value::BinarySet(std::move(texts)) : Value::StringSet(std::move(texts));
}

bool Reader::Scalar(const Value* from, Value& to) {
  if (from == nullptr) return Fail("is missing");
  to = *from;
  return true;
}

bool Reader::Scalar(const Value* from, std::string& to) {
  if (!Expect(from, Type::kString)) return false;
  to = from->text();
  return true;
}

bool Reader::Scalar(const Value* from, bool& to) {
  if (!Expect(from, Type::kBool)) return false;
  to = from->boolean();
  return true;
}

bool Reader::Scalar(const Value* from, model::Number& to) {
  if (!Expect(from, Type::kNumber)) return false;
  to = from->number();
  return true;
}

bool Reader::Scalar(const Value* from, double& to) {
  return Expect(from, Type::kNumber) && Nearest(from->number(), to);  // Every number is in range.
}

bool Reader::Scalar(const Value* from, float& to) {
  if (!Expect(from, Type::kNumber)) return false;
  return Nearest(from->number(), to) || Fail("is out of the range of a float");
}

bool Reader::Whole(const Value* from, int64_t least, uint64_t most, uint64_t& bits) {
  if (!Expect(from, Type::kNumber)) return false;
  const std::string text = from->number().ToString();
  if (ParseWhole(text, bits) && bits <= most) return true;
  if (int64_t negative = 0; ParseWhole(text, negative) && negative < 0 && negative >= least) {
    bits = static_cast<uint64_t>(negative);
    return true;
  }
  return Fail(absl::StrCat("is ", text, ", not an integer from ", least, " to ", most));
}

bool Reader::Ticks(const Value* from, int64_t numerator, int64_t denominator, int64_t most,
                   int64_t& ticks) {
  if (!Expect(from, Type::kNumber)) return false;
  const std::string text = from->number().ToString();
  const size_t point = text.find('.');
  std::string fraction = point == std::string::npos ? "" : text.substr(point + 1);
  fraction.resize(9, '0');
  int64_t seconds = 0;
  int64_t fraction_ns = 0;
  if (from->number().ToInt64(seconds) && ParseWhole(fraction, fraction_ns)) {
    constexpr __int128 kSecond_ns = std::nano::den;
    const __int128 time_ns = seconds * kSecond_ns + (text[0] == '-' ? -fraction_ns : fraction_ns);
    const __int128 count = time_ns * denominator / (numerator * kSecond_ns);
    ticks = static_cast<int64_t>(count);
    if (count >= -most - 1 && count <= most) return true;
  }
  return Fail(absl::StrCat("is ", text, ": too many seconds for this type of time point"));
}

const std::vector<Value>* Reader::Elements(const Value* from, std::vector<Value>& members) {
  switch (from != nullptr ? from->type() : Type::kNull) {
    case Type::kStringSet:
      for (const std::string& text : from->strings()) members.push_back(Value::String(text));
      return &members;
    case Type::kBinarySet:
      for (const std::string& bytes : from->strings()) members.push_back(Value::Binary(bytes));
      return &members;
    case Type::kNumberSet:
      for (const model::Number& number : from->numbers()) members.push_back(Value::Num(number));
      return &members;
    default:
      return Expect(from, Type::kList) ? &from->list() : nullptr;
  }
}

bool Reader::Locate(const Item& item, std::string_view path, const Value*& found) {
  found = item.Find(path);
  if (found != nullptr || path.find_first_of(".[") == std::string_view::npos) return true;
  const Path parsed(path);
  if (!parsed.status().ok()) return true;  // Then it can only be a name.
  const auto& steps = parsed.proto().steps();
  std::string walked = steps[0].name();
  found = item.Find(walked);
  for (auto step = steps.begin() + 1; step != steps.end() && found != nullptr; ++step) {
    if (found->is(Type::kNull)) {
      found = nullptr;
    } else if (!Expect(found, step->has_name() ? Type::kMap : Type::kList)) {
      return Within(walked);
    } else if (step->has_name()) {
      found = found->map().Find(step->name());
      absl::StrAppend(&walked, ".", step->name());
    } else {
      found = step->index() < found->list().size() ? &found->list()[step->index()] : nullptr;
      absl::StrAppend(&walked, "[", step->index(), "]");
    }
  }
  return true;
}

bool Reader::Expect(const Value* from, Type type) {
  if (from == nullptr) return Fail("is missing");
  if (model::IsUnstorableNumber(*from)) return Fail(absl::StrCat("is ", model::kUnstorableReason));
  if (from->is(type)) return true;
  return Fail(absl::StrCat("has the type ", std::string(model::TypeName(from->type())), ", not ",
                           std::string(model::TypeName(type))));
}

bool Reader::ExpectLength(size_t length, size_t wanted) {
  return length == wanted || Fail(absl::StrCat("has the length ", length, ", not ", wanted));
}

bool Reader::Fail(std::string_view problem) {
  problem_ = problem;
  return false;
}

bool Reader::Within(std::string_view name) {
  path_.insert(0, absl::StrCat(".", model::Printable(name)));
  return false;
}

bool Reader::Within(size_t index) {
  path_.insert(0, absl::StrCat("[", index, "]"));
  return false;
}

std::string Reader::Message() const {
  if (path_.empty()) return absl::StrCat("the value ", problem_);
  if (path_[0] == '[') return absl::StrCat("element ", path_, " ", problem_);
  return absl::StrCat("attribute \"", path_.substr(1), "\" ", problem_);
}

}  // namespace fastpath::client::internal::fields
