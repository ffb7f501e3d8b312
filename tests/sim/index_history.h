// Records the writes to an indexed table, and judges each index query by them when it ends.
//
// Every write determines its whole item. A query may show an item as any write left it, unless a
// later write was complete before the query began. A write is complete once it is acknowledged, or
// once a query has shown a part of it. An eventual query is bound only by its own client's writes.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/indexed_table.h"

namespace fastpath::sim {

class IndexHistory {
 public:
  // One write or transaction begins. A deleted item has only its keys. The TTL attribute is always
  // "e" or "f", and an item has both or neither. Returns the write's id.
  size_t Begin(size_t client, const ItemList& items, Micros now);
  void End(size_t id, client::Outcome outcome, Micros now);

  // A first page, without filter or sort condition.
  struct Read {
    size_t client = 0;
    api::Index index;
    std::string partition;
    api::QueryRequest query;
    Micros begun = 0;
  };
  // Fails the test if the writes do not explain the page.
  void Judge(const Read& read, const api::PageResult& page, Micros now);
  void DistrustClocks() { clocks_trusted_ = false; }  // Items may then expire late.

 private:
  using ItemKey = std::pair<std::string, int64_t>;
  struct Write {
    size_t client = 0;
    Micros begun = 0;
    Micros acknowledged = INT64_MAX;
    Micros complete = INT64_MAX;
    bool refused = false;
  };
  struct Version {
    size_t write = 0;
    model::Item item;
  };

  static ItemKey KeyOf(const model::Item& item);
  std::vector<const Version*> Possible(const Read& read, const ItemKey& key) const;
  void JudgeShown(const Read& read, const model::Item& shown, Micros now);
  // `last`: the item at which the page reached its limit, or null.
  void JudgeAbsent(const Read& read, const ItemKey& key, const model::Item* last, Micros now) const;

  // The first write stands for the empty table.
  std::vector<Write> writes_ = {{.acknowledged = 0, .complete = 0}};
  std::map<ItemKey, std::vector<Version>> versions_;
  bool clocks_trusted_ = true;
};

}  // namespace fastpath::sim
