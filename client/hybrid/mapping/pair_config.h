// The mapping file. cluster/manual/postgresql/MAPPINGS.md explains every key; mapping.h applies a
// mapping.
//
// Value types; thread-safe as values are.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/key_template.h"
#include "client/hybrid/mapping/query.h"
#include "client/hybrid/postgres/values.h"
#include "client/options.h"

namespace fastpath::hybrid {

inline constexpr size_t kMappingNameBytes = 64;
inline constexpr char kRowIdColumn[] = "row_id";
inline constexpr char kDraftVersionColumn[] = "draft_version";

// A `place` is "pair.toml:12:8", for later errors.

struct KeyRule {
  std::string attribute;
  KeyTemplate columns;
  Form form = Form::kNatural;  // Or kString, kNumber.
  std::string place;
};

struct AttributeRule {
  std::string attribute;
  std::string column;
  Form form = Form::kNatural;
  std::string place;
  // The name of a draft's column until a migration renames it. Records have only `column`, so the
  // migration changes none of them.
  std::string was = {};

  bool HasColumn(std::string_view name) const { return name == column || name == was; }
  std::vector<std::string> ColumnNames() const;  // `column`, and `was` if it is set.
};

// How long a Repository keeps an entity in memory.
struct CacheTimes {
  std::chrono::milliseconds fast{1'000};      // While it may miss other programs' writes.
  std::chrono::milliseconds slow{60'000};     // While the change stream is on time.
  std::chrono::milliseconds negative{1'000};  // The fact that there is no such entity.
};

// The settings of a mapping that are on only because its file does not name them (rows/choices.h).
struct Defaulted {
  bool protect = false;
  bool fresh = false;
};

struct Mapping {
  std::string name;
  std::string schema;  // `schema` and `table` are the parts of `from`, or a query's first table.
  std::string table;
  std::optional<Query> query;
  std::string time_zone;  // The query runs in it. Empty: none is named.
  std::string into;
  std::vector<KeyRule> key;  // The partition key, then the sort key if there is one.
  // If absent: every column is an attribute of its name, except those of `leave`; `as` has forms.
  std::optional<std::vector<AttributeRule>> attributes;
  std::vector<std::string> leave;
  std::vector<AttributeRule> as;  // Attribute and column have the same name.
  std::optional<AttributeRule> ttl;
  bool protect = false;
  bool atomic = false;
  std::string place;

  // The drafts: attributes that Fastpath leads. They are written to their columns, never projected.
  std::vector<AttributeRule> write_behind;
  std::vector<std::string> drafts_of_table;  // Of all mappings with this `into`: sorted, each once.
  std::vector<std::string> marks_of_table;   // Likewise their `exists` attributes.
  std::chrono::milliseconds write_every{500};
  uint64_t owed_limit_bytes = 0;  // 0: the store's default.

  // Each of these may be empty.
  std::string expires;      // A TTL attribute that programs set. Never together with `ttl`.
  std::string exists;       // An attribute that is true in the item of every projected row.
  std::string row_version;  // A projected integer column that counts the edits of its row.
  CacheTimes cache;

  static constexpr bool seed_drafts = true, delete_ends_drafts = true;  // No file turns them off.
  bool await_restore = false;  // Its table in Fastpath is not made again after a deletion.
  // Consistent reads of its table see all commits. The mappings of a table agree in this.
  bool fresh = false;
  std::string pair;  // The name of the file's slot.
  // Whether columns that are named like secrets stay out, unless the mapping names them. If it is
  // not set, they do, but for those that a query names.
  std::optional<bool> leave_secrets = {};
  bool shared_table = false;  // Other pairs may write its table, with other keys.
  Defaulted defaulted = {};
  // Not from the file: the columns of `leave` that were dropped, with the numbers that they had.
  std::map<std::string, int> dropped = {};
  // Whether a deleted row's key can get another row. Only a repository reads it, for snapshots.
  std::optional<bool> keys_reused = {};
  // With drafts, these columns tell which row it is, and which save it has.
  std::string row_id = kRowIdColumn;
  std::string draft_version = kDraftVersionColumn;
  std::vector<std::string> id_columns_of_table = {};  // All mappings of `from` add theirs.

  const std::string& ttl_attribute() const { return ttl ? ttl->attribute : expires; }
  std::string FreshPair() const { return fresh ? pair : ""; }  // As its table must have it.
  bool has_drafts() const { return !write_behind.empty(); }
  // For fresh reads, or for saves on items that lack their row.
  bool HasBarriers() const { return fresh || has_drafts(); }
  bool WritesColumnBehind(std::string_view column) const;
  bool IsIdColumn(std::string_view column) const;  // Such a column is not projected by default.
  // The columns of the drafts by all their names, and the two columns above. Empty without drafts.
  std::vector<std::string> DraftColumns() const;
};

bool HasDrafts(const std::vector<Mapping>& mappings);

// The SQL copy of a table takes these (cluster/manual/postgresql/SQL.md). Each list is sorted.
struct SqlChoice {
  struct Keys {  // Each is a whole text, or its beginning and a final *.
    std::string pk = "*";
    std::string sk = "*";

    auto operator<=>(const Keys&) const = default;
  };
  std::vector<Keys> keys = {};          // Empty: all items.
  std::vector<std::string> leave = {};  // Names or paths of attributes.
  std::vector<std::string> keep = {};   // Likewise. They are no secrets, whatever their names say.
  bool leave_secrets = true;

  bool whole() const { return keys.empty() && leave.empty() && !leave_secrets; }
  bool operator==(const SqlChoice&) const = default;
};

std::string SectionOfSqlChoice(const std::string& table);  // "[sql.table.orders]"

struct PairConfig {
  struct Postgres {
    std::string url;  // libpq's. One from a variable may hold a password, so never show it.
    std::string password_file;
    std::string slot = "fastpath";
    std::string publication = "fastpath";
    // Accepts a server that would keep log for the slot until its disk is full.
    bool unlimited_wal = false;
  };
  struct Http {
    std::string listen = "127.0.0.1:7490";  // Empty: nowhere.
  };
  // The daemon's verification in the background.
  struct Verify {
    uint64_t rows_per_second = 1000;  // Rows and items of all mappings together. 0: it is off.
    uint64_t pause_seconds = 30;      // Between two rounds of one mapping.
    bool repair = false;              // Also repairs mappings that are not protected.
    bool names_rate = false;  // The file sets the rate. Otherwise a budget of time applies too.

    bool operator==(const Verify&) const = default;
  };
  // Tables of Fastpath that get a copy in PostgreSQL (cluster/manual/postgresql/SQL.md).
  struct Sql {
    bool present = false;  // The file has the section.
    std::vector<std::string> tables;
    std::string url;  // These two are those of `postgres`, unless the section has a url.
    std::string password_file;
    std::map<std::string, SqlChoice> choices = {};  // Of the tables that have a section.

    SqlChoice ChoiceOf(const std::string& table) const;
    bool operator==(const Sql&) const = default;
  };
  Postgres postgres;
  client::Options fastpath;
  Http http;
  std::vector<Mapping> mappings;  // Can be empty: `init` adds them.
  Verify verify;
  Sql sql = {};

  // Such a file needs no slot, no publication and no state in Fastpath.
  bool OnlySql() const { return sql.present && mappings.empty(); }
};

// The text is UTF-8, also with a byte order mark and CRLF. `file`: its name, for errors.
// InvalidArgument: the first error, with file, line, column and a remedy.
absl::StatusOr<PairConfig> ParsePairConfig(std::string_view text, const std::string& file);

}  // namespace fastpath::hybrid
