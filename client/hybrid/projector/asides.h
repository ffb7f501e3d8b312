// The rows that are set aside because no item can hold them (client/hybrid/DESIGN.md "Rows that
// Fastpath cannot hold"). The table `fastpath_pair` has a note of each. This class also keeps their
// names in memory, so that it knows which changes have to remove a note.
//
// Put and Settle of one row may overlap in any order. The call with the later position decides, and
// at equal positions the note stays.
//
// Threads: any. Ownership: as Projector's.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/hybrid/projector/aside_keys.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/retries.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class Asides {
 public:
  using Then = Timer::Work;
  using Moment = std::chrono::steady_clock::time_point;
  Asides(client::Client& client, Records& records, Retries& retries, Counters& counters)
      : client_(client), records_(records), retries_(retries), counters_(counters) {}

  // Reads the notes that exist. Call it again after another daemon may have changed them.
  absl::Status Open();
  // Writes a note. `then` runs once it is durable. Touch() is true at once. After `drop`, a note
  // that waits for room is given up.
  void Put(Aside aside, const std::stop_token& drop, Then then);
  // Fastpath has the whole row as of `position`, or its deletion: removes older notes of the row.
  // `names`: as BoundMapping::RowNames gives them.
  void Settle(const std::string& mapping, const std::vector<std::string>& names,
              const Position& position, Then then);

  // Call it before a row is written. True: it is set aside under one of these names.
  bool Touch(const std::string& mapping, const std::vector<std::string>& names);
  bool HasAny(const std::string& mapping);
  // The mapping's notes that are older than `before`, without reasons.
  std::vector<Aside> Before(const std::string& mapping, const Position& before);
  // As those of AsideKeys.
  std::optional<std::vector<uint64_t>> Hashes(const std::vector<std::string>& mappings);
  bool Meets(const std::vector<std::string>& mappings, const ReadReach& read);
  // Reads the older versions of the rows from the table, each once, and blocks. Until then a row
  // meets every read of an index. Requires that a barrier of the whole table has passed, in a round
  // that began at `round`. Aborted: a row has changed since, and needs a later round.
  absl::Status ReadItems(const std::string& table, const std::string& mapping, Moment round,
                         const std::stop_token& stop);

 private:
  using Name = std::pair<std::string, std::string>;  // The mapping, and NotedRow.
  struct Entry {
    Position noted;         // Of the latest Put.
    Position settled;       // Of the latest Settle.
    size_t writing = 0;     // Calls of Put that have not ended.
    bool admitted = false;  // It counts against the limit, and its note may be written.
    uint64_t written = 0;   // `writes_` when the last Put ended.
    KeyHashes key;
    Moment touched;  // The last note or write of the row began then.
  };

  Entry& NoteLocked(const Name& name, const Aside& note);
  void RemoveKeyLocked(const Name& name, const Entry& entry);
  bool HasUnread(const std::string& mapping);
  std::vector<std::pair<Name, client::Key>> NextUnread(const std::string& table,
                                                       const std::string& mapping, Moment round);
  void TakeItem(const Name& name, const api::Table& table, const std::optional<client::Item>& item,
                Moment round);
  void Admit(const Name& name, Aside aside, const std::stop_token& drop, Then then);
  void Write(const Name& name, Aside aside, Then then);
  void OnWritten(const Name& name, Then then);
  void Clear(std::vector<Name> names, const Position& position, Then then);
  void OnCleared(const Name& name, const Position& position);

  client::Client& client_;
  Records& records_;
  Retries& retries_;
  Counters& counters_;
  std::mutex mutex_;
  std::map<Name, Entry> entries_;
  AsideKeys keys_;         // Those of `entries_`.
  std::set<Name> unread_;  // The entries that have a KeyHashes::item.
  size_t admitted_ = 0;    // The other entries wait for room; the projector limits their number.
  absl::flat_hash_map<std::string, size_t> admitted_by_mapping_;
  uint64_t writes_ = 0;
};

}  // namespace fastpath::hybrid
