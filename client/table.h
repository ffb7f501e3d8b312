// Defines a table for Client::EnsureTable and Client::CreateTable.
//
//   NewTable("books", "id", api::S)
//   NewTable("orders", "user", api::S).SortKey("placed", api::N).Ttl("expires")
//       .Index(GlobalIndex("by_status", "status", api::S))
//
// For other settings, convert the definition to an api::Table. Value type.
#pragma once

#include <string>

#include "client/index.h"
#include "partition/api.pb.h"

namespace fastpath::client {

namespace api = ::fastpath::api;  // For programs that use this namespace.

class TableDefinition {
 public:
  TableDefinition(std::string name, std::string partition_key, api::KeyType type);

  TableDefinition& SortKey(std::string attribute, api::KeyType type);
  // An item expires at the time in this attribute: a time point, or seconds since the Unix epoch.
  TableDefinition& Ttl(std::string attribute);
  TableDefinition& Index(api::Index index);

  operator api::Table() const { return table_; }  // NOLINT: implicit

 private:
  api::Table table_;
};

TableDefinition NewTable(std::string name, std::string partition_key, api::KeyType type);

}  // namespace fastpath::client
