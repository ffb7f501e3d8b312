// The last commit that changed each published table. The daemon notes it from the replication
// stream, and shows it at GET /changes. Caches of reports read it to drop outdated results.
//
//   {"stream": "ID", "tables": {"OID": "16/B374D848", ...}}
//
// Never-change: applications of other releases read this text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

// Value type.
struct LastCommits {
  // A new id means that any table may have changed, and that positions may be of another server.
  std::string stream;
  std::map<uint32_t, Lsn> tables;  // By OID; changes of a partition count for the published table.

  static std::optional<LastCommits> Parse(std::string_view json);
};

// The daemon's side. Threads: any.
class CommitNotes {
 public:
  // Past this number a new stream id replaces the notes, so that HttpGet can read the whole text.
  static constexpr size_t kTablesLimit = 1500;

  void BeginStream();
  void Note(uint32_t table, Lsn commit);
  std::string Json() const;

 private:
  mutable std::mutex mutex_;
  LastCommits changes_;
};

}  // namespace fastpath::hybrid
