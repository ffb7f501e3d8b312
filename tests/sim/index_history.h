// Records the writes to an indexed table, and judges each read of an index by them when it ends.
//
// Every write determines its whole item. A read may show an item as any write left it, unless that
// write was refused, or was committed before a write began that binds the read. A write counts as
// committed once it is acknowledged, or once a read has shown a part of it.
//
// A strong read of a partitioned index is bound by all acknowledged writes, and that of another
// index by all committed writes. An eventual read is bound by its own client's acknowledged writes.
// No write binds a read of an async index.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  // After kUnknown, a retry of the write may end it again with kOk.
  void End(size_t id, client::Outcome outcome, Micros now);
  // This client retries the write, so an acknowledgement binds its eventual reads.
  void HandOver(size_t id, size_t client) { writes_[id].client = client; }

  // A query's first page, without filter or sort condition; or a whole scan.
  struct Read {
    size_t client = 0;
    api::Index index;
    std::optional<std::string> partition;  // A scan has none.
    api::QueryRequest query;               // A scan leaves it empty.
    Micros begun = 0;
  };
  // Fails the test if the writes do not explain the page.
  void Judge(const Read& read, const api::PageResult& page, Micros now);
  // A scan may miss or repeat an item only if its row may have moved meanwhile.
  void JudgeScan(const Read& read, const ItemList& items, Micros now);
  void DistrustClocks() { clocks_trusted_ = false; }  // Items may then expire late.

 private:
  using ItemKey = std::pair<std::string, int64_t>;
  struct Write {
    size_t client = 0;
    Micros begun = 0;
    Micros acknowledged = INT64_MAX;
    Micros committed = INT64_MAX;  // At the latest.
    bool refused = false;
  };
  struct Version {
    size_t write = 0;
    model::Item item;
  };

  static ItemKey KeyOf(const model::Item& item);
  static bool Binds(const Write& write, const Read& read);
  std::vector<const Version*> Possible(const Read& read, const ItemKey& key) const;
  // Whether all possible versions of the item have a row in the same place, and have not expired.
  bool Rests(const Read& read, const ItemKey& key, Micros now) const;
  void JudgeShown(const Read& read, const model::Item& shown, Micros now);
  // `last`: the keys of the row after which the next page begins, or null.
  void JudgeAbsent(const Read& read, const ItemKey& key, const model::Item* last, Micros now) const;

  // The first write stands for the empty table.
  std::vector<Write> writes_ = {{.acknowledged = 0, .committed = 0}};
  std::map<ItemKey, std::vector<Version>> versions_;
  bool clocks_trusted_ = true;
};

}  // namespace fastpath::sim
