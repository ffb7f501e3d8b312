// Rows that a chunk of commands looks up by key and may then write: tokens and answers. Unlike
// items, they stay encoded. A later command of the chunk sees the values that earlier ones wrote.
//
// Threads: the owner's.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"

namespace fastpath::partition {

class AskedRows {
 public:
  struct Row {
    explicit Row(std::string key) : key(std::move(key)) {}
    const std::string key;
    bool read = false;                 // The engine may have the row, so the chunk reads it.
    std::optional<std::string> value;  // The current value, once the chunk's rows are read.
  };

  // The row stays valid until Clear. `read`: false if the engine is known to lack it.
  Row* Ask(std::string key, bool read = true) {
    Row* row = Find(key);
    if (row == nullptr) {
      row = &rows_.emplace_back(std::move(key));
      by_key_[row->key] = row;
    }
    row->read = row->read || read;
    return row;
  }
  // Null: no command has asked for it.
  Row* Find(std::string_view key) const {
    const auto found = by_key_.find(key);
    return found == by_key_.end() ? nullptr : found->second;
  }
  std::deque<Row>& rows() { return rows_; }
  void Clear() {
    by_key_.clear();
    rows_.clear();
  }

 private:
  std::deque<Row> rows_;
  absl::flat_hash_map<std::string_view, Row*> by_key_;
};

}  // namespace fastpath::partition
