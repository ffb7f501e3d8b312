#include "client/cli/where_check.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cli/bulk/steps.h"
#include "client/usage/guess.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/path.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::client::cli {
namespace {

constexpr uint32_t kFirstExaminedItems = 20;
constexpr uint32_t kOtherExaminedItems = 1000;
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

// A list may be short without any mistake.
api::Path BeforeFirstIndex(const api::Path& path) {
  api::Path names;
  for (const api::Step& step : path.steps()) {
    if (!step.has_name()) break;
    *names.add_steps() = step;
  }
  return names;
}

// A name in the item that resembles the first step of the path that the item lacks, or "".
std::string SimilarNameIn(const Item& item, const api::Path& path) {
  const Item* members = &item;
  for (const api::Step& step : path.steps()) {
    if (const Value* value = members->Find(step.name())) {
      if (!value->is(model::Type::kMap)) return "";
      members = &value->map();
      continue;
    }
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
    absl::StrAppend(&text, text.empty() ? "" : ".", quote, step.name(), quote);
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

WhereCheck::WhereCheck(Conjuncts where, const Conjuncts& short_tests)
    : has_short_tests_(!short_tests.empty()) {
  where.insert(where.end(), short_tests.begin(), short_tests.end());
  if (where.empty()) return;
  where_ = partiql::AllOf(where);
  values_ = ValueTestsOf(where_);
  const std::vector<const api::Condition*> tests = TestsOf(where_);
  for (const api::Condition* test : tests) Watch(*test);
  for (const api::Condition* test : tests) {
    if (!test->has_exists() && !test->has_not_exists()) continue;
    const std::string optional =
        DottedPath(BeforeFirstIndex(test->has_exists() ? test->exists() : test->not_exists()));
    for (auto& [name, tested] : tested_)
      tested.seen |= name == optional || name.starts_with(optional + ".");
    std::erase_if(bare_words_, [&](const auto& compared) { return compared.second == optional; });
  }
}

void WhereCheck::Watch(const api::Condition& test) {
  const auto watch = [this](const api::Path& path) -> Tested& {
    const api::Path names = BeforeFirstIndex(path);
    return tested_.try_emplace(DottedPath(names), Tested{.path = names}).first->second;
  };
  if (test.has_type()) watch(test.type().path());
  const std::vector<const api::Operand*> operands = OperandsOfTest(test);
  for (const api::Operand* operand : operands) {
    if (operand->has_size()) watch(operand->size());
    if (!operand->has_path()) continue;
    watch(operand->path());
    if (operand != operands[0] && operands[0]->has_path() && operand->path().steps_size() == 1)
      bare_words_.emplace_back(operands[0]->path(), operand->path().steps(0).name());
  }
  if (test.has_contains()) return;  // It compares with the members.
  for (const ValueTest& compared : ValueTestsOf(test)) {
    Tested& tested = watch(compared.path);
    if (tested.path.steps_size() != compared.path.steps_size()) continue;
    if (!compared.value.is(model::Type::kNull)) tested.types.insert(compared.value.type());
    tested.has_twin |= !TwinText(compared.value).empty();
  }
}

void WhereCheck::Learn(const Item& item) {
  examined_ = true;
  for (auto& [name, tested] : tested_) {
    const Value* value = expression::FindPath(tested.path, item);
    if (value == nullptr) {
      if (!tested.seen && tested.similar.empty()) tested.similar = SimilarNameIn(item, tested.path);
      continue;
    }
    tested.seen = true;
    tested.fits |= tested.types.contains(value->type());
    if (!tested.fits && !tested.misfit && !TwinText(*value).empty()) tested.misfit = *value;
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
    if (tested.seen) continue;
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
    return absl::StrCat(name, " has the type ", std::string(model::TypeName(tested.misfit->type())),
                        ", as in ", ShownValue(*tested.misfit),
                        ", and in no examined item the type ",
                        std::string(model::TypeName(*tested.types.begin())), ". ", kAdviceOnQuotes);
  }
  return "";
}

Exit WhereCheck::Verdict() const {
  const std::string mistake = examined_ ? Mistake() : "";
  if (mistake.empty()) return kOk;
  PrintError((has_short_tests_ ? "" : "--where: ") + mistake);
  if (has_short_tests_) {
    PrintNote(R"(That is the language of --where. In --filter and --if, a string is 'zip="5"'.)");
  }
  return kRefused;
}

bool CheckWhereOfKey(Context& context, const Key& key, const std::string& where,
                     const Conjuncts& short_tests) {
  WhereCheck check(ParseWhereOption(where).value_or(Conjuncts()), short_tests);
  return check.ExamineItem(context, key) == kOk;
}

bool CheckWhereOfPut(Context& context, const std::string& table, const Item& item,
                     const std::string& where, const Conjuncts& short_tests) {
  if (where.empty() && short_tests.empty()) return true;
  const Result<api::Table> described = context.client().DescribeTable(table).Wait();
  const bool has_key = described.ok() && model::KeyOfItem(*described, model::EncodeItem(item)).ok();
  if (!has_key) return true;  // The put says what is wrong.
  return CheckWhereOfKey(context, KeyOfBulkItem(*described, item), where, short_tests);
}

}  // namespace fastpath::client::cli
