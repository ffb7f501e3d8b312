// Finds the header of a CSV file: the row that names the table's key attributes. Titles may stand
// above it. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/common/formats/csv_column.h"
#include "client/common/formats/csv_row.h"
#include "client/common/formats/input.h"
#include "partition/api.pb.h"

namespace fastpath::client::formats {

inline constexpr char kNotUtf8Message[] =
    "a character here is not UTF-8: save the file as UTF-8, or say how it was saved, which for "
    "spreadsheets is mostly --encoding windows-1252";

struct CsvHeader {
  std::vector<std::string> names;              // As spelled in the file. Empty: the file is empty.
  std::vector<std::optional<CellType>> types;  // Those that followed the names.
  CsvStyle style;
  uint64_t line = 1;
  bool bracketed = false;  // Its types are those of TakeTypeInBrackets.
  bool after_titles = false;
};

// Takes the header and all above it from `input`, whose window must hold them already.
// InvalidArgument: there is no header.
absl::StatusOr<CsvHeader> TakeHeader(Input& input, const api::Table& table);

}  // namespace fastpath::client::formats
