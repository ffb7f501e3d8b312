#include "client/tools/cli/where.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/common/formats/spelling.h"
#include "client/common/partiql/key_ranges.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/flat.h"
#include "partition/expression/rules.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"

namespace fastpath::client::cli {
namespace {

// `'status' <> 'paid'` holds for every item.
bool HasStringInPlaceOfName(const api::Condition* test) {
  const std::vector<const api::Operand*> operands = OperandsOfTest(*test);
  return std::ranges::all_of(operands, &api::Operand::has_value) &&
         std::ranges::any_of(operands, [](const api::Operand* operand) {
           return expression::TypeOf(operand->value()) == model::Type::kString;
         });
}

absl::StatusOr<Conjuncts> ConjunctsOf(const Context& context, const std::string& text) {
  if (!model::IsUtf8(text)) return absl::InvalidArgumentError("it is not UTF-8");
  partiql::Terms in(text, {});
  Conjuncts where = partiql::ParseWhere(in);
  if (!in.At(partiql::Token::Kind::kEnd)) in.FailExpecting("AND, OR or the end");
  if (in.LacksParameters()) return absl::InvalidArgumentError("write a value in place of ?");
  if (!in.status().ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(absl::StripPrefix(in.status().message(), partiql::kMalformed),
                     ". An example: \"total >= 100 AND city = 'Bonn'\""));
  }
  const api::Condition all = partiql::AllOf(where);
  const absl::Status valid = expression::ValidateCondition(expression::Sendable(all));
  if (!valid.ok()) return valid;
  if (std::ranges::any_of(TestsOf(all), HasStringInPlaceOfName)) {
    constexpr char kDoubt[] =
        "a test names no attribute. Single quotes make a string; a name has double quotes or none";
    if (!context.only_reads) return absl::InvalidArgumentError(kDoubt);
    PrintHint(kDoubt);
  }
  return where;
}

}  // namespace

CLI::Option* AddWhereOption(CLI::App& command, std::string& text, const char* help) {
  const auto has_text = [](const std::string& given) {
    return formats::WithoutBlanks(given).empty() ? "it is empty. TRUE matches all items" : "";
  };
  return command.add_option("--where", text, help)->check(has_text);
}

std::optional<Conjuncts> ParseWhereOption(const Context& context, const std::string& text) {
  if (text.empty()) return Conjuncts();
  absl::StatusOr<Conjuncts> where = ConjunctsOf(context, text);
  if (!where.ok()) {
    PrintError(absl::StrCat("--where: ", where.status().message()));
    return std::nullopt;
  }
  return *std::move(where);
}

Condition ConditionOf(Conjuncts where) {
  if (where.empty()) return {};
  return {partiql::AllOf(std::move(where)), absl::OkStatus()};
}

std::vector<const api::Condition*> TestsOf(const api::Condition& condition) {
  std::vector<const api::Condition*> tests, open = {&condition};
  for (size_t i = 0; i < open.size(); ++i) {
    const api::Condition& next = *open[i];
    for (const api::Condition& part : next.all().list()) open.push_back(&part);
    for (const api::Condition& part : next.any().list()) open.push_back(&part);
    if (next.has_not_()) open.push_back(&next.not_());
    if (!next.has_all() && !next.has_any() && !next.has_not_()) tests.push_back(&next);
  }
  return tests;
}

std::vector<const api::Operand*> OperandsOfTest(const api::Condition& test) {
  if (test.has_comparison()) return {&test.comparison().left(), &test.comparison().right()};
  if (test.has_between())
    return {&test.between().operand(), &test.between().low(), &test.between().high()};
  if (test.has_begins_with()) return {&test.begins_with().operand(), &test.begins_with().prefix()};
  if (test.has_contains()) return {&test.contains().operand(), &test.contains().element()};
  if (!test.has_in()) return {};
  std::vector<const api::Operand*> operands = {&test.in().operand()};
  for (const api::Operand& member : test.in().list()) operands.push_back(&member);
  return operands;
}

bool ComparesNames(const api::Condition& test) {
  return std::ranges::count_if(OperandsOfTest(test), &api::Operand::has_path) > 1;
}

std::vector<ValueTest> ValueTestsOf(const api::Condition& condition, bool negated) {
  if (condition.has_not_()) return ValueTestsOf(condition.not_(), !negated);
  std::vector<ValueTest> tests;
  for (const api::Condition& part :
       (condition.has_all() ? condition.all() : condition.any()).list())
    std::ranges::move(ValueTestsOf(part, negated), std::back_inserter(tests));
  const std::vector<const api::Operand*> operands = OperandsOfTest(condition);
  const bool differs = condition.has_comparison() && condition.comparison().op() == api::NE;
  for (size_t i = 1; i < operands.size() && operands[0]->has_path(); ++i) {
    absl::StatusOr<Value> value = model::DecodeValue(operands[i]->value());
    if (value.ok()) tests.push_back({operands[0]->path(), *std::move(value), negated != differs});
  }
  return tests;
}

Conjuncts TakeTestsOfKeys(Conjuncts& where, const model::KeySchema& keys) {
  Conjuncts of_keys, others;
  for (api::Condition& part : where) {
    const bool on_keys = std::ranges::any_of(expression::AttributesOf(part),
                                             [&](std::string_view name) { return keys.Has(name); });
    (on_keys ? of_keys : others).push_back(std::move(part));
  }
  where = std::move(others);
  return of_keys;
}

absl::StatusOr<KeyConditions> QueriesFor(const Conjuncts& where, const model::KeySchema& keys) {
  const auto ranges = partiql::FindKeyRanges(partiql::AllOf(where), keys);
  if (!ranges.ok()) return ranges.status();
  if (!ranges->has_value()) return KeyConditions();
  std::vector<KeyCondition> queries;
  for (const auto& [encoded, sorts] : **ranges) {
    const absl::StatusOr<Value> partition = model::DecodeValue(encoded);
    if (!partition.ok()) return partition.status();
    for (const api::SortCondition& sort : sorts) {
      const bool whole = sort.ByteSizeLong() == 0;
      queries.push_back({*partition, whole ? SortCondition() : SortCondition(sort)});
    }
  }
  return KeyConditions(std::move(queries));
}

std::string DottedPath(const api::Path& path) {
  std::string text;
  for (const api::Step& step : path.steps()) {
    text += step.has_name() ? absl::StrCat(text.empty() ? "" : ".", step.name())
                            : absl::StrCat("[", step.index(), "]");
  }
  return text;
}

}  // namespace fastpath::client::cli
