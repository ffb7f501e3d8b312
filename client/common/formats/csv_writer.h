// Writes CSV that suits spreadsheets, and that CsvReader reads back exactly. A heading gets a type
// (csv_column.h) only if the reader would otherwise guess wrongly, also for a table with other
// keys. Not thread-safe.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/common/formats/csv_column.h"
#include "partition/api.pb.h"
#include "partition/model/value.h"

namespace fastpath::client::formats {

// It must see all values before it writes the header. A string that a spreadsheet would run as a
// formula gets an apostrophe in front. Rows have no line end.
class CsvWriter {
 public:
  explicit CsvWriter(api::Table table);

  void See(const std::string& name, const model::Value& value);
  std::string Header(const std::vector<std::string>& names);
  // A value for each name of the header. Null: the item has none.
  std::string Row(const std::vector<const model::Value*>& values) const;

 private:
  struct Seen {
    std::set<CellType> types;
    bool ambiguous = false;  // A string looks like another value.
    bool escaped = false;    // A cell needs an apostrophe.

    CellType type() const;
  };

  bool NeedsType(const std::string& name, const Seen& seen) const;

  const api::Table table_;
  std::map<std::string, Seen> seen_;
  std::vector<Column> columns_;
};

}  // namespace fastpath::client::formats
