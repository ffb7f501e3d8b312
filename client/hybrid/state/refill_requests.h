// Keys whose rows the daemon should read again: an application found the row, but not its item.
// They are one item of the table `fastpath_pair`. Losing a request is harmless, since the next read
// repeats it. Never-change:
//
//   PAIR/refills   {keys: BS of mapped}
//   mapped := mapping's name "/" key part+        as in partition/model/key.h
//
// Threads: any. Ownership: the client outlives it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/hybrid/mapping/mapping.h"

namespace fastpath::hybrid {

std::string MappedKey(const std::string& mapping, const client::Key& key);
// Nothing: it is not a key of this mapping.
std::optional<client::Key> KeyOfMapped(const Mapping& mapping, std::string_view mapped);

// Whether the item has its row: by its id, or the mapping's mark, or any projected attribute.
bool HasRow(const BoundMapping& mapping, const client::Item& item);

class RefillRequests {
 public:
  static constexpr size_t kLimit = 1000;

  RefillRequests(client::Client& client, const std::string& pair);

  // CONDITION_FAILED: kLimit requests wait already.
  client::Operation<client::WriteAnswer> Add(const std::string& mapping, const client::Key& key,
                                             client::Milliseconds deadline) const;
  // Removes all requests, and returns their mapped keys. None if Fastpath does not answer.
  std::vector<std::string> Take() const;

 private:
  client::Client& client_;
  const client::Key key_;
};

}  // namespace fastpath::hybrid
