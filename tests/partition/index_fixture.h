// Helpers that put indexes in the logs of groups.
#pragma once

#include <string>
#include <vector>

#include "tests/partition/project_fixture.h"

namespace fastpath::partition::testing {

// An attribute's name gives its type: "n" and "sk" are numbers, "b" is binary, the others strings.
inline api::KeyAttribute KeyNamed(const std::string& name) {
  api::KeyAttribute key;
  key.set_name(name);
  key.set_type(name == "n" || name == "sk" ? api::N : name == "b" ? api::B : api::S);
  return key;
}

// The index "by_PARTITION_SORT". It is local if its partition key is "pk". INCLUDE adds "text".
inline api::Index IndexOn(uint32_t space, const std::string& partition,
                          const std::string& sort = "",
                          api::Index::Projection projection = api::Index::ALL) {
  api::Index index;
  index.set_name("by_" + partition + (sort.empty() ? "" : "_" + sort));
  index.set_space(space);
  index.set_local(partition == "pk");
  *index.mutable_partition_key() = KeyNamed(partition);
  if (!sort.empty()) *index.mutable_sort_key() = KeyNamed(sort);
  index.set_projection(projection);
  if (projection == api::Index::INCLUDE) index.add_included("text");
  return index;
}

inline api::Table IndexedTable(const std::vector<api::Index>& indexes, uint64_t revision = 0) {
  api::Table table = TableOf(kTable, kSpace);
  table.mutable_indexes()->Add(indexes.begin(), indexes.end());
  table.set_revision(revision);
  return table;
}

inline command::Command FillOf(uint32_t index_space, const std::vector<std::string>& keys,
                               bool through) {
  command::Command command;
  command::FillIndex& fill = *command.mutable_fill_index();
  fill.set_space(kSpace);
  fill.set_index_space(index_space);
  fill.mutable_keys()->Add(keys.begin(), keys.end());
  fill.set_through(through);
  if (!through && !keys.empty()) fill.set_fill_from(keys.back() + '\0');
  return command;
}

// All pages of the comparison, added up.
inline api::VerifyIndexResult VerifyWholly(Replica& replica, const std::string& table,
                                           const std::string& index) {
  api::VerifyIndexRequest request;
  request.set_table(table);
  request.set_index(index);
  api::VerifyIndexResult all;
  do {
    std::optional<VerifyAnswer> page;
    replica.machine().VerifyIndex(request, [&](auto answer) { page = answer.value(); });
    replica.Wait([&] { return page.has_value(); });
    EXPECT_FALSE(page->refusal.has_value());
    page->result.set_items(page->result.items() + all.items());
    page->result.set_rows(page->result.rows() + all.rows());
    all.MergeFrom(page->result);
    request.set_after(page->result.after());
  } while (!request.after().empty());
  return all;
}
inline int DifferencesIn(const api::VerifyIndexResult& result) {
  return result.missing_size() + result.wrong_size() + result.stray_size();
}

}  // namespace fastpath::partition::testing
