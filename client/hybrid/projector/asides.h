// The rows that are set aside because no item can hold them (client/hybrid/DESIGN.md "Rows that
// Fastpath cannot hold"). The table `fastpath_pair` has a note of each. This class also keeps their
// names in memory, so that it knows which changes have to remove a note.
//
// Threads: any. Ownership: as Projector's.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/projector/retries.h"

namespace fastpath::hybrid {

class Asides {
 public:
  using Then = Timer::Work;
  Asides(Records& records, Retries& retries, Counters& counters)
      : records_(records), retries_(retries), counters_(counters) {}

  // Reads the notes that exist.
  absl::Status Open();
  // Writes a note. `then` runs once it is durable.
  void Put(Aside aside, Then then);
  // Fastpath has taken a change of the row at `position`: removes older notes of the row. `names`:
  // as BoundMapping::RowNames gives them.
  void Settle(const std::string& mapping, const std::vector<std::string>& names,
              const Position& position, Then then);

 private:
  struct Entry {
    bool writing = false;
    Position settled;  // Of the latest Settle while the note was being written.
  };

  void Write(Aside aside, Then then);
  void Clear(std::vector<std::string> names, const Position& position, Then then);

  Records& records_;
  Retries& retries_;
  Counters& counters_;
  std::mutex mutex_;
  absl::flat_hash_map<std::string, Entry> entries_;  // By Records::AsideName.
};

}  // namespace fastpath::hybrid
