// The conditions under which a table can be published and followed. A table that breaks one has a
// hazard: the application's statements would fail, or items would become wrong.
//
// Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/hybrid/postgres/families.h"

namespace fastpath::hybrid {

// Why a mapping is stopped. Programs read these names, so they never change.
namespace cause {
inline constexpr char kTable[] = "table";
inline constexpr char kColumns[] = "columns";
inline constexpr char kIdentity[] = "identity";
inline constexpr char kKey[] = "key";
inline constexpr char kUnsent[] = "unsent";
inline constexpr char kPublication[] = "publication";
inline constexpr char kTarget[] = "target";
inline constexpr char kLeft[] = "left";
}  // namespace cause

struct Hazard {
  std::string cause;
  std::string what;    // A sentence, without its full stop.
  std::string sql;     // Corrects it. Empty: `remedy` says what to do.
  std::string remedy;  // Empty: `what` says it.
  // Not empty: items may become wrong, but need not be. A mapping that had this hazard before the
  // pair knew it goes on, and the text identifies the hazard in its record.
  std::string doubt;
  // Not empty: a mapping that already runs with this shape goes on, even if the doubt is new.
  std::string shape;

  std::string Text() const;
};
using Hazards = std::vector<Hazard>;

// Hazards that make UPDATE and DELETE fail while the table is published.
Hazards UpdateHazards(const Publication& publication, const Family& family);
// Those, and hazards that keep changes of rows out of the stream, whatever the mapping is.
Hazards TableHazards(const Publication& publication, const Family& family);

// How a mapping uses a table.
struct TableUse {
  Names read;         // The columns on which its items depend.
  Names identifying;  // The columns that lead from a deleted or moved row to its items.
  // The items are made from a query's current rows. Otherwise they are made from the stream's rows,
  // and `identifying` has to be unique.
  bool queried = false;
};
Hazards UseHazards(const Publication& publication, const Family& family, const TableUse& use);

// The ids of the unique indexes that keep two rows from having equal values in `columns`.
std::vector<uint32_t> UniqueWithin(const Family& family, const Names& columns);
bool Has(const Names& names, const std::string& name);
Names NamesWithout(Names names, const Names& others);

}  // namespace fastpath::hybrid
