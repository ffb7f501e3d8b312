// Reads TOML. Every error names file, line and column, and says how to correct it. The library's
// exceptions do not leave this class.
//
// Thread-safe as values are.
#pragma once

#include <toml++/toml.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fastpath::hybrid {

class TomlFile {
 public:
  // Takes a value, or returns an error with its place.
  using Taker = std::function<absl::Status(const toml::node&)>;
  struct Field {
    const char* name;
    Taker take;
    const char* example = nullptr;  // Only of a required field.
  };

  explicit TomlFile(std::string name) : name_(std::move(name)) {}

  absl::StatusOr<toml::table> Parse(std::string_view text) const;

  // Gives each value of the table to its field, in the file's order. `section`: the table's name in
  // errors, such as "[postgres]".
  absl::Status Take(const toml::table& table, std::string_view section,
                    const std::vector<Field>& fields) const;

  // Takers for fields.
  Taker Text(std::string& out) const;
  Taker Flag(bool& out) const;
  Taker Integer(uint64_t least, uint64_t most, uint64_t& out) const;
  Taker Texts(std::vector<std::string>& out) const;
  // A table whose keys are free.
  Taker Entries(std::function<absl::Status(const toml::key&, const toml::node&)> take) const;

  // "pair.toml:12:8"
  std::string Place(const toml::source_region& where) const;
  // The place of a byte within the text that stands at `where`.
  std::string PlaceIn(const toml::source_region& where, std::string_view text, size_t offset) const;
  absl::Status Error(const toml::source_region& where, std::string_view what) const;

 private:
  std::string name_;
};

}  // namespace fastpath::hybrid
