// The decoded messages of PostgreSQL's logical replication: transactions and the rows that they
// changed. pgoutput.h makes these values, mapping/mapping.h turns rows into items.
//
// Thread-safe as values are.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

// One column's value as PostgreSQL prints it.
struct Datum {
  enum class Kind : uint8_t {
    kNull,
    kUnchanged,  // A large value that the change did not touch; it is not sent.
    kText,
  };
  Kind kind = Kind::kNull;
  std::string text;

  static Datum Of(std::string value) { return {Kind::kText, std::move(value)}; }
  static Datum Unchanged() { return {Kind::kUnchanged, {}}; }
  bool operator==(const Datum&) const = default;
};
using Row = std::vector<Datum>;  // One for each column of its relation.

struct Column {
  std::string name;
  uint32_t type = 0;      // pg_type's OID; a domain's own.
  int32_t modifier = -1;  // As in varchar(10); -1: none.
  bool key = false;       // Part of the replica identity.
  bool operator==(const Column&) const = default;
};

// Describes the rows that follow in the stream. Decode a row by the latest Relation with its id
// that came on this connection, never by today's catalogue.
struct Relation {
  uint32_t id = 0;
  std::string schema;
  std::string name;
  char identity = 'd';  // d: primary key, i: an index, f: the whole row, n: none.
  std::vector<Column> columns;
  std::string query;           // Not empty: the rows are those of this query, not of a table.
  std::string time_zone = {};  // The query runs in it. Empty: UTC.
  bool operator==(const Relation&) const = default;
};

struct Begin {
  Lsn commit = 0;         // Where the commit record is. It orders transactions.
  int64_t committed = 0;  // Microseconds since the Unix epoch, by the server's clock.
  uint32_t transaction = 0;
};
struct Commit {
  Lsn commit = 0;
  Lsn end = 0;  // Acknowledged to PostgreSQL once the whole transaction is in Fastpath.
  int64_t committed = 0;
};
struct RowChange {
  enum class Kind : uint8_t { kInsert, kUpdate, kDelete };
  Kind kind = Kind::kInsert;
  uint32_t relation = 0;
  // The row before the change. Every delete has it, and an update if it changed the key or if the
  // replica identity is the whole row. With `old_is_key` the other columns are kNull without
  // meaning.
  std::optional<Row> old;
  bool old_is_key = false;  // `old` has only the columns of the key.
  Row now;                  // Empty: a delete.
};
struct Truncate {
  std::vector<uint32_t> relations;
};
struct TypeName {
  uint32_t id = 0;  // Of a domain; `name` is its base type's then.
  std::string schema;
  std::string name;
};
struct Origin {
  Lsn commit = 0;
  std::string name;
};
using Message = std::variant<Begin, Commit, Relation, TypeName, RowChange, Truncate, Origin>;

}  // namespace fastpath::hybrid
