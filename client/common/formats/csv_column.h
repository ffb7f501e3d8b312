// The type of a CSV column. It comes from --types, from the header or from the table's keys;
// otherwise it is guessed from the cells. The console's item_files.js has the same notation:
//
//   heading := NAME [":" ("S" | "N" | "B" | "BOOL" | "JSON" | "ANY")]
//
// JSON is the exact dialect. In a column of ANY, a cell is JSON if LooksLikeValue, and otherwise a
// string. If the heading has a type, an apostrophe before the name or a cell is no part of it, and
// makes a cell of ANY a string. So a lone apostrophe is the empty string.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/common/formats/json.h"
#include "partition/api.pb.h"
#include "partition/model/value.h"

namespace fastpath::client::formats {

enum class CellType { kText, kNumber, kBool, kBinary, kJson, kAny };
enum class Decimal { kUnknown, kPoint, kComma };

std::string WordOf(CellType type);  // As in a heading.
// Cuts the type and the apostrophe off a heading, if it has a type.
std::optional<CellType> TakeTypeOfHeading(std::string& heading);
// Likewise for "price (N)", as the earlier console of AWS writes it. Maps, lists and sets are JSON.
std::optional<CellType> TakeTypeInBrackets(std::string& heading);
// Whether a cell could be taken for something else than a string. It errs towards true.
bool LooksLikeValue(std::string_view cell);
// The option that gives a column this type, quoted for the shell.
std::string TypesOption(const std::string& column, CellType type);

CellType CellTypeOf(api::KeyType type);

// "id:S, price:N": the types by column. InvalidArgument names the entry that is wrong.
absl::StatusOr<std::map<std::string, CellType>> ParseTypes(const std::vector<std::string>& list);

// The plain digits of a number as spreadsheets write it: 1234.50 for "1,234.50" with a decimal
// point, and for "1.234,50" with a decimal comma. Nothing if the cell is not a number.
std::optional<std::string> PlainDigits(std::string_view cell, Decimal decimal);

// Guesses the type of a column from all its cells.
class ColumnGuess {
 public:
  struct Seen {
    std::string cell;
    uint64_t line = 0;  // 0: there is no such cell.
  };

  void See(std::string_view cell, uint64_t line);
  // Whether all cells are numbers with this decimal mark. Digits with leading zeros are ids, not
  // numbers.
  bool numbers(Decimal told = Decimal::kUnknown) const {
    return any_ &&
           ((all_point_ && told != Decimal::kComma) || (all_comma_ && told != Decimal::kPoint));
  }
  bool empty() const { return !any_; }
  Decimal decimal() const;  // kUnknown: the cells are numbers with either mark.
  bool truth_values() const { return any_ && all_bool_; }
  // A cell that is a different number with a decimal point and with a decimal comma.
  const std::string& unclear() const { return unclear_; }
  bool all_json() const { return any_ && all_json_; }  // All cells are maps or lists.
  // The first cell that is no number, like "n/a" or "$5", if most others are; otherwise null.
  const Seen* odd() const {
    return id_.line == 0 && others_ > 0 && numbers_ > others_ ? &other_ : nullptr;
  }
  // These two are for a column that becomes texts. The first returns one of its cells, or "". The
  // second says why its numbers become texts too; it returns "" if there are none.
  const std::string& example() const { return other_.line != 0 ? other_.cell : id_.cell; }
  std::string WhyNoNumbers() const;

 private:
  bool any_ = false;
  bool all_json_ = true, all_bool_ = true, all_point_ = true, all_comma_ = true;
  uint64_t numbers_ = 0, others_ = 0;
  std::string unclear_;
  // The first cell of each kind. An id has leading zeros or a similar sign.
  Seen number_, id_, other_;
};

struct Column {
  std::string name;
  CellType type = CellType::kText;
  Decimal decimal = Decimal::kPoint;  // kUnknown: ambiguous cells are refused.
  bool guessed = false;
  bool open = false;      // It had no cell so far, so its first one decides the type.
  bool escaped = false;   // Its heading has a type.
  bool told = false;      // --types names it.
  bool decodes = false;   // A cell with DynamoDB's JSON is read as its value.
  bool dynamodb = false;  // It has had such a cell, so {} and [] are a map and a list too.
};

// The value of a cell with DynamoDB's JSON: {"S":"a"}, or a map or list of such values, as AWS's
// console writes them. Nothing for any other cell, also for {} and [].
std::optional<model::Value> ValueOfTypedCell(std::string_view cell, JsonParser& parser);

// InvalidArgument: the cell is not of the column's type.
absl::StatusOr<model::Value> ReadCell(const Column& column, std::string cell, JsonParser& parser);

}  // namespace fastpath::client::formats
