// Reads the rows of PostgreSQL's catalogue that decide what the stream tells of a table. A family
// is a table with its partitions and inheriting tables, however deep. hazards.h judges families,
// and projector/fingerprint.h compares them.
//
// The queries lock no table of the application. So they never wait for a migration, and no
// migration waits for them.
//
// A `version` is the xmin of a catalogue row. Every change of the row gives it another one, also a
// change that was undone. VACUUM and ANALYZE do not.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

using Names = std::vector<std::string>;

// A table's triggers fire in the order of their names, and a guard must see the final row.
inline constexpr char kDraftGuardPrefix[] = "zz_fastpath_drafts_";

struct Family {
  struct Member {
    uint32_t id = 0;
    std::string schema;
    std::string name;
    char kind = 'r';  // r: holds rows, p: partitioned, f: foreign; others are no tables.
    bool logged = true;
    char identity = 'd';    // As Relation's.
    uint32_t file = 0;      // TRUNCATE and every rewrite give it another one.
    std::string link;       // The versions of the rows that attach it to the table.
    bool born = false;      // It has been a partition of the table since it was made.
    Names identifying;      // The columns of its identity's index, if PostgreSQL can use one.
    bool deferred = false;  // Its primary key is DEFERRABLE.

    std::string Shown() const;   // public.orders
    std::string Quoted() const;  // "public"."orders"
    bool operator==(const Member&) const = default;
  };
  struct Attribute {
    int number = 0;
    Column column;            // Without `key`.
    char generated = 0;       // s: stored, v: virtual.
    bool required = false;    // NOT NULL.
    bool filled = false;      // Old rows got a default when the column was added.
    uint32_t default_id = 0;  // Of its default or expression. ALTER TYPE makes a new one.
    std::string version;
    std::string definition;                     // The fields of its composite types.
    std::map<std::string, std::string> labels;  // The versions of its enums' labels: "16401:paid".
    bool operator==(const Attribute&) const = default;
  };
  // A unique index over all rows that is checked at once.
  struct Unique {
    uint32_t id = 0;  // Of its constraint if it has one, since that outlasts REINDEX CONCURRENTLY.
    Names columns;
    bool operator==(const Unique&) const = default;
  };
  // A trigger that guards the drafts of a mapping, on one member. The first three are its
  // arguments.
  struct Guard {
    std::string pair;
    std::string mapping;
    std::string digest;
    uint32_t member = 0;
    bool fires = false;
    std::string version;

    bool operator==(const Guard&) const = default;
  };

  // The table's place in the publication.
  struct Entry {
    std::string id;       // Another one after the table has left and come back. Empty: none.
    bool listed = false;  // By its name, not by its schema or as one of all tables.
    std::optional<std::vector<int>> columns;  // Its column list.
    std::optional<std::vector<int>> filter;   // The columns of its row filter.
    std::string ancestor;                     // A published table of which it is a partition.
    bool operator==(const Entry&) const = default;
  };

  std::vector<Member> members;     // The table itself comes first.
  std::vector<Attribute> columns;  // In their order, without dropped ones.
  int last_column = 0;             // The highest number that a column ever had.
  std::vector<Unique> unique;
  std::vector<Guard> guards;
  std::string name_version;
  uint32_t toast =
      0;  // Its table of large values. ALTER TYPE makes a new one; VACUUM FULL does not.
  Entry entry;
  bool is_partition = false;  // The table itself is one.

  const Member& table() const { return members.front(); }
  bool partitioned() const { return table().kind == 'p'; }
  const Member* Find(uint32_t id) const;
  bool operator==(const Family&) const = default;
};

struct Publication {
  std::string name;
  int server = 0;        // The server's major version.
  std::string id;        // Changes with its operations and options. Empty: it does not exist.
  bool own = false;      // The connection's role is its owner.
  bool wide = false;     // It has all tables, or all of a schema.
  bool complete = true;  // It tells inserts, updates, deletions and truncations.
  bool via_root = true;
  bool generated = false;  // It sends stored generated columns.

  bool Sends(const Family& family, const Family::Attribute& attribute) const;
  bool operator==(const Publication&) const = default;
};

struct Catalogue {
  Publication publication;
  std::vector<Family> families;
  std::map<std::string, std::string> functions;  // The versions of all functions of a name.

  const Family* Find(const std::string& schema, const std::string& name) const;
  bool operator==(const Catalogue&) const = default;
};

struct CatalogueWish {
  std::string publication;
  std::string tables;   // An SQL condition on pg_class c and pg_namespace n.
  bool listed = false;  // Also the tables that the publication lists.
  Names functions;
};

// Reads in a transaction of its own.
absl::StatusOr<Catalogue> ReadCatalogue(Postgres& postgres, const CatalogueWish& wish);
// Reads in the snapshot of the open transaction.
absl::StatusOr<Catalogue> ReadCatalogueInSnapshot(Postgres& postgres, const CatalogueWish& wish);

}  // namespace fastpath::hybrid
