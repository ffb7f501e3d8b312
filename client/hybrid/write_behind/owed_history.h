// Keeps in PostgreSQL the witnesses of the pages that one table's whole rows came from. So
// write-behind notices that Fastpath runs on older disks, and knows which versions may be from the
// lost history.
//
// The rows are in fastpath_pair.versions, where the pair's role may already write. Never-change:
//
//   target  := "fastpath:history:" table
//   key     := {first bucket, last bucket, "reign" | "stamp" | "parted" | "lost"}
//   version := the value
//
// Threads: the connection's; calls block.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Stamps that both histories may have used. Both are 0 if no history was lost.
struct LostStamps {
  uint64_t parted = 0;
  uint64_t last = 0;  // The lost history gave PostgreSQL no higher version.
};

inline std::string HistoryTarget(const std::string& table) { return "fastpath:history:" + table; }

class OwedHistory {
 public:
  explicit OwedHistory(std::string table) : table_(std::move(table)) {}

  // Judges the saved witnesses, and saves those of the pages that have rows. Call it outside a
  // transaction, before the rows are committed. Idle pages of known reigns cost no call.
  absl::Status Note(client::Client& client, Postgres& postgres,
                    const std::vector<const client::OwedPage*>& pages);
  LostStamps LostBefore(const client::OwedPage& page) const;

 private:
  using Buckets = std::pair<uint32_t, uint32_t>;
  struct Entry {
    uint64_t reign = 0;  // 0: its witness has failed.
    uint64_t stamp = 0;
    LostStamps lost;
  };

  absl::Status Load(Postgres& postgres);
  absl::Status Judge(client::Client& client, Postgres& postgres,
                     const std::vector<Buckets>& groups);
  absl::Status Save(Postgres& postgres, const std::map<Buckets, Entry>& changed);

  std::string table_;
  std::map<Buckets, Entry> saved_;        // One for each id that has owed rows.
  std::map<Buckets, api::Witness> last_;  // From each group's last page.
};

}  // namespace fastpath::hybrid
