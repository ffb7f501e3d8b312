#include "client/tools/cli/where_check.h"

#include <unistd.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/common/usage/guess.h"
#include "client/tools/cli/bulk/steps.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/path.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::client::cli {
namespace {

constexpr uint32_t kFirstExaminedItems = 20;
constexpr uint32_t kOtherExaminedItems = 1000;
constexpr size_t kShownLimitBytes = 200;
constexpr char kAdviceOnQuotes[] = "A string has single quotes, and a number or Boolean has none";

// The same text for 5 and "5.0", and for true and "True". Empty for values without such a twin.
std::string TwinText(const Value& value) {
  if (value.is(model::Type::kNumber)) return value.number().ToString();
  if (value.is(model::Type::kBool)) return value.boolean() ? "true" : "false";
  if (!value.is(model::Type::kString)) return "";
  if (const auto number = model::Number::Parse(value.text()); number.ok())
    return number->ToString();
  const std::string word = absl::AsciiStrToLower(value.text());
  return word == "true" || word == "false" ? word : "";
}

std::string ShownValue(const Value& value) {
  return JsonWriter().Value(value, Dialect::kExact).Take();
}

bool IsCollection(model::Type type) {
  using enum model::Type;
  return type == kList || type == kMap || type == kStringSet || type == kNumberSet ||
         type == kBinarySet;
}

// What `contains` looks at. Of a set it is one member, since all have the same type.
std::vector<Value> SampleMembersOf(const Value& value) {
  if (value.is(model::Type::kList)) return {value.list().begin(), value.list().end()};
  if (value.is(model::Type::kNumberSet)) return {Value::Num(value.numbers().front())};
  if (value.is(model::Type::kStringSet)) return {Value::String(value.strings().front())};
  if (value.is(model::Type::kBinarySet)) return {Value::Binary(value.strings().front())};
  return {value};
}

api::Path BeforeFirstIndex(const api::Path& path) {
  api::Path names;
  for (const api::Step& step : path.steps()) {
    if (!step.has_name()) break;
    *names.add_steps() = step;
  }
  return names;
}

// A list may be short without any mistake.
bool ListsReach(const Item& item, api::Path path) {
  while (!path.steps().empty() && path.steps().rbegin()->has_name())
    path.mutable_steps()->RemoveLast();
  if (path.steps().empty() || expression::FindPath(path, item) != nullptr) return true;
  const Value* list = expression::FindPath(BeforeFirstIndex(path), item);
  return list != nullptr && !list->is(model::Type::kList) && !list->is(model::Type::kNull);
}

// A name in the item that resembles the first step of the path that the item lacks, or "".
std::string SimilarNameIn(const Item& item, const api::Path& path) {
  const Item* members = &item;
  api::Path start;
  for (const api::Step& step : path.steps()) {
    *start.add_steps() = step;
    if (const Value* value = expression::FindPath(start, item)) {
      members = value->is(model::Type::kMap) ? &value->map() : nullptr;
      continue;
    }
    if (members == nullptr || !step.has_name()) return "";
    std::vector<std::string> names;
    for (const auto& [name, value] : *members) names.emplace_back(name);
    return usage::Nearest(step.name(), names);
  }
  return "";
}

std::string PathInPartiql(const api::Path& path) {
  std::string text;
  for (const api::Step& step : path.steps()) {
    const bool plain =
        std::ranges::all_of(step.name(), [](char c) { return absl::ascii_isalpha(c) || c == '_'; });
    const char* quote = plain ? "" : "\"";
    text += step.has_name() ? absl::StrCat(text.empty() ? "" : ".", quote, step.name(), quote)
                            : absl::StrCat("[", step.index(), "]");
  }
  return text;
}

// Gives the pages' items to `take`, until that returns false.
Result<Nothing> ReadWhile(std::vector<Pages> reads,
                          const std::function<bool(const std::vector<Item>&)>& take) {
  for (Pages& pages : reads) {
    while (!pages.done()) {
      const Result<Page> page = pages.Next().Wait();
      if (!page.ok() && page.failure().throttled) continue;
      if (!page.ok()) return page.failure();
      if (!page->items.empty() && !take(page->items)) return Nothing();
    }
  }
  return Nothing();
}

}  // namespace

WhereCheck::WhereCheck(Conjuncts where, const CheckedTests& others)
    : has_short_tests_(!others.short_tests.empty()),
      has_expression_(others.expression.has_value()) {
  where.insert(where.end(), others.short_tests.begin(), others.short_tests.end());
  for (const api::Condition& part : where) {
    for (const api::Condition* test : TestsOf(part)) Watch(*test, /*may_lack=*/false);
  }
  if (others.expression) {
    for (const api::Condition* test : TestsOf(*others.expression))
      Watch(*test, !ComparesNames(*test));
    where.push_back(*others.expression);
  }
  if (where.empty()) return;
  where_ = partiql::AllOf(where);
  values_ = ValueTestsOf(where_);
  for (const api::Condition* test : TestsOf(where_)) {
    if (!test->has_exists() && !test->has_not_exists()) continue;
    const api::Path& path = test->has_exists() ? test->exists() : test->not_exists();
    for (const std::string& optional : {DottedPath(path), DottedPath(BeforeFirstIndex(path))}) {
      for (auto& [name, tested] : tested_)
        tested.seen |= name == optional || name.starts_with(optional + ".");
      std::erase_if(bare_words_, [&](const auto& compared) { return compared.second == optional; });
    }
  }
}

WhereCheck::Tested& WhereCheck::WatchPath(const api::Path& path, bool may_lack) {
  if (const api::Path names = BeforeFirstIndex(path); names.steps_size() < path.steps_size())
    WatchPath(names, may_lack);
  Tested& tested =
      tested_.try_emplace(DottedPath(path), Tested{.path = path, .seen = true}).first->second;
  tested.seen &= may_lack;
  return tested;
}

void WhereCheck::Watch(const api::Condition& test, bool may_lack) {
  if (test.has_type()) WatchPath(test.type().path(), may_lack);
  const std::vector<const api::Operand*> operands = OperandsOfTest(test);
  for (const api::Operand* operand : operands) {
    if (operand->has_size()) WatchPath(operand->size(), may_lack);
    if (!operand->has_path()) continue;
    WatchPath(operand->path(), may_lack);
    if (operand != operands[0] && operands[0]->has_path() && operand->path().steps_size() == 1)
      bare_words_.emplace_back(operands[0]->path(), operand->path().steps(0).name());
  }
  for (const ValueTest& compared : ValueTestsOf(test)) {
    if (compared.value.is(model::Type::kNull)) continue;
    const std::string name = DottedPath(compared.path) + (test.has_contains() ? "[*]" : "");
    Tested& tested =
        tested_.try_emplace(name, Tested{.path = compared.path, .seen = true}).first->second;
    if (test.has_contains()) tested.contains_tests.push_back(test);
    tested.types.insert(compared.value.type());
    tested.has_twin |= !TwinText(compared.value).empty();
  }
}

// Other differences are usual, as in `price = 'unknown'`.
void WhereCheck::Tested::LearnType(const Value& value) {
  if (types.empty() || value.is(model::Type::kNull)) return;
  const bool of_members = !contains_tests.empty();
  const bool has_parts = value.is(model::Type::kString) || value.is(model::Type::kBinary) ||
                         (IsCollection(value.type()) && !value.is(model::Type::kMap));
  if (of_members && !has_parts) {
    if (!misfit) misfit = value;
    return;
  }
  for (const Value& one : of_members ? SampleMembersOf(value) : std::vector{value}) {
    fits |= types.contains(one.type());
    const bool mistaken = (has_twin && !TwinText(one).empty()) || IsCollection(one.type()) ||
                          std::ranges::any_of(types, IsCollection) ||
                          (of_members && !value.is(model::Type::kList));
    if (!fits && !misfit && mistaken) misfit = value;
  }
}

void WhereCheck::Learn(const Item& item) {
  examined_ = true;
  for (auto& [name, tested] : tested_) {
    if (const Value* value = expression::FindPath(tested.path, item)) {
      tested.seen = true;
      if (!tested.fits) tested.LearnType(*value);
    } else if (!tested.seen) {
      tested.reached |= ListsReach(item, tested.path);
      if (tested.similar.empty()) tested.similar = SimilarNameIn(item, tested.path);
    }
  }
}

void WhereCheck::See(const Item& item) {
  Learn(item);
  for (const auto& [path, word] : bare_words_) {
    const Value* value = expression::FindPath(path, item);
    if (value == nullptr || *value != Value::String(word)) continue;
    proof_ =
        absl::StrCat(DottedPath(path), " is compared with the attribute ", word,
                     ", but an item has that word as its value. A string needs single quotes: '",
                     word, "'. For the attribute, add AND ", word, " IS NOT MISSING");
  }
  for (const ValueTest& test : values_) {
    const Value* value = test.excludes ? expression::FindPath(test.path, item) : nullptr;
    if (value == nullptr || value->type() == test.value.type()) continue;
    const std::string twin = TwinText(*value);
    if (twin.empty() || twin != TwinText(test.value) || !expression::Holds(where_, item)) continue;
    proof_ = absl::StrCat("a matching item has ", DottedPath(test.path), " = ", ShownValue(*value),
                          ", which is not ", ShownValue(test.value), ": there ",
                          DottedPath(test.path), " has the type ",
                          std::string(model::TypeName(value->type())), ". ", kAdviceOnQuotes);
  }
}

bool WhereCheck::InDoubt() const {
  return std::ranges::any_of(
      tested_, [](const auto& entry) { return !entry.second.seen || entry.second.mistyped(); });
}

// All items have the keys, with the same types. A query's filter must not name them.
Condition WhereCheck::FilterForDoubts(const model::KeySchema& keys) const {
  api::Condition any;
  for (const auto& [name, tested] : tested_) {
    if (keys.Has(tested.path.steps(0).name())) continue;
    if (!tested.seen) *any.mutable_any()->add_list()->mutable_exists() = tested.path;
    if (!tested.mistyped()) continue;
    for (const api::Condition& test : tested.contains_tests) *any.mutable_any()->add_list() = test;
    if (!tested.contains_tests.empty()) continue;
    for (const model::Type type : tested.types) {
      api::TypeTest& test = *any.mutable_any()->add_list()->mutable_type();
      *test.mutable_path() = tested.path;
      test.set_type(std::string(model::TypeName(type)));
    }
  }
  if (any.any().list().empty()) return {};
  return {any.any().list_size() == 1 ? any.any().list(0) : any, absl::OkStatus()};
}

// A few items may all lack an attribute that is usual in their table. The key may not allow a scan.
void WhereCheck::LearnFromTable(Context& context, const std::string& table) {
  const Result<Page> page =
      context.client().Scan(table, ScanOptions().NoFresh().Limit(kOtherExaminedItems)).Wait();
  if (!page.ok()) return;
  for (const Item& item : page->items) Learn(item);
}

Exit WhereCheck::Examine(Context& context, const api::Table& table, const model::KeySchema& keys,
                         const Reads& reads) {
  if (tested_.empty()) return kOk;
  const auto see_page = [this](const std::vector<Item>& items) {
    for (const Item& item : items) See(item);
    return false;
  };
  Result<Nothing> read = ReadWhile(reads({}, kFirstExaminedItems), see_page);
  if (read.ok() && examined_ && InDoubt()) LearnFromTable(context, table.name());
  // Each round that finds an item settles a name or its type.
  bool found = examined_;
  for (size_t round = 0; round < 2 * tested_.size() && found && read.ok(); ++round) {
    const Condition filter = FilterForDoubts(keys);
    if (!filter.present() || !proof_.empty()) break;
    found = false;
    read = ReadWhile(reads(filter, 0), [&](const std::vector<Item>& items) {
      found = true;
      return see_page(items);
    });
  }
  return read.ok() ? Verdict() : Report(context, read.failure());
}

// A condition that fails does no harm. A key that may only write cannot examine anything.
Exit WhereCheck::ExamineItem(Context& context, const Key& key) {
  if (tested_.empty()) return kOk;
  const Result<GetAnswer> got = context.client().Get(key, GetOptions().NoFresh()).Wait();
  if (!got.ok() || !expression::Holds(where_, got->item.value_or(Item()))) return kOk;
  if (got->item) See(*got->item);
  if (InDoubt()) LearnFromTable(context, key.table);
  return Verdict();
}

std::string WhereCheck::Mistake() const {
  for (const auto& [name, tested] : tested_) {
    if (tested.seen || !tested.reached) continue;
    std::string advice =
        tested.similar.empty() ? "" : absl::StrCat("Did you mean `", tested.similar, "`? ");
    if (std::ranges::count(bare_words_, name, &std::pair<api::Path, std::string>::second) > 0)
      advice = absl::StrCat("A string needs single quotes: '", name, "'. ");
    return absl::StrCat("no examined item has the attribute ", name, ". ", advice,
                        "If all items may lack it, test it too: ", PathInPartiql(tested.path),
                        " IS MISSING, or IS NOT MISSING");
  }
  if (!proof_.empty()) return proof_;
  for (const auto& [name, tested] : tested_) {
    if (!tested.mistyped()) continue;
    const model::Type type = tested.misfit->type();
    const bool of_members = !tested.contains_tests.empty();
    const char* advice = kAdviceOnQuotes;
    if (of_members) advice = "`contains` finds a member of a list or set, or a part of a string";
    if (!of_members && IsCollection(type)) advice = "For a member of a list or set, use `contains`";
    return absl::StrCat(DottedPath(tested.path), " has the type ",
                        std::string(model::TypeName(type)), ", as in ",
                        ShownValue(*tested.misfit).substr(0, kShownLimitBytes),
                        ", and in no examined item ", of_members ? "a member of " : "", "the type ",
                        std::string(model::TypeName(*tested.types.begin())), ". ", advice);
  }
  return "";
}

Exit WhereCheck::Verdict() const {
  const std::string mistake = examined_ ? Mistake() : "";
  if (mistake.empty()) return kOk;
  PrintError((has_short_tests_ || has_expression_ ? "" : "--where: ") + mistake);
  NoteLanguage();
  return kRefused;
}

void WhereCheck::Hint(Context& context, const std::string& table) {
  if (tested_.empty() || !IsTerminal(STDERR_FILENO)) return;
  LearnFromTable(context, table);
  const std::string mistake = examined_ ? Mistake() : "";
  if (mistake.empty()) return;
  PrintHint(mistake);
  NoteLanguage();
}

void WhereCheck::NoteLanguage() const {
  if (has_short_tests_) {
    PrintNote(R"(That is the language of --where. In --filter and --if, a string is 'zip="5"'.)");
  }
  if (has_expression_) {
    PrintNote(
        "That is the language of --where. An expression takes each value from --values, as in "
        "city <> :c, and tests a name with attribute_exists.");
  }
}

bool CheckWhereOfKey(Context& context, const Key& key, const std::string& where,
                     const CheckedTests& others) {
  WhereCheck check(ParseWhereOption(context, where).value_or(Conjuncts()), others);
  return check.ExamineItem(context, key) == kOk;
}

bool CheckWhereOfPut(Context& context, const std::string& table, const Item& item,
                     const std::string& where, const CheckedTests& others) {
  if (where.empty() && others.short_tests.empty() && !others.expression) return true;
  const Result<api::Table> described = context.client().DescribeTable(table).Wait();
  const bool has_key = described.ok() && model::KeyOfItem(*described, model::EncodeItem(item)).ok();
  if (!has_key) return true;  // The put says what is wrong.
  return CheckWhereOfKey(context, KeyOfBulkItem(*described, item), where, others);
}

}  // namespace fastpath::client::cli
