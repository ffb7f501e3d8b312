// Reads items from CSV with a header (csv_header.h), also with semicolons, tabs or bars between
// cells. A column whose name is like a key of the table gets that name (spelling.h). An empty
// cell means that the item does not have the attribute. Rows and columns that are no data
// (csv_structure.h) are left out.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/common/formats/csv_column.h"
#include "client/common/formats/csv_header.h"
#include "client/common/formats/csv_row.h"
#include "client/common/formats/input.h"
#include "client/common/formats/record.h"
#include "partition/api.pb.h"

namespace fastpath::client::formats {

class CsvReader : public Reader {
 public:
  // `types`: the types of columns by name. Those of other columns are guessed.
  CsvReader(Input& input, const api::Table& table, std::map<std::string, CellType> types,
            Decimal decimal);

  std::optional<Record> Next() override;
  std::string About() const override { return about_; }
  std::vector<std::string> Notes() const override { return notes_; }
  std::string Remark() const override;
  // A type in the first heading says that the file was written for an import.
  bool tabular() const override { return columns_.empty() || !columns_[0].escaped; }

 private:
  absl::Status Prepare();
  absl::Status NameColumns(const CsvHeader& header);
  absl::Status TakeTablesNames(const std::vector<std::string>& names);
  absl::Status TakeToldTypes(const std::vector<std::string>& names);
  void TakeHeadersTypes(const CsvHeader& header);
  absl::Status CheckNearMisses() const;
  absl::Status TakeKeysTypes();
  absl::Status GuessTypes(const std::vector<ColumnGuess>& guesses);
  absl::Status ChooseDecimal(const std::vector<ColumnGuess>& guesses);
  std::vector<ColumnGuess> LookAtRows();
  void Describe();
  void NoteTexts(const std::vector<ColumnGuess>& guesses);

  bool IsStructure(const std::vector<std::string>& cells, uint64_t line) const;
  absl::Status CheckNoOtherHeader(const std::vector<std::string>& cells) const;
  absl::Status CheckNoFooter(const std::vector<std::string>& cells) const;
  void GuessByFirstCell(Column& column, std::string_view cell);
  absl::StatusOr<model::Item> ItemOf(std::vector<std::string> cells);
  model::Item CellsOf(const std::vector<std::string>& cells);
  Record Last(std::string what);

  Input& input_;
  const api::Table& table_;
  // At first those of the option. Then the types that are not guessed, by the attributes' names.
  std::map<std::string, CellType> types_;
  Decimal decimal_;
  CsvStyle style_;
  std::vector<Column> columns_;
  std::vector<std::string> headings_;  // The names as the file spells them.
  JsonParser parser_;
  std::string about_;
  std::vector<std::string> notes_;
  uint64_t wrong_line_ = 1;  // The line of an error that Prepare() finds.
  uint64_t header_line_ = 1;
  size_t number_columns_ = 0;  // The first columns, which have no names.
  uint64_t rows_left_out_ = 0;
  uint64_t first_line_left_out_ = 0;
  bool after_gap_ = false;  // No item has followed the last empty row.
  bool begun_ = false;
  bool ended_ = false;
};

}  // namespace fastpath::client::formats
