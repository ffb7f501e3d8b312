// The option --where: a condition in PartiQL, as the gateway's statements have it. For the main
// thread. A function that fails has printed why.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/common/partiql/where.h"
#include "client/tools/cli/context.h"
#include "partition/model/key_schema.h"

namespace fastpath::client::cli {

using partiql::Conjuncts;

// The parser refuses an empty text, so `text` is empty only without the option.
CLI::Option* AddWhereOption(CLI::App& command, std::string& text, const char* help);

// No conjuncts for an empty text.
std::optional<Conjuncts> ParseWhereOption(const Context& context, const std::string& text);

Condition ConditionOf(Conjuncts where);  // Absent without conjuncts.
// The tests below the ANDs, ORs and NOTs. They point into the condition.
std::vector<const api::Condition*> TestsOf(const api::Condition& condition);
// Empty for a test that has only a path.
std::vector<const api::Operand*> OperandsOfTest(const api::Condition& test);
bool ComparesNames(const api::Condition& test);  // As `city <> Bonn`.

// A test of an attribute against one value.
struct ValueTest {
  api::Path path;
  Value value;
  // As `a <> 5` and `NOT a < 5`: it holds for any item that lacks the attribute or has another
  // type.
  bool excludes = false;
};
std::vector<ValueTest> ValueTestsOf(const api::Condition& condition, bool negated = false);

// Moves the conjuncts that name one of the keys into the result. A query's filter cannot have them.
Conjuncts TakeTestsOfKeys(Conjuncts& where, const model::KeySchema& keys);

// Queries that together read all matching items once, in the order of the keys. Nullopt: the
// condition does not give the partition key. InvalidArgument: a value does not fit its key.
using KeyConditions = std::optional<std::vector<KeyCondition>>;
absl::StatusOr<KeyConditions> QueriesFor(const Conjuncts& where, const model::KeySchema& keys);

std::string DottedPath(const api::Path& path);  // "a.b[3]"

}  // namespace fastpath::client::cli
