// A caller that commits a change of a row, and then reads the row back. It calls DynamoDB's API
// with boto3's headers and signature, on a connection that stays open.
//
// Threads: one at a time. Ownership: the items outlive it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "bench/generator/sdk_callers.h"
#include "bench/join/items.h"
#include "bench/join/shop.h"

namespace fastpath::bench {

class Saver : SdkCallers, Listener {
 public:
  struct Options {
    std::string url;
    std::string pair;  // The daemon's HTTP address. Empty: the row is read back by SQL.
    uint16_t gateway_port = 0;
    std::string gateway_keys;
  };

  // The items name the table, and count failed and stale reads. Unless they are fresh, each read
  // follows a request to the daemon's /wait.
  Saver(const Options& options, Items& items);

  // False: the read failed or was stale.
  bool SaveAndRead(uint64_t id);

 private:
  bool AwaitPosition();
  void Begin(size_t lane, const Operation& operation) override;
  void Ended(size_t lane, Ending ending, std::string_view why) override;

  const std::string pair_;
  Items& items_;
  Database database_;
  std::optional<Ending> ending_;  // Empty while a GetItem is in flight.
};

}  // namespace fastpath::bench
