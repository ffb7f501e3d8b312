// Finds what a person should know before a table gets the columns for its drafts. It only reads.
//
// Threads: the connection's.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct IdMigration {
  bool done = false;         // The table has both columns.
  std::string triggers;      // These two are lists of names. The application's triggers on UPDATE.
  std::string publications;  // The table's, but for the pair's own.

  std::vector<std::string> Notes(bool batches) const;  // Sentences, without their full stops.
};

absl::StatusOr<IdMigration> ReadIdMigration(Postgres& postgres, const Mapping& mapping,
                                            const std::string& own_publication);

}  // namespace fastpath::hybrid
