// Follows the stream of one copy of the table, and judges its records. They show every state that
// the copy has had, so a fault is found even if a later write hides it:
//
// - Each record begins with the item that the previous one left.
// - Each item comes from writes of the ledger, and replaces only an earlier write.
// - An item goes only by a later deletion, or by an expiry that has passed in this region.
// - The cause is CLIENT for this region's writes. Otherwise it is CONFLICT exactly if the write had
//   not seen the item that it replaces.
//
// Threads: one. Ownership: the ledger outlives it, and it lives until the world stops running.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/regions/ledger.h"
#include "tests/sim/regions/world.h"

namespace fastpath::sim {

class StreamCheck {
 public:
  // `whole`: the table is still empty.
  StreamCheck(SimRegion& region, CopyId copy, Ledger* ledger, bool whole);

  void Stop() { stopped_ = true; }
  // A key for which the records so far end with another item than this. Empty: there is none.
  std::string KeyThatDiffers(const SimRegion::Items& items) const;
  // Gives the ledger the stamps of this region's writes, also of those without an answer.
  void CompleteLedger();
  // Fails the test for the first wrong record since the last call.
  void Judge();

  std::vector<api::StreamRecord> RecordsOf(const std::string& key) const;
  uint64_t conflicts() const { return conflicts_; }
  bool whole() const { return whole_; }  // It has read every record of the copy.

 private:
  struct Past {
    uint64_t stamp = 0;      // The present state's write is not earlier.
    WriteNumber writer = 0;  // The last one that an item has shown.
  };

  void Read(uint32_t shard, std::optional<uint64_t> after, Micros pause = 0);
  void Take(const api::StreamRecord& record);
  std::string FaultOf(const api::StreamRecord& record, Past& past) const;
  std::string FaultOfRemoval(const api::StreamRecord& record, const Past& past) const;
  std::string FaultOfCause(const api::StreamRecord& record, const Written& write) const;

  const std::string region_;
  const CopyId copy_;
  Ledger& ledger_;
  const std::unique_ptr<ClientHost> host_;
  bool whole_;
  bool stopped_ = false;
  std::map<std::string, std::string> images_;  // By key, since the last gap.
  std::map<std::string, Past> pasts_;
  std::vector<api::StreamRecord> records_;
  size_t judged_ = 0;
  uint64_t conflicts_ = 0;
};

}  // namespace fastpath::sim
