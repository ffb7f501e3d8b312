#include "client/batch.h"

#include <utility>

namespace fastpath::client {

WriteBatch& WriteBatch::Put(std::string table, Item item) {
  writes_.push_back(PutItem{std::move(table), std::move(item)});
  return *this;
}

WriteBatch& WriteBatch::Delete(Key key) {
  writes_.push_back(std::move(key));
  return *this;
}

}  // namespace fastpath::client
