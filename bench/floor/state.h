// The floor's state: nothing, a hash table in memory, or RocksDB without its write-ahead log.
// RocksDB gets one Get and one Put per operation, and one write batch per batch.
#pragma once

#include <memory>
#include <string>
#include <string_view>

namespace fastpath::bench {

class FloorState {
 public:
  virtual ~FloorState() = default;
  virtual void Put(std::string_view key, std::string_view value) = 0;
  virtual void EndBatch() = 0;  // Makes the batch's puts readable.
  virtual bool Get(std::string_view key, std::string* value) = 0;
};

// `kind` is none, hash or rocks (stored in `folder`). Returns null for any other kind.
std::unique_ptr<FloorState> MakeFloorState(std::string_view kind, const std::string& folder);

}  // namespace fastpath::bench
