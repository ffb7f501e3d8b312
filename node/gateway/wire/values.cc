#include "node/gateway/wire/values.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/gateway/http/messages.h"
#include "node/gateway/http/views.h"
#include "partition/commands/limits.h"
#include "partition/model/check.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/index.h"
#include "partition/model/invalid.h"
#include "partition/model/key.h"
#include "partition/model/project.h"
#include "partition/model/scan_mark.h"
#include "partition/protocol/frame.h"

namespace fastpath::node::gateway {
namespace {

using model::Value;

constexpr size_t kFirstItemBytes = 250;  // Saves four reallocations.
constexpr char kEmptyValue[] =
    "Supplied AttributeValue is empty, must contain exactly one of the supported datatypes";
constexpr char kManyTypes[] =
    "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the "
    "supported datatypes";
constexpr char kMismatch[] = "The provided key element does not match the schema";
constexpr char kNullIsTrue[] =
    "One or more parameter values were invalid: Null attribute value types must have the value of "
    "true";

absl::Status Invalid(absl::string_view what) { return absl::InvalidArgumentError(what); }

absl::StatusOr<std::string> ReadBinary(const dom::element& json) {
  std::string bytes;
  const std::string_view text = ViewOf(json);
  // Padding is required and blanks are not allowed; the library is less strict.
  const auto has = [text](char blank) { return text.find(blank) != std::string_view::npos; };
  const bool strict = text.size() % 4 == 0 && !has(' ') && !has('\t') && !has('\r') && !has('\n');
  if (!strict || !absl::Base64Unescape(Absl(text), &bytes)) {
    return absl::OutOfRangeError("Invalid base64 encoding of a binary value");
  }
  return bytes;
}

// DynamoDB's message for a set that has a member twice.
absl::Status Duplicates(const dom::array& members) {
  std::vector<std::string> shown;
  for (const dom::element member : members) shown.emplace_back(ViewOf(member));
  return model::InvalidParameter(
      absl::StrCat("Input collection [", absl::StrJoin(shown, ", "), "] contains duplicates."));
}

absl::StatusOr<Value> ReadNumbers(const dom::array& members) {
  if (members.size() == 0) return model::InvalidParameter("An number set  may not be empty");
  std::vector<model::Number> numbers;
  for (const dom::element member : members) {
    if (member.is_null()) return Invalid(kEmptyValue);
    auto number = model::Number::Parse(ViewOf(member));
    if (!number.ok()) return number.status();
    numbers.push_back(*number);
  }
  Value set = Value::NumberSet(std::move(numbers));
  if (set.numbers().size() != members.size())
    return Invalid("Input collection contains duplicates");
  return set;
}

absl::StatusOr<Value> ReadStrings(const dom::array& members, bool binary) {
  if (members.size() == 0) {
    return model::InvalidParameter(binary ? "Binary sets should not be empty"
                                          : "An string set  may not be empty");
  }
  std::vector<std::string> strings;
  for (const dom::element member : members) {
    if (member.is_null()) return Invalid(kEmptyValue);
    if (!binary) {
      strings.emplace_back(ViewOf(member));
      continue;
    }
    auto bytes = ReadBinary(member);
    if (!bytes.ok()) return bytes.status();
    strings.push_back(*std::move(bytes));
  }
  Value set = binary ? Value::BinarySet(std::move(strings)) : Value::StringSet(std::move(strings));
  if (set.strings().size() != members.size()) return Duplicates(members);
  return set;
}

bool IsTypeName(std::string_view name) {
  if (name.size() == 1) return std::string_view("SNBML").find(name[0]) != std::string_view::npos;
  return name == "BOOL" || name == "NULL" || name == "SS" || name == "NS" || name == "BS";
}

// Encodes values straight from their JSON. Only sets are built first.
class JsonEncoder {
 public:
  absl::Status Entries(const dom::object& json, int depth) {
    const size_t first = entries_.size();
    bool sorted = true;
    for (const dom::key_value_pair field : json) {
      if (field.value.is_null()) continue;
      sorted = sorted && (entries_.size() == first || entries_.back().name < field.key);
      odd_name_ |= field.key.empty() || field.key.size() > model::kAttributeNameLimitBytes;
      const size_t begin = out_.size();
      model::AppendDelimited(out_, field.key);
      if (absl::Status bad = OneValue(field.value, depth); !bad.ok()) return bad;
      entries_.push_back({field.key, begin, out_.size() - begin});
    }
    if (!sorted) SortEntriesFrom(first);
    entries_.resize(first);
    return absl::OkStatus();
  }

  absl::Status OneValue(const dom::element& json, int depth) {
    dom::element content;
    std::string_view type;
    for (const dom::key_value_pair field : ObjectOf(json)) {
      if (field.value.is_null() || !IsTypeName(field.key)) continue;
      if (!type.empty()) return Invalid(kManyTypes);
      type = field.key;
      content = field.value;
    }
    if (type.empty()) return Invalid(kEmptyValue);
    return Typed(type, content, depth);
  }

  std::string& out() { return out_; }
  // Whether a name is empty or too long. All else that makes an item invalid is refused here, or by
  // the parser of JSON.
  bool odd_name() const { return odd_name_; }

 private:
  struct Entry {
    std::string_view name;
    size_t begin = 0;  // In out_.
    size_t size = 0;
  };

  // For equal names the last entry wins.
  void SortEntriesFrom(size_t first) {
    const auto from = entries_.begin() + static_cast<std::ptrdiff_t>(first);
    const size_t begin = from->begin;
    std::sort(from, entries_.end(), [](const Entry& a, const Entry& b) {
      const int order = a.name.compare(b.name);
      return order != 0 ? order < 0 : a.begin > b.begin;
    });
    unsorted_.assign(out_, begin);
    char* at = out_.data() + begin;
    for (auto entry = from; entry != entries_.end(); ++entry) {
      if (entry != from && entry->name == entry[-1].name) continue;
      at = std::copy_n(unsorted_.data() + (entry->begin - begin), entry->size, at);
    }
    out_.resize(static_cast<size_t>(at - out_.data()));
  }

  std::string& Begin(model::Type type) { return out_ += static_cast<char>(type); }

  absl::Status Typed(std::string_view type, const dom::element& json, int depth) {
    if (type == "S") {
      model::AppendDelimited(Begin(model::Type::kString), ViewOf(json));
    } else if (type == "N") {
      const auto number = model::Number::Parse(ViewOf(json));
      if (!number.ok()) return number.status();
      number->AppendOrdered(Begin(model::Type::kNumber));
    } else if (type == "M" || type == "L") {
      return Nested(type == "M", json, depth);
    } else if (type == "B") {
      const auto bytes = ReadBinary(json);
      if (!bytes.ok()) return bytes.status();
      model::AppendDelimited(Begin(model::Type::kBinary), *bytes);
    } else if (type == "BOOL") {
      Begin(model::Type::kBool) += TruthOf(json) ? '\1' : '\0';
    } else if (type == "NULL") {
      if (!TruthOf(json)) return Invalid(kNullIsTrue);
      Begin(model::Type::kNull);
    } else {
      const auto set =
          type == "NS" ? ReadNumbers(ArrayOf(json)) : ReadStrings(ArrayOf(json), type == "BS");
      if (!set.ok()) return set.status();
      model::EncodeValue(out_, *set);
    }
    return absl::OkStatus();
  }

  absl::Status Nested(bool map, const dom::element& json, int depth) {
    if (depth == model::kDepthLimit) return Invalid(kNestedTooDeep);  // Also with nothing inside.
    const size_t begin = Begin(map ? model::Type::kMap : model::Type::kList).size();
    absl::Status status =
        map ? Entries(ObjectOf(json), depth + 1) : Elements(ArrayOf(json), depth + 1);
    model::InsertLength(out_, begin);
    return status;
  }

  absl::Status Elements(const dom::array& json, int depth) {
    for (const dom::element member : json) {
      if (member.is_null()) return Invalid(kEmptyValue);
      if (absl::Status bad = OneValue(member, depth); !bad.ok()) return bad;
    }
    return absl::OkStatus();
  }

  std::string out_;
  absl::InlinedVector<Entry, 32> entries_;  // Those of all open maps.
  std::string unsorted_;
  bool odd_name_ = false;
};

absl::Status AddKeyPart(const model::Item& item, const api::KeyAttribute& attribute,
                        std::string& out) {
  const Value* value = item.Find(attribute.name());
  if (value == nullptr) return absl::FailedPreconditionError(kMismatch);
  const auto wanted = static_cast<model::Type>(attribute.type());
  if (!value->is(wanted)) return absl::FailedPreconditionError(kMismatch);
  model::EncodeValue(out, *value);
  return absl::OkStatus();
}

bool HasKeyPart(std::string_view item, const api::KeyAttribute& attribute) {
  const std::string_view value = model::FindEncoded(item, attribute.name());
  return !value.empty() && value[0] == static_cast<char>(attribute.type());
}
static_assert(static_cast<int>(model::Type::kString) == api::S &&
              static_cast<int>(model::Type::kNumber) == api::N &&
              static_cast<int>(model::Type::kBinary) == api::B);

}  // namespace

absl::StatusOr<Value> ReadValue(const dom::element& json) {
  JsonEncoder encoder;
  if (absl::Status bad = encoder.OneValue(json, 0); !bad.ok()) return bad;
  return model::BuildValue(encoder.out());
}

absl::StatusOr<model::Item> ReadItem(const dom::element& json) {
  JsonEncoder encoder;
  if (absl::Status bad = encoder.Entries(ObjectOf(json), 0); !bad.ok()) return bad;
  return model::BuildItem(encoder.out());
}

absl::StatusOr<std::string> ReadEncodedItem(const dom::element& json) {
  JsonEncoder encoder;
  encoder.out().reserve(kFirstItemBytes);
  if (absl::Status bad = encoder.Entries(ObjectOf(json), 0); !bad.ok()) return bad;
  // The servers check an item's size, but this one would not reach them.
  if (encoder.out().size() > kClientFrameLimitBytes) {
    return Invalid(Absl(partition::kItemTooLargeMessage));
  }
  if (encoder.odd_name()) {
    if (absl::Status bad = model::ValidateItem(encoder.out()); !bad.ok()) return bad;
  }
  return std::move(encoder.out());
}

absl::Status Suspect(const absl::Status& status) {
  return absl::IsInvalidArgument(status) ? absl::FailedPreconditionError(status.message()) : status;
}

absl::StatusOr<api::Key> KeyOf(const model::Item& attributes, const api::Table& table) {
  const size_t parts = table.sort_key().name().empty() ? 1 : 2;
  if (attributes.size() != parts) return absl::FailedPreconditionError(kMismatch);
  api::Key key;
  absl::Status status = AddKeyPart(attributes, table.partition_key(), *key.mutable_partition());
  if (status.ok() && parts == 2) {
    status = AddKeyPart(attributes, table.sort_key(), *key.mutable_sort());
  }
  if (!status.ok()) return status;
  return key;
}

absl::Status CheckKeyOf(std::string_view item, const api::Table& table) {
  const absl::Status bad = model::KeyOfItem(table, item).status();
  // Only the group knows whether the put repeats an invalid index key that a source has given.
  return Suspect(bad.ok() && !model::HadSource(table) ? model::CheckIndexKeys(table, item) : bad);
}

absl::Status CheckKeyOfBatched(std::string_view item, const api::Table& table) {
  const bool sorted = !table.sort_key().name().empty();
  if (!HasKeyPart(item, table.partition_key()) || (sorted && !HasKeyPart(item, table.sort_key()))) {
    return absl::FailedPreconditionError(kMismatch);
  }
  // A batch is refused as a whole, so it cannot leave index keys to the groups.
  const absl::Status bad = model::KeyOfItem(table, item).status();
  return Suspect(bad.ok() ? model::CheckIndexKeysOfPut(table, item) : bad);
}

void AppendAnswerItem(std::string& out, std::string_view encoded, bool plain) {
  if (plain) {
    out += '[';
    if (client::formats::AppendPlainItem(out, encoded)) return out.push_back(']');
    out.pop_back();
  }
  FASTPATH_MODEL_CHECK(client::formats::AppendItem(out, encoded));
}

void WriteIndexKey(model::JsonWriter& json, const api::Key& key, const api::Table& table,
                   const api::Key& index_key, const api::Index& index) {
  model::Item keys;
  model::AddAttributesOfKey(index, index_key, keys);
  model::AddAttributesOfKey(table, key, keys);
  model::AddScanMark(index_key, keys);
  json.Item(keys, model::Dialect::kTyped);
}

}  // namespace fastpath::node::gateway
