// Fastpath through its own client library. The client multiplexes: lanes are
// callers that share `connections` clients, each with a thread and one connection
// per node, as the callers inside one program would.
#pragma once

#include <string>
#include <vector>

#include "bench/generator/target.h"

namespace fastpath::bench {

// The kind of write.
enum class Work {
  kPut,             // Puts a whole item.
  kConditionalPut,  // The same, on a condition that holds.
  kProject,         // Projects a row of another store, newer than all earlier ones.
  kCount,           // Adds 1 to a number.
  kTransact,        // Puts two items of two groups, both or none.
  kTransactGroup,   // Puts two items of one group, both or none: one key of two tables.
};

// The kind of read. Each must find exactly its item.
enum class ReadBy {
  kGet,
  kQuery,       // Of the table, by its partition key.
  kIndexQuery,  // Of the first index. Requires that no write has changed the index keys.
};

struct FastpathOptions {
  std::vector<std::string> endpoints = {"127.0.0.1:7400"};
  size_t connections = 1;
  bool blocking = false;  // Each lane is a thread that makes blocking calls.
  bool busy_poll = true;  // As the client's default. False: a waiting thread sleeps at once.
  bool eventual = false;  // Reads that any replica may answer.
  Work work = Work::kPut;
  bool tokens = false;  // Each transaction has its own token, as with an AWS SDK.
  ReadBy read_by = ReadBy::kGet;
  std::string table = "bench";
  bool sort_key = false;           // A new table gets the sort key "s". Only for MakeGateway.
  size_t texts = 0;                // Likewise: the value is split into the texts "t1" and so on.
  size_t indexes = 0;              // Global: "by_g1" on the attribute "g1", and so on.
  bool keys_only_indexes = false;  // Otherwise they hold whole items.
  bool async_indexes = false;
  size_t index_attributes = 0;  // Items have so many of these attributes, even without the indexes.
  bool change_index_keys = false;  // Each put has new values for them.

  std::string other_table() const { return table + "2"; }  // Only kTransactGroup uses it.
};

absl::StatusOr<std::unique_ptr<Target>> MakeFastpath(const FastpathOptions& options, size_t lanes,
                                                     bool create);

}  // namespace fastpath::bench
