// ReturnItemCollectionMetrics. An item collection is the items of one partition key, with their
// rows in local indexes. Only tables with a local index have collections.
//
// Threads: the gateway's. An object lives within its handler.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "node/gateway/wire/call.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

class ItemCollections {
 public:
  // A single write reports one collection. Batches and transactions report a list for each table.
  enum class Form { kSingle, kByTable };

  ItemCollections(Call& call, Form form);

  // Notes the collection that a write changes, if the caller asked for metrics. `Write` is a
  // WriteRequest or a TransactItem that matches its table's schema.
  template <class Write>
  void Add(const Write& write) {
    if (!wanted_) return;
    if (write.has_put()) Note(write.table(), write.put().item(), {});
    if (write.has_update()) Note(write.table(), {}, write.update().key().partition());
    if (write.has_delete_()) Note(write.table(), {}, write.delete_().key().partition());
  }

  // Replaces Call::TakeEnd. If the response is a success, the result measures the collections and
  // adds ItemCollectionMetrics to it. A collection that cannot be measured is left out.
  Call::End TakeEnd();

 private:
  // Takes either an encoded item or the encoded value of its partition key.
  void Note(const std::string& name, std::string_view item, std::string_view partition);

  Call& call_;
  const Form form_;
  const bool wanted_;
  // By table and partition key: the JSON of ItemCollectionKey.
  std::map<std::pair<std::string, std::string>, std::string> keys_;
};

}  // namespace fastpath::node::gateway
