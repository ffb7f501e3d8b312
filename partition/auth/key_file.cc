#include "partition/auth/key_file.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "partition/auth/credentials.h"

namespace fastpath::auth {
namespace {

// Splits a CSV line. Cells cannot contain commas.
std::vector<std::string> CellsOf(absl::string_view line) {
  std::vector<std::string> cells;
  for (absl::string_view cell : absl::StrSplit(line, ',')) {
    cell = absl::StripAsciiWhitespace(cell);
    if (absl::ConsumePrefix(&cell, "\"")) absl::ConsumeSuffix(&cell, "\"");
    cells.emplace_back(cell);
  }
  return cells;
}

// The columns of id and secret in the table that AWS's console saves.
struct Columns {
  size_t id = 0;
  size_t secret = 0;
};

std::optional<Columns> FindColumns(const std::vector<std::string>& header) {
  const auto find = [&header](absl::string_view name) {
    return std::find_if(header.begin(), header.end(), [name](const std::string& cell) {
      return absl::EqualsIgnoreCase(cell, name);
    });
  };
  const auto id = find("Access key ID"), secret = find("Secret access key");
  if (id == header.end() || secret == header.end()) return std::nullopt;
  return Columns{static_cast<size_t>(id - header.begin()),
                 static_cast<size_t>(secret - header.begin())};
}

}  // namespace

absl::Status AddAccessKey(const std::string& id, const std::string& secret, AccessKeys& keys) {
  if (absl::Status valid = CheckId(id); !valid.ok()) return valid;
  if (!CheckSecret(secret).ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the secret of access key ", id, " must have 1 to 256 visible characters"));
  }
  if (keys.emplace(id, secret).second) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("access key ", id, " is given twice"));
}

absl::Status ParseAccessKeys(std::string_view given, const std::string& file, AccessKeys& keys) {
  absl::string_view text(given.data(), given.size());
  absl::ConsumePrefix(&text, "\xef\xbb\xbf");  // A byte order mark.
  if (text.find('\0') != absl::string_view::npos) {
    return absl::InvalidArgumentError(absl::StrCat(file, " is not plain text: save it as UTF-8"));
  }
  std::optional<Columns> columns;  // Set by a table's header; lines before that are "ID SECRET".
  int number = 0;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line.front() == '#') continue;
    std::vector<std::string> words = CellsOf(line);
    if (const auto header = FindColumns(words)) {
      columns = header;
      continue;
    }
    const char* form = "a line must be \"ID SECRET\"";
    if (columns) {
      form = "the line has fewer cells than the header";
      const bool whole = words.size() > std::max(columns->id, columns->secret);
      words = whole ? std::vector<std::string>{words[columns->id], words[columns->secret]}
                    : std::vector<std::string>();
    } else {
      words = absl::StrSplit(line, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    }
    const absl::Status added = words.size() == 2 ? AddAccessKey(words[0], words[1], keys)
                                                 : absl::InvalidArgumentError(form);
    if (added.ok()) continue;
    return absl::InvalidArgumentError(absl::StrCat(file, ":", number, ": ", added.message()));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::auth
