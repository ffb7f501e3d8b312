#include "client/tools/cli/surprises.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/json_form.h"
#include "client/common/usage/usage.h"
#include "client/tools/cli/assignment.h"
#include "client/tools/cli/where.h"
#include "partition/expression/path.h"
#include "partition/model/codec.h"
#include "partition/model/expiry.h"
#include "partition/model/text_list.h"

namespace fastpath::client::cli {
namespace {

constexpr uint32_t kSampledItems = 20;
constexpr Milliseconds kSampleDeadline(1000);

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
  if (HasAnyOf(path, "=*(<>")) return NamesAttribute(path, "Give a plain path, such as a.b[0]");
  return "";
}

bool BeginsWithKeyword(const std::string& path) {
  const size_t blank = path.find(' ');
  return blank != std::string::npos &&
         IsOneOf(path.substr(0, blank), {"set", "add", "remove", "delete", "not", "where"});
}

std::string DoubtOfAssignment(const std::string& option, const std::string& text) {
  const auto [path, sign, value] = CutAssignment(option, text);
  if (sign.empty() || path.empty()) return "";
  if (!HasAnyOf(path.substr(path.size() - 1), "+-*/%|&^~$?:<>!") && !BeginsWithKeyword(path)) {
    return DoubtOfPath(option, path);
  }
  return NamesAttribute(path, option == "--if" || option == "--filter"
                                  ? "It only compares, and --where takes other conditions"
                                  : "It takes =, += and -=, and --update takes an expression");
}

std::string DoubtOfField(const std::string& option, const std::string& text) {
  const std::string path(absl::StripAsciiWhitespace(text));
  if (path.empty()) return "names no attribute";
  if (path == "*") return NamesAttribute(path, "Without the option you get all attributes");
  return DoubtOfPath(option, path);
}

std::string DoubtOfCounted(const std::string& option, const std::string& path) {
  if (!model::Number::Parse(path).ok()) return DoubtOfPath(option, path);
  return NamesAttribute(path, "The attribute comes first, and then the amount");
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

std::string DoubtOfKeyAttribute(const std::string& option, const std::string& text) {
  const bool of_index = option.ends_with("-index");  // INDEX=KEY,KEY
  const std::string keys = of_index ? text.substr(text.find('=') + 1) : text;
  const std::string name = keys.substr(0, keys.rfind(':'));
  const bool several = of_index || (name != keys && HasAnyOf(name, ":"));
  if (HasAnyOf(name, "\"") || !HasAnyOf(name, several ? ".[" : ",=.[")) return "";
  return NamesAttribute(name,
                        "A key is a top-level attribute, written as NAME:S or NAME:N. An odd name "
                        "needs double quotes: '\"a.b\":S'");
}

std::string DoubtOfTag(const std::string&, const std::string& text) {
  const size_t equals = text.find('=');
  if (equals == std::string::npos) {
    return HasAnyOf(text, ":,") ? "is one key without a value. Write KEY=VALUE, or KEY= for none"
                                : "";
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
  return "has no wildcards. Leave the last character out, or write the prefix in JSON's quotes";
}

// By the family of commands, and the option.
const std::map<std::string, Doubt>& Doubts() {
  static const std::map<std::string, Doubt> doubts = {
      {"item --filter", DoubtOfAssignment},
      {"item --if", DoubtOfAssignment},
      {"item --set", DoubtOfAssignment},
      {"item --add", DoubtOfAssignment},
      {"item --delete", DoubtOfAssignment},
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
      {"table --global-index", DoubtOfKeyAttribute},
      {"table --local-index", DoubtOfKeyAttribute},
      {"table --tag", DoubtOfTag},
      {"table tags", DoubtOfTag},
      {"table keys", DoubtOfTagKey}};
  return doubts;
}

void Suspect(const Context& context, const std::string& doubt) {
  if (!context.only_reads) throw CLI::ValidationError(doubt);
  PrintHint(doubt);
}

void CheckOneValueEach(const Context& context, const CLI::Option& option) {
  std::map<std::string, std::string> values;
  for (const std::string& text : option.results()) {
    const auto [path, sign, value] = CutAssignment(option.get_name(), text);
    if (!sign.starts_with('=') || values.emplace(path, value).first->second == value) continue;
    Suspect(context, absl::StrCat("every ", option.get_name(), " must hold, but ", path,
                                  " has one value. For either, write --where ",
                                  WordForShell(path + " IN (1, 2)")));
  }
}

void CheckOption(const Context& context, const std::string& family, const CLI::Option& option) {
  const std::string name = option.get_name();
  const auto found = Doubts().find(absl::StrCat(family, " ", name));
  if (found == Doubts().end()) return;
  if (name == "--if" || name == "--filter") CheckOneValueEach(context, option);
  for (const std::string& value : option.results()) {
    const std::string doubt = found->second(name, value);
    if (doubt.empty()) continue;
    const bool has_way = family == "item" && doubt.starts_with("names the attribute");
    Suspect(context,
            absl::StrCat(option.nonpositional() ? name + " " : "", WordForShell(value), " ", doubt,
                         has_way ? ". An expression with --names reaches any name" : ""));
  }
}

// The variable for master keys is often set for a whole shell, so only the option counts.
void CheckEncrypts(const CLI::App& app, const CLI::App& family, const Context& context) {
  const CLI::App& command =
      family.get_subcommands().empty() ? family : *family.get_subcommands()[0];
  const auto has = [&command](const char* name) {
    const CLI::Option* option = command.get_option_no_throw(name);
    return option != nullptr && option->count() > 0;
  };
  const bool exports = command.get_name() == "export";
  const bool writes_plain = (exports && !has("--at")) || command.get_name() == "rejoin" ||
                            has("--save") || has("--on-failure");
  if (writes_plain && std::ranges::count(app.parse_order(), app.get_option("--master-keys")) > 0) {
    throw CLI::ValidationError(
        "--master-keys encrypts only backups, and this command would write plain items");
  }
  const bool backs_up = family.get_name() == "backup" && command.get_name() == "create";
  if ((context.s3_sse + context.s3_sse_kms_key_id).empty() || !(exports || backs_up)) return;
  if (!command.get_option(exports ? "file" : "path")->as<std::string>().starts_with("s3://")) {
    throw CLI::ValidationError("--s3-sse encrypts only in S3, and the path lacks s3://");
  }
}

Exit CheckExpiryValue(const api::Table& table, const Value& value) {
  constexpr int64_t kYear2001_ms = 1'000'000'000'000;
  const uint64_t now_s = NowSeconds();
  int64_t seconds = 0;
  const bool number = value.is(model::Type::kNumber) && value.number().ToInt64(seconds);
  if (value.is(model::Type::kNull) || (number && seconds <= 0)) return kOk;  // Usual for "never".
  const bool expires = number && seconds < kYear2001_ms &&
                       seconds >= static_cast<int64_t>(now_s - model::kOldestExpirySeconds);
  if (expires && !model::HasExpired(value, now_s, table.ttl_grace_s())) return kOk;
  const std::string text = absl::StrCat(
      "with ", table.ttl_attribute(), " = ", JsonWriter().Value(value, Dialect::kPlain).text(),
      expires ? " an item expires at once" : " an item would never expire",
      ". The TTL attribute is a number of seconds since 1970, and now is ", now_s);
  expires ? PrintWarning(text) : PrintError(text + ". For no expiry, give 0 or leave it out");
  return expires ? kOk : kRefused;
}

std::vector<Item> FirstItemsOf(Context& context, const std::string& table) {
  Result<Page> page =
      context.client()
          .Scan(table, ScanOptions().Limit(kSampledItems).Eventual().Deadline(kSampleDeadline))
          .Wait();
  return page.ok() ? std::move(page->items) : std::vector<Item>();
}

}  // namespace

bool OnlyReadsItems(const CLI::App& app) {
  if (app.get_subcommands().empty()) return false;
  const CLI::App& family = *app.get_subcommands().front();
  if (family.get_subcommands().empty()) return false;
  return IsOneOf(absl::StrCat(family.get_name(), " ", family.get_subcommands().front()->get_name()),
                 {"item get", "item batch-get", "item query", "item scan", "item search",
                  "transact get", "cluster leader"});
}

void CheckMeanings(const CLI::App& app, const Context& context) {
  if (app.get_subcommands().empty()) return;
  const CLI::App& family = *app.get_subcommands().front();
  for (const CLI::Option* option : usage::GivenOptions(app))
    CheckOption(context, family.get_name(), *option);
  CheckEncrypts(app, family, context);
}

absl::Status CheckNotTyped(const Context& context, std::string_view what, const Value& value,
                           std::string_view text) {
  const std::string member = context.typed ? "" : formats::TypedLookalikeIn(value, text);
  if (member.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(std::string(what), " would have a map with the member \"", member,
                   "\". For DynamoDB's JSON, add --typed. For such a map, write ",
                   R"({"fastpath:M":{")", member, "\":...}}"));
}

absl::Status CheckNotTyped(const Context& context, std::string_view what, const Item& item,
                           std::string_view text) {
  for (const auto& [name, value] : item) {
    absl::Status plain =
        CheckNotTyped(context, absl::StrCat(std::string(what), ": \"", name, "\""), value, text);
    if (!plain.ok()) return plain;
  }
  return absl::OkStatus();
}

bool Passes(const absl::Status& check) {
  if (!check.ok()) PrintError(std::string(check.message()));
  return check.ok();
}

Exit CheckExpiry(Context& context, const std::string& table, const Item& item) {
  if (!context.map().ok()) return Report(context, context.map().failure());
  const auto& tables = context.map()->tables();
  const auto found = std::ranges::find(tables, table, &api::Table::name);
  if (found == tables.end() || found->ttl_attribute().empty()) return kOk;
  const Value* value = item.Find(found->ttl_attribute());
  return value == nullptr ? kOk : CheckExpiryValue(*found, *value);
}

Exit CheckExpiry(Context& context, const std::string& table, const Update& update) {
  Item constants;
  for (const auto& set : update.proto().set()) {
    const absl::StatusOr<Value> value = model::DecodeValue(set.value().operand().value());
    if (value.ok() && set.path().steps_size() == 1)
      constants.Set(set.path().steps(0).name(), *value);
  }
  return constants.empty() ? kOk : CheckExpiry(context, table, constants);
}

std::string WhyStringStays(const std::vector<Path>& respelled, const Item& item) {
  for (const Path& path : respelled) {
    const Value* old = expression::FindPath(path.proto(), item);
    if (old == nullptr || !old->is(model::Type::kString)) continue;
    return absl::StrCat(DottedPath(path.proto()),
                        " is a string, but --set gives it a number that loses its spelling. For a "
                        "string, write '\"1.10\"'. For the number, write 1.1");
  }
  return "";
}

std::string OtherTypeOf(Context& context, const std::string& table, const api::Path& path,
                        model::Type wanted) {
  std::set<model::Type> types;
  for (const Item& item : FirstItemsOf(context, table)) {
    if (const Value* value = expression::FindPath(path, item)) types.insert(value->type());
  }
  types.erase(model::Type::kNull);
  if (types.empty() || types.contains(wanted)) return "";
  return absl::StrCat(DottedPath(path), " has the type ",
                      std::string(model::TypeName(*types.begin())), " in the first items, not ",
                      std::string(model::TypeName(wanted)));
}

}  // namespace fastpath::client::cli
