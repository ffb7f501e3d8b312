#include "node/gateway/backups/csv_objects.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::node::gateway::backups {
namespace {

namespace formats = client::formats;

constexpr size_t kCsvRowLimitBytes = 4u << 20;

}  // namespace

CsvObject::CsvObject(formats::Input& input, const api::Table& table, char delimiter,
                     const std::vector<std::string>& header)
    : input_(input), keys_(KeyAttributesOf(table)), style_{.separator = delimiter} {
  NameColumns(header);
}

void CsvObject::NameColumns(const std::vector<std::string>& header) {
  for (const std::string& name : header) {
    columns_.push_back({name});
    for (const api::KeyAttribute& key : keys_) {
      if (key.name() != name || key.type() == api::S) continue;
      columns_.back().type =
          key.type() == api::N ? formats::CellType::kNumber : formats::CellType::kBinary;
    }
  }
}

std::optional<formats::Record> CsvObject::Next() {
  while (!ended_ && (!input_.rest().empty() || input_.More())) {
    const uint64_t line = input_.line();
    formats::CsvRow row = CutRow(input_.rest(), style_, false);
    while (row.goes_on && input_.rest().size() <= kCsvRowLimitBytes) {
      const bool last = !input_.More();
      row = CutRow(input_.rest(), style_, last);
    }
    if (row.goes_on) row.problem = "the row is longer than 4 MiB";
    ended_ = row.goes_on || (columns_.empty() && !row.problem.empty());
    const size_t bytes = row.end;
    input_.Take(bytes);
    if (!row.problem.empty())
      return formats::Record{line, bytes, absl::InvalidArgumentError(row.problem)};
    if (row.cells.empty() || (row.cells.size() == 1 && row.cells[0].empty())) continue;
    if (!columns_.empty()) return formats::Record{line, bytes, ItemOf(std::move(row))};
    NameColumns(row.cells);
  }
  return std::nullopt;
}

absl::StatusOr<model::Item> CsvObject::ItemOf(formats::CsvRow row) {
  if (row.cells.size() != columns_.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the row has ", row.cells.size(), " cells instead of ", columns_.size()));
  }
  model::Item item;
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (row.cells[i].empty()) continue;
    if (item.Find(columns_[i].name) != nullptr) {
      return absl::InvalidArgumentError("two columns are named " + columns_[i].name);
    }
    absl::StatusOr<model::Value> value = ReadCell(columns_[i], std::move(row.cells[i]), parser_);
    if (!value.ok()) return value.status();
    item.Set(columns_[i].name, *std::move(value));
  }
  return item;
}

}  // namespace fastpath::node::gateway::backups
