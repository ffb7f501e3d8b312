// Helpers that put projected rows in the logs of groups.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "partition/rows/fence.h"
#include "tests/partition/transact_fixture.h"

namespace fastpath::partition::testing {

inline constexpr uint32_t kFenceSpace = 50;

// Table "items", with projections enabled.
inline api::Table ProjectedTable(const std::vector<std::string>& protect = {},
                                 uint64_t revision = 1) {
  api::Table table = TableOf(kTable, kSpace);
  table.set_fence_space(kFenceSpace);
  table.set_revision(revision);
  for (const std::string& name : protect) table.add_protected_attributes(name);
  return table;
}

inline std::string At(uint64_t position) {
  std::string bytes;
  storage::PutBig64(bytes, position);
  return bytes;
}

// A row of a source that owns "n" and "text".
struct Row {
  uint64_t position = 0;
  model::Item values = {};
  std::vector<std::string> left_out = {};
  bool gone = false;
  std::string key = "a";
  std::vector<std::string> owned = {"n", "text"};
  std::string source = "orders";

  command::Write Write() const {
    command::Write write;
    api::Project& project = *write.mutable_project();
    *project.mutable_key() = K(S(key));
    project.set_source(source);
    project.set_position(At(position));
    for (const std::string& name : owned) project.add_owned(name);
    project.set_values(model::EncodeItem(values));
    for (const std::string& name : left_out) project.add_left_out(name);
    project.set_gone(gone);
    return write;
  }
};

inline std::string FenceKeyOf(const std::string& key, const std::string& source = "orders") {
  return FenceKey(ProjectedTable(), *model::EncodeKey(TableOf(kTable, kSpace), K(S(key))), source);
}

inline std::vector<std::string> MissingOf(const command::Outcome& outcome) {
  return {outcome.write().missing().begin(), outcome.write().missing().end()};
}

}  // namespace fastpath::partition::testing
