#include "client/hybrid/setup/write_mappings.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/values.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

bool FitsTemplate(const std::string& name) { return name.find_first_of("{}") == name.npos; }

// The text for `from`. A name with a dot or a quote is quoted.
std::string SourceText(const TableInfo& table) {
  const auto part = [](const std::string& name) {
    if (name.find_first_of(".\"") == std::string::npos) return name;
    std::string quoted = "\"";
    for (const char c : name) quoted.append(c == '"' ? 2 : 1, c);
    return quoted + "\"";
  };
  return absl::StrCat(part(table.schema), ".", part(table.name));
}

class Writer {
 public:
  Writer(const TypeTable& types, std::vector<std::string>* warnings, std::optional<bool> fresh,
         std::set<std::string> taken = {})
      : types_(types), warnings_(warnings), fresh_(fresh), names_(std::move(taken)) {}

  void Add(const TableInfo& table) {
    const std::string why = WhyNot(table);
    if (!why.empty()) {
      absl::StrAppend(&left_out_, "#   ", TomlText(SourceText(table)), ": ", why, "\n");
      return;
    }
    const std::string name = FreshName(table);
    absl::StrAppend(&text_, "\n[[mapping]]\nname = ", TomlText(name),
                    "\nfrom = ", TomlText(SourceText(table)), "\n");
    AddKey(table);
    Warn(table, "No key fits a row, which is then set aside, if: ", UnfitKeys(table));
    if (fresh_.has_value()) text_ += *fresh_ ? "protect = true\nfresh = true\n" : "fresh = false\n";
    const TableInfo rest = LeaveSecrets(table);
    AddForms(rest);
    AddComments(rest);
  }

  const std::string& mappings() const { return text_; }
  const std::string& left_out() const { return left_out_; }

  std::string Take() {
    std::string text =
        "# Every column becomes an attribute of its name. `leave = [\"column\"]` leaves one out;\n"
        "# `attributes = { total = \"total\" }` lists the ones to take instead.\n"
        "# Columns that are named like secrets stay out, also later ones.\n" +
        text_;
    if (!left_out_.empty()) text += "\n# Left out:\n" + left_out_;
    return text;
  }

 private:
  absl::StatusOr<ValueReader> Read(const TableInfo::Column& column) const {
    return ValueReader::Of(types_, column.type, column.modifier, Form::kNatural);
  }

  // Why the table can have no mapping; empty: it can.
  std::string WhyNot(const TableInfo& table) const {
    if (table.primary_key.empty()) return "it has no primary key";
    if (!table.obstacle.empty()) return table.obstacle;
    for (const std::string& name : table.primary_key) {
      const auto column = std::find_if(
          table.columns.begin(), table.columns.end(),
          [&name](const TableInfo::Column& candidate) { return candidate.name == name; });
      if (column == table.columns.end()) return absl::StrCat(TomlText(name), " is not a column");
      const std::string of_key = absl::StrCat("column ", TomlText(name), " of its key ");
      if (column->generated) return of_key + "is generated, and so is not sent";
      if (!FitsTemplate(name)) return of_key + "has a brace in its name";
      const absl::StatusOr<ValueReader> reader = Read(*column);
      if (!reader.ok()) return absl::StrCat(of_key, "has no form: ", reader.status().message());
      if (const char* why = reader->WhyNoKey(); why != nullptr) {
        return absl::StrCat(of_key, "cannot be a key: ", why);
      }
      if (table.primary_key.size() > 2 && reader->KeyType() == model::Type::kBinary) {
        return of_key + "holds bytes, which do not go into a text";
      }
    }
    return "";
  }

  // An unused name: "orders", or "billing.orders" if the schema is not public or the name is too
  // short for a table in Fastpath.
  std::string FreshName(const TableInfo& table) {
    const bool alone = table.schema == "public" && table.name.size() >= 3;
    std::string name = alone ? table.name : absl::StrCat(table.schema, ".", table.name);
    for (char& c : name) {
      const bool good = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                        (c >= '0' && c <= '9') || c == '_' || c == '.' || c == '-';
      if (!good) c = '_';
    }
    name.resize(std::min(name.size(), kMappingNameBytes - 8));  // With room for a number.
    std::string fresh = name;
    for (int i = 2; !names_.insert(fresh).second; ++i) fresh = absl::StrCat(name, "_", i);
    return fresh;
  }

  // The first column is the partition key, all others together are the sort key.
  void AddKey(const TableInfo& table) {
    const std::vector<std::string>& key = table.primary_key;
    absl::StrAppend(&text_, "key = { ", TomlText(key[0]), " = ", TomlText(Braced(key[0])));
    if (key.size() > 1) {
      const std::vector<std::string> others(key.begin() + 1, key.end());
      std::vector<std::string> braced;
      for (const std::string& name : others) braced.push_back(Braced(name));
      std::string attribute = absl::StrJoin(others, "_");
      const auto taken = [&](const TableInfo::Column& column) { return column.name == attribute; };
      while (others.size() > 1 && std::any_of(table.columns.begin(), table.columns.end(), taken)) {
        attribute += "_key";
      }
      absl::StrAppend(&text_, ", ", TomlText(attribute), " = ",
                      TomlText(absl::StrJoin(braced, "#")));
    }
    absl::StrAppend(&text_, " }\n");
  }

  // The values of the primary key that AddKey's templates cannot take.
  std::vector<std::string> UnfitKeys(const TableInfo& table) const {
    const std::vector<std::string>& key = table.primary_key;
    std::vector<std::string> cases;
    bool joins_texts = false;
    for (size_t i = 0; i < key.size(); ++i) {
      const auto column = std::ranges::find(table.columns, key[i], &TableInfo::Column::name);
      const TypeInfo* const base = types_.FindBase(column->type);
      if (base == nullptr) continue;
      const std::string name = TomlText(key[i]);
      if (base->oid == oid::kNumeric)
        cases.push_back(name + " is not finite or has over 38 digits");
      if (base->category != 'S' && base->oid != oid::kBytea) continue;
      if (i == 0 || key.size() == 2) {
        cases.push_back(absl::StrCat(
            name, " is empty or has over ",
            i == 0 ? model::kPartitionKeyLimitBytes : model::kSortKeyLimitBytes, " bytes"));
        continue;
      }
      joins_texts = true;
      if (i + 1 < key.size()) cases.push_back(name + " contains #");
    }
    if (joins_texts)
      cases.push_back(absl::StrCat("the sort key has over ", model::kSortKeyLimitBytes, " bytes"));
    return cases;
  }

  static std::string Braced(const std::string& column) { return absl::StrCat("{", column, "}"); }

  // Returns the table without the columns that it has left out.
  TableInfo LeaveSecrets(const TableInfo& table) {
    TableInfo rest = table;
    std::vector<std::string> left, of_key;
    std::erase_if(rest.columns, [&](const TableInfo::Column& column) {
      if (column.generated ||
          !NewFileLeavesOut({column.name, column.type, column.modifier}, types_))
        return false;
      const bool in_key =
          std::count(table.primary_key.begin(), table.primary_key.end(), column.name) > 0;
      (in_key ? of_key : left).push_back(TomlText(column.name));
      return !in_key;
    });
    Warn(table, "Named like secrets, but copied as part of the key: ", of_key);
    Warn(table, "Named like secrets, and so left out: ", left);
    if (!left.empty()) absl::StrAppend(&text_, "leave = [", absl::StrJoin(left, ", "), "]\n");
    return rest;
  }

  void Warn(const TableInfo& table, const char* what, const std::vector<std::string>& columns) {
    if (columns.empty()) return;
    const std::string line = absl::StrCat(what, absl::StrJoin(columns, ", "));
    absl::StrAppend(&text_, "# ", line, "\n");
    if (warnings_ != nullptr)
      warnings_->push_back(absl::StrCat(TomlText(SourceText(table)), ": ", line));
  }

  void AddForms(const TableInfo& table) {
    std::vector<std::string> forms;
    for (const TableInfo::Column& column : table.columns) {
      if (column.generated) continue;
      if (ValueReader::Of(types_, column.type, column.modifier, Form::kVector).ok() &&
          std::ranges::count(table.primary_key, column.name) == 0) {
        forms.push_back(TomlText(column.name) + " = \"vector\"");
      }
      const absl::StatusOr<ValueReader> reader = Read(column);
      if (reader.ok()) continue;
      forms.push_back(TomlText(column.name) + " = \"string\"");
      absl::StrAppend(&text_, "# ", TomlText(column.name), ": ", reader.status().message(), "\n");
    }
    if (!forms.empty()) absl::StrAppend(&text_, "as = { ", absl::StrJoin(forms, ", "), " }\n");
  }

  void AddComments(const TableInfo& table) {
    std::vector<std::string> copied, nullable, generated;
    for (const TableInfo::Column& column : table.columns) {
      (column.generated ? generated : copied).push_back(TomlText(column.name));
      if (column.nullable && !column.generated) nullable.push_back(TomlText(column.name));
    }
    const auto list = [&](const char* what, const std::vector<std::string>& names) {
      if (!names.empty()) absl::StrAppend(&text_, "# ", what, absl::StrJoin(names, ", "), "\n");
    };
    list("Copied: ", copied);
    list("Absent where the column is NULL: ", nullable);
    list("Generated, and so not sent: ", generated);
  }

  const TypeTable& types_;
  std::vector<std::string>* const warnings_;  // May be null.
  const std::optional<bool> fresh_;
  std::set<std::string> names_;
  std::string text_;
  std::string left_out_;
};

}  // namespace

std::string TomlText(const std::string& text) {
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') quoted.push_back('\\');
    if (static_cast<uint8_t>(c) < 0x20 || c == 0x7f) {
      absl::StrAppend(&quoted, "\\u", absl::Hex(static_cast<uint8_t>(c), absl::kZeroPad4));
    } else {
      quoted.push_back(c);
    }
  }
  return quoted + "\"";
}

std::string WriteMappings(const std::vector<TableInfo>& tables, const TypeTable& types,
                          std::vector<std::string>* warnings, std::optional<bool> fresh) {
  Writer writer(types, warnings, fresh);
  for (const TableInfo& table : tables) writer.Add(table);
  return writer.Take();
}

std::string WriteMoreMappings(const std::vector<TableInfo>& tables, const TypeTable& types,
                              std::set<std::string> taken, std::vector<std::string>& warnings,
                              std::optional<bool> fresh) {
  Writer writer(types, &warnings, fresh, std::move(taken));
  for (const TableInfo& table : tables) writer.Add(table);
  if (!writer.left_out().empty()) warnings.push_back("# Left out:\n" + writer.left_out());
  return writer.mappings();
}

}  // namespace fastpath::hybrid
