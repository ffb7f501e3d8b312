#include "client/cli/surprises.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/where.h"
#include "client/usage/usage.h"
#include "partition/expression/path.h"
#include "partition/expression/rules.h"
#include "partition/model/codec.h"
#include "partition/model/expiry.h"
#include "partition/model/text_list.h"

namespace fastpath::client::cli {
namespace {

constexpr uint32_t kSampledItems = 20;
constexpr Milliseconds kSampleDeadline(1000);
constexpr size_t kSampledPathsLimit = 3;

// Each of these returns advice on a doubtful value of an option, or "".
using Doubt = std::string (*)(const std::string& option, const std::string& value);

bool HasAnyOf(const std::string& text, const char* characters) {
  return text.find_first_of(characters) != std::string::npos;
}

bool IsOneOf(const std::string& word, std::initializer_list<const char*> words) {
  return std::ranges::any_of(words, [&](const char* w) { return absl::EqualsIgnoreCase(word, w); });
}

std::string NamesAttribute(const std::string& name, absl::string_view advice) {
  return absl::StrCat("names the attribute \"", name, "\". ", advice);
}

std::string DoubtOfPath(const std::string&, const std::string& path) {
  if (path.empty()) return "";
  if (path[0] == '#') return NamesAttribute(path, "Only expressions take the names of --names");
  if (path[0] == '"' || path[0] == '\'') return NamesAttribute(path, "Leave the quotes out");
  if (HasAnyOf(path, ",;")) return NamesAttribute(path, "Name each attribute by itself");
  if (HasAnyOf(path, "=*(")) return NamesAttribute(path, "Give a plain path, such as a.b[0]");
  return "";
}

std::string PathOfAssignment(const std::string& text) {
  return std::string(absl::StripAsciiWhitespace(text.substr(0, text.find('='))));
}

bool BeginsWithKeyword(const std::string& path) {
  const size_t blank = path.find(' ');
  return blank != std::string::npos &&
         IsOneOf(path.substr(0, blank), {"set", "add", "remove", "delete", "not", "where"});
}

std::string DoubtOfTest(const std::string& option, const std::string& text) {
  const std::string path = PathOfAssignment(text);
  if (path == text || path.empty()) return "";
  if (!HasAnyOf(path, "<>!") && !HasAnyOf(path.substr(path.size() - 1), "~^$*:") &&
      !BeginsWithKeyword(path)) {
    return DoubtOfPath(option, path);
  }
  std::string where = text;
  std::ranges::replace(where, '"', '\'');
  if (!HasAnyOf(path, "<>!")) where = "begins_with(name, 'A') AND NOT total = 5";
  return NamesAttribute(path,
                        absl::StrCat("It only tests equality; write --where \"", where, "\""));
}

std::string DoubtOfChange(const std::string& option, const std::string& text) {
  const std::string path = PathOfAssignment(text);
  if (path == text || path.empty()) return "";
  const std::string name(absl::StripAsciiWhitespace(path.substr(0, path.size() - 1)));
  const std::string value(absl::StripAsciiWhitespace(text.substr(text.find('=') + 1)));
  if (path.back() == '+' || path.back() == '-') {
    return NamesAttribute(
        path, absl::StrCat("Write --add ", name, "=", path.back() == '-' ? "-" : "", value));
  }
  if (HasAnyOf(path.substr(path.size() - 1), "*/%|&^?:<>!") || BeginsWithKeyword(path)) {
    return NamesAttribute(path, "It takes PATH=VALUE, and --update takes an expression");
  }
  return DoubtOfPath(option, path);
}

std::string DoubtOfField(const std::string& option, const std::string& text) {
  const std::string path(absl::StripAsciiWhitespace(text));
  if (path.empty()) return "names no attribute";
  if (path == "*") return NamesAttribute(path, "Without the option you get all attributes");
  return DoubtOfPath(option, path);
}

std::string DoubtOfCounted(const std::string& option, const std::string& path) {
  if (!model::Number::Parse(path).ok()) return DoubtOfPath(option, path);
  return NamesAttribute(path, absl::StrCat("The attribute comes first: stock ", path));
}

// For an option that takes one top-level attribute.
std::string DoubtOfName(const std::string& option, const std::string& name) {
  if (name.size() > 2 && IsOneOf(name.substr(name.size() - 2), {":S", ":N", ":B"})) {
    return NamesAttribute(name, "Leave the type out");
  }
  if (IsOneOf(name, {"on", "off", "true", "false", "yes", "no", "none"})) {
    const bool has_opposite = option == "--ttl" || option == "--write-behind";
    return NamesAttribute(name, has_opposite ? "To switch it off, write --no-" + option.substr(2)
                                             : "It is no switch");
  }
  if (HasAnyOf(name, ".[")) return NamesAttribute(name, "It cannot be a path into a map or list");
  if (absl::StripAsciiWhitespace(name) != name) return NamesAttribute(name, "Leave the blanks out");
  return DoubtOfPath(option, name);
}

std::string DoubtOfNames(const std::string& option, const std::string& text) {
  const std::vector<std::string> names = model::SplitList({text.substr(text.find('=') + 1)});
  if (names.empty() && !text.empty()) return "names no attribute";
  for (const std::string& name : names) {
    if (std::string doubt = DoubtOfName(option, name); !doubt.empty()) return doubt;
  }
  return "";
}

std::string DoubtOfTtlName(const std::string& option, const std::string& name) {
  if (name.empty() || !absl::ascii_isdigit(name[0])) return DoubtOfName(option, name);
  return NamesAttribute(name, "It takes the attribute that holds each item's time of expiry");
}

std::string DoubtOfLifetime(const std::string&, const std::string& seconds) {
  constexpr double kThirtyYears_s = 1e9;
  if (std::strtod(seconds.c_str(), nullptr) < kThirtyYears_s) return "";
  return "is over 30 years. It takes seconds from now, and no Unix time";
}

std::string DoubtOfKeyAttribute(const std::string&, const std::string& text) {
  const std::string name = text.substr(0, text.rfind(':'));
  const bool several = name != text && HasAnyOf(name, ":");
  if (several || !HasAnyOf(name, ",=.[")) return "";
  return NamesAttribute(name, "A key is a top-level attribute, written as NAME:S or NAME:N");
}

std::string DoubtOfTag(const std::string&, const std::string& text) {
  const size_t equals = text.find('=');
  if (equals == std::string::npos) {
    return HasAnyOf(text, ":,") ? "is one key without a value. Write KEY=VALUE" : "";
  }
  const size_t comma = text.find_first_of(",; ", equals);
  const bool several = comma != std::string::npos && text.find('=', comma) != std::string::npos;
  return several ? "is one tag. Give each KEY=VALUE as a word of its own" : "";
}

std::string DoubtOfTagKey(const std::string&, const std::string& key) {
  return HasAnyOf(key, "=,") ? "is one key. Give each key as a word, without its value" : "";
}

std::string DoubtOfPrefix(const std::string&, const std::string& prefix) {
  if (!prefix.ends_with('*') && !prefix.ends_with('%')) return "";
  return "has no wildcards. Leave the last character out";
}

// By the family of commands, and the option.
const std::map<std::string, Doubt>& Doubts() {
  static const std::map<std::string, Doubt> doubts = {
      {"item --filter", DoubtOfTest},
      {"item --if", DoubtOfTest},
      {"item --set", DoubtOfChange},
      {"item --add", DoubtOfChange},
      {"item --delete", DoubtOfChange},
      {"item --remove", DoubtOfPath},
      {"item --fields", DoubtOfField},
      {"item --ttl", DoubtOfLifetime},
      {"item --sort-begins-with", DoubtOfPrefix},
      {"item attribute", DoubtOfCounted},
      {"table --ttl", DoubtOfTtlName},
      {"table --counter", DoubtOfNames},
      {"table --protect", DoubtOfNames},
      {"table --include", DoubtOfNames},
      {"table --write-behind", DoubtOfNames},
      {"table --partition-key", DoubtOfKeyAttribute},
      {"table --sort-key", DoubtOfKeyAttribute},
      {"table --tag", DoubtOfTag},
      {"table tags", DoubtOfTag},
      {"table keys", DoubtOfTagKey}};
  return doubts;
}

void WarnOfRepeatedPath(const CLI::Option& option) {
  std::map<std::string, std::string> tests;
  for (const std::string& text : option.results()) {
    const std::string path = PathOfAssignment(text);
    if (tests.emplace(path, text).first->second == text) continue;
    return PrintWarning(absl::StrCat("every ", option.get_name(), " must hold, but ", path,
                                     " has one value. For either, write --where \"", path,
                                     " IN (1, 'a')\""));
  }
}

bool HasTypedForm(const Value& value) {
  if (!value.is(model::Type::kMap) || value.map().size() != 1 ||
      !expression::IsTypeName(value.map().begin()->first)) {
    return false;
  }
  const std::string text = JsonWriter().Value(value, Dialect::kPlain).Take();
  return formats::JsonParser().ParseValue(text, Dialect::kTyped).ok();
}

const api::Table* ExpiringTable(Context& context, const std::string& name) {
  if (!context.map().ok()) return nullptr;
  for (const api::Table& table : context.map()->tables()) {
    if (table.name() == name && !table.ttl_attribute().empty()) return &table;
  }
  return nullptr;
}

void WarnOfExpiryValue(const api::Table& table, const Value& value) {
  constexpr int64_t kYear5000_s = 95'600'000'000;
  const uint64_t now_s = NowSeconds();
  int64_t seconds = 0;
  const bool number = value.is(model::Type::kNumber) && value.number().ToInt64(seconds);
  if (value.is(model::Type::kNull) || (number && seconds == 0)) return;  // Usual for "never".
  const bool old = seconds < static_cast<int64_t>(now_s - model::kOldestExpirySeconds);
  const bool expired = model::HasExpired(value, now_s, table.ttl_grace_s());
  if (!expired && number && !old && seconds < kYear5000_s) return;
  PrintWarning(absl::StrCat(
      "with ", table.ttl_attribute(), " = ", JsonWriter().Value(value, Dialect::kPlain).text(),
      expired ? " an item expires at once" : " an item never expires",
      ". The TTL attribute is a number of seconds since 1970, and now is ", now_s));
}

// Whether a person may have meant the other of 5 and "5", or of true and "true".
bool HasTwin(const Value& value) {
  if (!value.is(model::Type::kString)) {
    return value.is(model::Type::kNumber) || value.is(model::Type::kBool);
  }
  return model::Number::Parse(value.text()).ok() || IsOneOf(value.text(), {"true", "false"});
}

std::vector<Item> FirstItemsOf(Context& context, const std::string& table) {
  Result<Page> page =
      context.client()
          .Scan(table, ScanOptions().Limit(kSampledItems).Eventual().Deadline(kSampleDeadline))
          .Wait();
  return page.ok() ? std::move(page->items) : std::vector<Item>();
}

}  // namespace

void WarnOfOptions(const CLI::App& app) {
  if (app.get_subcommands().empty()) return;
  const std::string family = app.get_subcommands().front()->get_name();
  for (const CLI::Option* option : usage::GivenOptions(app)) {
    const std::string name = option->get_name();
    const auto found = Doubts().find(absl::StrCat(family, " ", name));
    if (found == Doubts().end()) continue;
    if (found->second == DoubtOfTest) WarnOfRepeatedPath(*option);
    for (const std::string& value : option->results()) {
      const std::string doubt = value.empty() ? "" : found->second(name, value);
      if (doubt.empty()) continue;
      PrintWarning(
          absl::StrCat(option->nonpositional() ? name + " " : "", "'", value, "' ", doubt));
    }
  }
}

bool WarnIfTyped(const Context& context, std::string_view what, const Value& value) {
  if (context.typed || !HasTypedForm(value)) return false;
  PrintWarning(absl::StrCat(std::string(what), " is read as a map with the member \"",
                            value.map().begin()->first, "\". For DynamoDB's JSON, add --typed"));
  return true;
}

bool WarnIfTyped(const Context& context, std::string_view what, const Item& item) {
  for (const auto& [name, value] : item) {
    if (context.typed || !HasTypedForm(value)) continue;
    return WarnIfTyped(context, absl::StrCat(std::string(what), ": \"", name, "\""), value);
  }
  return false;
}

void WarnOfExpiry(Context& context, const std::string& table, const Item& item) {
  const api::Table* found = ExpiringTable(context, table);
  const Value* value = found == nullptr ? nullptr : item.Find(found->ttl_attribute());
  if (value != nullptr) WarnOfExpiryValue(*found, *value);
}

void WarnOfExpiry(Context& context, const std::string& table, const Update& update) {
  Item constants;
  for (const auto& set : update.proto().set()) {
    const absl::StatusOr<Value> value = model::DecodeValue(set.value().operand().value());
    if (value.ok() && set.path().steps_size() == 1)
      constants.Set(set.path().steps(0).name(), *value);
  }
  if (!constants.empty()) WarnOfExpiry(context, table, constants);
}

void WarnOfOtherType(Context& context, const std::string& table, const api::Path& path,
                     model::Type wanted, std::string_view advice) {
  std::set<model::Type> types;
  for (const Item& item : FirstItemsOf(context, table)) {
    if (const Value* value = expression::FindPath(path, item)) types.insert(value->type());
  }
  types.erase(model::Type::kNull);
  if (types.empty() || types.contains(wanted)) return;
  PrintWarning(absl::StrCat(DottedPath(path), " has the type ",
                            std::string(model::TypeName(*types.begin())),
                            " in the first items, not ", std::string(model::TypeName(wanted)), ". ",
                            std::string(advice)));
}

void WarnOfComparedTypes(Context& context, const std::string& table, const api::Condition& filter) {
  size_t sampled = 0;
  for (const api::Condition* test : TestsOf(filter)) {
    const api::Operand* left = &test->comparison().left();
    const api::Operand* right = &test->comparison().right();
    if (test->has_between()) left = &test->between().operand(), right = &test->between().low();
    if (test->in().list_size() > 0) left = &test->in().operand(), right = &test->in().list(0);
    const absl::StatusOr<Value> value = model::DecodeValue(right->value());
    if (!left->has_path() || !value.ok() || !HasTwin(*value)) continue;
    if (sampled++ == kSampledPathsLimit) return;
    WarnOfOtherType(context, table, left->path(), value->type(),
                    "Only a string has quotes: --where \"zip = '53111' AND total = 5\"");
  }
}

}  // namespace fastpath::client::cli
