#include "client/table.h"

#include <utility>

namespace fastpath::client {

TableDefinition::TableDefinition(std::string name, std::string partition_key, api::KeyType type) {
  table_.set_name(std::move(name));
  table_.mutable_partition_key()->set_name(std::move(partition_key));
  table_.mutable_partition_key()->set_type(type);
}

TableDefinition& TableDefinition::SortKey(std::string attribute, api::KeyType type) {
  table_.mutable_sort_key()->set_name(std::move(attribute));
  table_.mutable_sort_key()->set_type(type);
  return *this;
}

TableDefinition& TableDefinition::Ttl(std::string attribute) {
  table_.set_ttl_attribute(std::move(attribute));
  return *this;
}

TableDefinition& TableDefinition::Index(api::Index index) {
  *table_.add_indexes() = std::move(index);
  return *this;
}

TableDefinition NewTable(std::string name, std::string partition_key, api::KeyType type) {
  return {std::move(name), std::move(partition_key), type};
}

}  // namespace fastpath::client
