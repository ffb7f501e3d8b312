// Finds a --where that the items show to be a mistake. A misspelt name, a string without its
// quotes, or 5 for "5" finds nothing, and finds everything if the test is negated. A change is
// refused, and a read gets a hint. For the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/pages.h"
#include "client/tools/cli/context.h"
#include "client/tools/cli/where.h"

namespace fastpath::client::cli {

// The conditions of other options that are checked with --where.
struct CheckedTests {
  Conjuncts short_tests;  // Those of --filter, and the negated ones of --if.
  // In DynamoDB's language. All items may lack a name in it, unless it is compared with a name.
  std::optional<api::Condition> expression;
};

class WhereCheck {
 public:
  explicit WhereCheck(Conjuncts where, const CheckedTests& others = {});

  // The reads of all whole items that the command will examine. A limit of 0 is none.
  using Reads = std::function<std::vector<Pages>(const Condition& filter, uint32_t limit)>;
  // Reads until the items confirm each name and type: mostly one small page, and at worst all.
  // `keys` are those of the table or index that is read. It prints any refusal.
  Exit Examine(Context& context, const api::Table& table, const model::KeySchema& keys,
               const Reads& reads);
  // The same for the write of one item.
  Exit ExamineItem(Context& context, const Key& key);
  // After a read that found nothing: tells a terminal what the table's first items suggest.
  void Hint(Context& context, const std::string& table);

  void See(const Item& item);  // One that the command examines.
  Exit Verdict() const;        // By the items so far. It prints any refusal.

 private:
  struct Tested {
    api::Path path;
    // If there are any, the other fields are about the members of the path's value.
    Conjuncts contains_tests;
    std::set<model::Type> types;  // The types that it is compared with.
    bool has_twin = false;        // One of them is like 5, "5", true or "true".
    bool seen = false;            // An item has it, or it may be missing.
    bool reached = false;         // An item's lists are long enough for the path.
    bool fits = false;            // An item has it with one of `types`.
    std::optional<Value> misfit;  // An item's value that suggests a mistake in `types`.
    std::string similar;          // A name that an item has in its place.

    bool mistyped() const { return misfit && !fits; }
    void LearnType(const Value& value);
  };

  Tested& WatchPath(const api::Path& path, bool may_lack);
  void Watch(const api::Condition& test, bool may_lack);
  void Learn(const Item& item);
  void LearnFromTable(Context& context, const std::string& table);
  bool InDoubt() const;
  Condition FilterForDoubts(const model::KeySchema& keys) const;
  std::string Mistake() const;
  void NoteLanguage() const;

  const bool has_short_tests_;
  const bool has_expression_;
  api::Condition where_;
  std::vector<ValueTest> values_;
  std::map<std::string, Tested> tested_;  // By their dotted paths.
  // A path, and the name that it is compared with, as in `status = paid`.
  std::vector<std::pair<api::Path, std::string>> bare_words_;
  bool examined_ = false;
  std::string proof_;  // A mistake that a single item proves.
};

// The options for WhereCheck::Reads, from those of the command. `index` may be null.
template <class Options>
Options ProbeOptions(Options options, const api::Index* index, const Condition& filter,
                     uint32_t limit) {
  options.Filter(filter).Limit(limit).Projection({}).CountOnly(false).StartAfter(std::nullopt);
  return options.WholeItems(index != nullptr && index->projection() != api::Index::ALL);
}

// For the write of one item. `where` is the option's valid text, or empty.
bool CheckWhereOfKey(Context& context, const Key& key, const std::string& where,
                     const CheckedTests& others);
bool CheckWhereOfPut(Context& context, const std::string& table, const Item& item,
                     const std::string& where, const CheckedTests& others);

}  // namespace fastpath::client::cli
