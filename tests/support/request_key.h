// Makes the key by which a request names an item. The function is pure.
#pragma once

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::model {

// The errors are those of KeyOfItem.
inline absl::StatusOr<api::Key> RequestKeyOfItem(const api::Table& table, const Item& item) {
  if (const auto valid = KeyOfItem(table, EncodeItem(item)); !valid.ok()) return valid.status();
  api::Key key;
  key.set_partition(EncodeValue(*item.Find(table.partition_key().name())));
  if (!table.sort_key().name().empty())
    key.set_sort(EncodeValue(*item.Find(table.sort_key().name())));
  return key;
}

}  // namespace fastpath::model
