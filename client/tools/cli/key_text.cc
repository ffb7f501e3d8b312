#include "client/tools/cli/key_text.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/common/formats/spelling.h"
#include "client/tools/cli/surprises.h"
#include "partition/model/encoded.h"

namespace fastpath::client::cli {
namespace {

// The last three are mistakes for JSON's quote. Taken as they stand, they would name another item.
constexpr std::string_view kJsonBeginnings[] = {"{", "[", "\"", "b64\"", "'", "\u201c", "\u2018"};

model::Type ValueTypeOf(const api::KeyAttribute& key) {
  if (key.type() == api::N) return model::Type::kNumber;
  return key.type() == api::B ? model::Type::kBinary : model::Type::kString;
}

absl::Status NotOfKeysType(const api::KeyAttribute& key, const std::string& text) {
  if (key.type() == api::B) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key \"", key.name(),
        "\" is binary, so write it as 'b64\"AP8=\"', or with --typed as '{\"B\":\"AP8=\"}'"));
  }
  const char* type = key.type() == api::N ? "a number" : "a string";
  return absl::InvalidArgumentError(
      absl::StrCat("the key \"", key.name(), "\" is ", type, ", but ", text, " is not"));
}

absl::StatusOr<Value> BareString(const Context& context, const api::KeyAttribute& key,
                                 const std::string& text) {
  std::string advice;
  if (text.starts_with(key.name() + "=")) advice = "Leave out \"" + key.name() + "=\"";
  if (formats::WithoutBlanks(text) != text) advice = "Leave out the blanks around it";
  if (text == "*") advice = "Keys have no wildcards; `item scan` and --where find many items";
  if (advice.empty()) return Value::String(text);
  const std::string json = JsonWriter().String(text).Take();
  const std::string doubt =
      absl::StrCat("the key ", key.name(), " is the whole string ", json, ". ", advice,
                   ". If you mean that string, write ", WordForShell(json));
  if (!context.only_reads) return absl::InvalidArgumentError(doubt);
  PrintHint(doubt);
  return Value::String(text);
}

absl::StatusOr<Value> BareValue(const Context& context, const api::KeyAttribute& key,
                                const std::string& text) {
  if (text.empty()) return absl::InvalidArgumentError("it is empty");
  if (key.type() == api::S) {
    if (!model::IsUtf8(text)) return absl::InvalidArgumentError("it is not UTF-8");
    return BareString(context, key, text);
  }
  const absl::StatusOr<model::Number> number = model::Number::Parse(formats::WithoutBlanks(text));
  if (key.type() == api::N && number.ok()) return Value::Num(*number);
  return NotOfKeysType(key, absl::StrCat("\"", text, "\""));
}

absl::StatusOr<Value> ValueOfKey(const Context& context, const model::KeyAttributeList& attributes,
                                 const std::string& text) {
  if (attributes.size() > 1 && !IsQuotedOrBracketed(text)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the key has ", attributes.size(), " attributes, so it needs a JSON list"));
  }
  absl::StatusOr<Value> json = formats::JsonParser().ParseValue(text, context.dialect());
  if (attributes.size() != 1 || (json.ok() && json->is(ValueTypeOf(*attributes[0])))) return json;
  if (!IsQuotedOrBracketed(text)) return BareValue(context, *attributes[0], text);
  // A list of one value may stand for that value, so the cluster judges it.
  if (!json.ok() || json->is(model::Type::kList)) return json;
  absl::Status wrong = NotOfKeysType(*attributes[0], text);
  if (context.typed || !json->is(model::Type::kMap) || attributes[0]->type() == api::B)
    return wrong;
  return absl::InvalidArgumentError(
      absl::StrCat(wrong.message(), ". For DynamoDB's JSON, add --typed"));
}

// The map spares a batch one request for each line, but may lack a new table.
Result<api::Table> SchemaOfKey(Context& context, const std::string& table) {
  const Result<api::Map>& map = context.map();
  if (!map.ok()) return map.failure();
  for (const api::Table& listed : map->tables()) {
    if (listed.name() == table) return listed;
  }
  return context.client().DescribeTable(table).Wait();
}

Value SampleOfKey(const api::KeyAttribute& key) {
  if (key.type() == api::N) return Value::Num(int64_t{0});
  return key.type() == api::B ? Value::Binary("...") : Value::String("...");
}

void PrintSortKeyIsMissing(const api::Table& schema, const Value& partition, bool typed) {
  const api::KeyAttribute& sort = schema.sort_key();
  Item example;
  example.Set(schema.partition_key().name(), partition);
  example.Set(sort.name(), SampleOfKey(sort));
  PrintError(absl::StrCat("--key: a key of \"", schema.name(), "\" also needs the sort key \"",
                          sort.name(), "\", as in ",
                          KeyForShell(example, typed ? Dialect::kTyped : Dialect::kExact)));
}

std::optional<Key> KeyOfObject(Context& context, const std::string& table, const Value& object,
                               Exit& exit) {
  std::optional<api::Table> schema = Describe(context, table, exit);
  if (!schema) return std::nullopt;
  const std::string& partition = schema->partition_key().name();
  const std::string& sort = schema->sort_key().name();
  size_t wanted = sort.empty() ? 1 : 2;
  const Value* first = object.map().Find(partition);
  const Value* second = sort.empty() ? nullptr : object.map().Find(sort);
  if (first == nullptr || (wanted == 2) != (second != nullptr) || object.map().size() != wanted) {
    PrintError(absl::StrCat("--key: a key of \"", table, "\" has ", partition,
                            sort.empty() ? "" : absl::StrCat(" and ", sort), ", nothing else"));
    exit = kRefused;
    return std::nullopt;
  }
  if (second != nullptr) return Key(table, *first, *second);
  return Key(table, *first);
}

}  // namespace

bool IsQuotedOrBracketed(const std::string& text) {
  const std::string_view start = formats::WithoutBlanks(text);
  return std::ranges::any_of(kJsonBeginnings,
                             [start](std::string_view mark) { return start.starts_with(mark); });
}

std::optional<Value> ParseKeyValue(const Context& context, const std::string& what,
                                   const std::string& text,
                                   const model::KeyAttributeList& attributes) {
  absl::StatusOr<Value> value = ValueOfKey(context, attributes, text);
  if (value.ok()) return *std::move(value);
  PrintError(absl::StrCat(what, ": ", value.status().message()));
  return std::nullopt;
}

std::optional<Key> ParseJsonKey(Context& context, const std::string& table, const std::string& text,
                                Exit& exit) {
  formats::JsonParser parser;
  exit = kRefused;
  bool object = text.find_first_not_of(" \t\r\n") != std::string::npos &&
                text[text.find_first_not_of(" \t\r\n")] == '{';
  absl::StatusOr<Value> value = parser.ParseValue(text, Dialect::kExact);
  if (object && !(value.ok() && value->is(model::Type::kBinary))) {
    absl::StatusOr<Item> item = parser.ParseItem(text, context.dialect());
    if (item.ok()) {
      if (!Passes(CheckNotTyped(context, "the key", *item, text))) return std::nullopt;
      value = Value::Map(*std::move(item));
    } else {
      value = item.status();
    }
  }
  if (!value.ok()) {
    PrintError(absl::StrCat("--key: ", value.status().message()));
    return std::nullopt;
  }
  if (value->is(model::Type::kMap)) return KeyOfObject(context, table, *value, exit);
  if (value->is(model::Type::kList)) {
    if (value->list().size() == 2) return Key(table, value->list()[0], value->list()[1]);
    PrintError("--key: a list is [partition key, sort key]");
    return std::nullopt;
  }
  return Key(table, *value);
}

std::optional<Key> ParseKey(Context& context, const std::string& table, const std::string& text,
                            Exit& exit, SortKeyIs sort_key) {
  if (IsQuotedOrBracketed(text)) return ParseJsonKey(context, table, text, exit);
  const Result<api::Table> schema = SchemaOfKey(context, table);
  if (!schema.ok()) {
    // `cluster leader` needs no table, and a batch goes on without one.
    if (schema.code() == api::TABLE_NOT_FOUND && model::Number::Parse(text).ok()) {
      return ParseJsonKey(context, table, text, exit);
    }
    exit = Report(context, schema.failure());
    return std::nullopt;
  }
  exit = kRefused;
  const std::optional<Value> value =
      ParseKeyValue(context, "--key", text, {&schema->partition_key()});
  if (!value) return std::nullopt;
  if (sort_key == SortKeyIs::kNeeded && !schema->sort_key().name().empty()) {
    PrintSortKeyIsMissing(*schema, *value, context.typed);
    return std::nullopt;
  }
  return Key(table, *value);
}

std::optional<Key> ReadKey(Context& context, const std::string& table, const std::string& argument,
                           Exit& exit, SortKeyIs sort_key) {
  exit = kRefused;
  if (argument != "-" && !argument.starts_with('@'))
    return ParseKey(context, table, argument, exit, sort_key);
  const std::optional<std::string> text = ReadArgument(argument);
  if (!text) {
    PrintNote("a key that begins with @ needs JSON's quotes: '\"@name\"'");
    return std::nullopt;
  }
  // A file with several lines must not become one string.
  return ParseJsonKey(context, table, *text, exit);
}

std::string KeyForShell(const Item& key, Dialect dialect) {
  const std::string text = JsonWriter().Item(key, dialect).Take();
  return absl::StrCat("'", absl::StrReplaceAll(text, {{"'", "\\u0027"}}), "'");
}

}  // namespace fastpath::client::cli
