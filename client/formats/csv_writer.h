// Writes the cells of CSV for spreadsheets, and notes what CSV loses of the values.
// Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/formats/csv_column.h"
#include "partition/model/value.h"

namespace fastpath::client::formats {

// A string that a spreadsheet would run as a formula gets an apostrophe in front. Lists, maps and
// sets become plain JSON, and binary values base64. Rows have no line end.
class CsvWriter {
 public:
  explicit CsvWriter(const std::vector<std::string>& names);

  std::string Header();
  // A value for each column. Null: the item has none.
  std::string Row(const std::vector<const model::Value*>& values);
  // Sentences on the ways in which an import of the rows so far would give other items.
  std::vector<std::string> Losses() const;

 private:
  struct Written {
    std::string name;
    std::optional<CellType> type;
    bool inexact = false;  // No type gives all its values back.
    ColumnGuess guess;
  };

  std::string Text(const std::string& text);
  std::string Cell(const model::Value& value, Written& column);

  std::vector<Written> columns_;
  uint64_t formulas_ = 0;
};

}  // namespace fastpath::client::formats
