// The publication: the tables that PostgreSQL puts into the stream. The pair adds only tables that
// it has proved safe, because nobody can update a published table without a replica identity.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Whether the stream tells all changes of the table, under the table's own name.
bool IsPublished(const Publication& publication, const Family& family);

// The statement that makes the publication with these tables, or adds them to it.
std::string PublishSql(const Publication& publication, const std::vector<const Family*>& tables);
// The statement that lets it tell all changes.
std::string CompleteSql(const Publication& publication);

struct Mended {
  bool changed = false;
  bool locked = false;  // Another session's lock prevented a change. It may work soon.
  // Why wanted tables are not published, by their ids, with the SQL that the owner has to run.
  std::map<uint32_t, std::string> refusals;
  std::vector<std::string> harms;  // Published tables whose UPDATEs fail, and that stay published.
};
// Takes tables out of the pair's own publication if it breaks their UPDATEs. Then makes the
// publication, or lets it tell all changes, and adds the `wanted` tables. Another role may own a
// publication that needs no change. `catalogue` has the wanted and the listed tables.
//
// Call this before the replication slot is made: a slot never finds a younger publication.
// Unless it is `patient`, it hardly waits for a lock.
absl::StatusOr<Mended> MendPublication(Postgres& postgres, const Catalogue& catalogue,
                                       const std::set<uint32_t>& wanted, bool patient);

}  // namespace fastpath::hybrid
