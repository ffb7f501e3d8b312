// Computes how far Fastpath has the stream: for each mapping, and for all together. Only the latter
// may be acknowledged to PostgreSQL. It is the end of the last transaction before which Fastpath
// has every row, or the position of a later keepalive.
//
// PostgreSQL never sends anything before an acknowledged position again. client/hybrid/DESIGN.md
// "Acknowledging" has the reasons for the exact position.
//
//   progress.Begin(committed_us);   // ticket 7
//   progress.Sent(7, "orders");     // A row is on its way.
//   progress.Commit(end);           // All other mappings have everything up to `end`.
//   progress.Written(7, "orders");
//   progress.confirmed() == end
//
// Pure. One owner at a time. Memory: an entry for each transaction with an unwritten row, plus one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

class Progress {
 public:
  using Ticket = uint64_t;
  // A mapping with unwritten changes, which are its backlog.
  struct Late {
    std::string mapping;
    Lsn served = 0;
    int64_t since_us = 0;  // The commit time of the oldest one.
    uint64_t written = 0;  // Grows with each written change.
  };
  static constexpr size_t kBacklogLimitBytes = 48u << 20;
  static constexpr size_t kAllBacklogsLimitBytes = 2 * kBacklogLimitBytes;

  // Begins a transaction, whose rows follow. Only one is open at a time. `committed_us`: its commit
  // time, since the Unix epoch.
  Ticket Begin(int64_t committed_us = 0);
  // A change of the open transaction is on its way, and takes `bytes` of memory until it is
  // written. Both return whether Behind(mapping) has changed.
  bool Sent(Ticket ticket, const std::string& mapping = {}, size_t bytes = 0);
  bool Written(Ticket ticket, const std::string& mapping = {}, size_t bytes = 0);
  // A copy will bring the mapping's changes so far, and those of the open transaction.
  void Forget(const std::string& mapping);
  // The open transaction is complete. `end`: where the next one can begin.
  void Commit(Lsn end);
  // The server has sent everything that ends before `position`.
  void Keepalive(Lsn position);

  Lsn received() const { return received_; }
  Lsn confirmed() const { return idle() ? received_ : entries_.begin()->second.before; }
  // The position up to which the mapping has everything. Nothing: it has all that was received.
  std::optional<Lsn> Behind(const std::string& mapping) const;
  std::vector<Late> late() const;
  // The backlog that has to shrink before `mapping` gets another change: its own, or the largest.
  std::optional<Late> InTheWayOf(const std::string& mapping) const;
  // Everything received has been written.
  bool idle() const { return entries_.empty(); }
  size_t entries() const { return entries_.size(); }
  // The commit time of the oldest transaction with an unwritten row. 0: there is none.
  int64_t waiting_since_us() const { return idle() ? 0 : entries_.begin()->second.committed_us; }

 private:
  struct Entry {
    uint64_t holders = 0;  // Mappings with unwritten changes, and one more until the commit.
    Lsn before = 0;        // Everything up to here came before this transaction.
    int64_t committed_us = 0;
  };
  struct Part {
    std::map<Ticket, uint64_t> unwritten;
    size_t bytes = 0;
    uint64_t written = 0;
    Ticket forgotten = 0;  // Changes up to this transaction do not count.
  };

  void Release(Ticket ticket);
  Late LateOf(const std::string& mapping, const Part& part) const;

  std::map<Ticket, Entry> entries_;
  absl::flat_hash_map<std::string, Part> parts_;
  Ticket last_ = 0;
  bool open_ = false;
  Lsn received_ = 0;
  size_t bytes_ = 0;
};

}  // namespace fastpath::hybrid
