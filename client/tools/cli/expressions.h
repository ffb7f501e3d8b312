// The options of item commands for conditions, updates and projections. Each has short forms
// for use by hand, and a form in DynamoDB's language with placeholders.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "client/tools/cli/context.h"
#include "client/tools/cli/where_check.h"

namespace fastpath::client::cli {

struct ExpressionArguments {
  bool if_exists = false;
  bool if_not_exists = false;
  std::vector<std::string> conditions;  // PATH=JSON
  std::vector<std::string> sets, adds, removes, deletes;
  std::vector<std::string> fields;
  // Texts in DynamoDB's language, and their placeholders in JSON.
  std::string condition, update, projection, names, values;
  std::string where;  // In PartiQL. ParseExpressions and ParseRead leave it to their callers.
};

void AddConditionOptions(CLI::App* command, ExpressionArguments& arguments);
void AddUpdateOptions(CLI::App* command, ExpressionArguments& arguments);
void AddProjectionOptions(CLI::App* command, ExpressionArguments& arguments);
void AddFilterOptions(CLI::App* command, ExpressionArguments& arguments);  // And projection.

// The paths to which --set gives a number that loses its spelling. They must not hold a string.
std::vector<Path> RespelledPaths(const ExpressionArguments& arguments);

// The parsed options. Parts without options stay empty.
struct Expressions {
  Condition condition;  // All given conditions, joined by AND.
  Update update;
  std::vector<Path> projection;
  CheckedTests checked;
};
// Asks the cluster for the table if it needs the names of the keys. On an error, prints it,
// sets `exit` and returns nothing.
std::optional<Expressions> ParseExpressions(Context& context, const std::string& table,
                                            const ExpressionArguments& arguments, Exit& exit);

// Parses the options of a query or scan. `expressions.condition` becomes its filter.
// `index` may be null, and `key_condition` empty. On an error, prints it and returns nothing.
std::optional<KeyCondition> ParseRead(const Context& context, const api::Table& table,
                                      const api::Index* index, const std::string& key_condition,
                                      bool query, const ExpressionArguments& arguments,
                                      Expressions& expressions);

}  // namespace fastpath::client::cli
