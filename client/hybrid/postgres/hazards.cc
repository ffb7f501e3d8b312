#include "client/hybrid/postgres/hazards.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

using Member = Family::Member;

constexpr int kRefusesUnsentIdentity = 18;  // The first major version that does.
constexpr char kWouldBeRefused[] =
    "so its updates and deletes would be refused once it is published";

// The members whose own replica identity decides what PostgreSQL logs for their rows.
std::vector<const Member*> Leaves(const Family& family) {
  std::vector<const Member*> leaves;
  for (const Member& member : family.members) {
    const bool reached = family.partitioned() || &member == &family.table();
    if (reached && member.kind == 'r' && member.logged) leaves.push_back(&member);
  }
  return leaves;
}

bool Identifies(const Member& member, const std::string& column) {
  return member.identity == 'f' || Has(member.identifying, column);
}

std::string UsingIndex(const Member& member) {
  return absl::StrCat("CREATE UNIQUE INDEX CONCURRENTLY, then ALTER TABLE ", member.Quoted(),
                      " REPLICA IDENTITY USING INDEX");
}

Hazard NoIdentity(const Member& member) {
  Hazard hazard{.cause = cause::kIdentity};
  if (member.deferred) {
    hazard.what = absl::StrCat("the primary key of ", member.Shown(),
                               " is DEFERRABLE and no replica identity, ", kWouldBeRefused);
    hazard.remedy = "replace it by a primary key that is not DEFERRABLE";
  } else if (member.identity == 'd') {
    hazard.what = absl::StrCat(member.Shown(), " has no primary key, ", kWouldBeRefused);
    hazard.sql =
        absl::StrCat("ALTER TABLE ", member.Quoted(), " ADD PRIMARY KEY (/* its columns */);");
  } else {
    hazard.what = absl::StrCat(member.Shown(), " has no replica identity, ", kWouldBeRefused);
    hazard.remedy = absl::StrCat("if it has a primary key, ALTER TABLE ", member.Quoted(),
                                 " REPLICA IDENTITY DEFAULT; otherwise ", UsingIndex(member));
  }
  return hazard;
}

// PostgreSQL refuses UPDATE and DELETE unless it can send the row's whole identity, and can judge
// the row filter by it.
std::optional<Hazard> UnsentIdentity(const Publication& publication, const Family& family,
                                     const Member& member) {
  const Family::Entry& entry = family.entry;
  bool refused = entry.columns && member.identity == 'f';
  for (const Family::Attribute& attribute : family.columns) {
    if (!Identifies(member, attribute.column.name)) {
      refused |= entry.filter && std::ranges::count(*entry.filter, attribute.number) > 0;
    } else if (entry.columns) {
      refused |= !publication.Sends(family, attribute);
    } else if (!publication.Sends(family, attribute) &&
               publication.server >= kRefusesUnsentIdentity) {
      return Hazard{.cause = cause::kIdentity,
                    .what = absl::StrCat("the replica identity of ", member.Shown(),
                                         " has the generated column \"", attribute.column.name,
                                         "\", ", kWouldBeRefused),
                    .remedy = absl::StrCat("give it an identity without that column: REPLICA ",
                                           "IDENTITY DEFAULT, or ", UsingIndex(member))};
    }
  }
  if (!refused) return std::nullopt;
  return Hazard{.cause = cause::kPublication,
                .what = absl::StrCat("the column list or row filter of the publication ",
                                     publication.name, " does not fit the replica identity of ",
                                     member.Shown(), ", so its updates and deletes are refused"),
                .remedy = "publish the table without it"};
}

std::optional<Hazard> Unsent(const Family& family, const Member& member) {
  const bool itself = &member == &family.table();
  Hazard hazard{.cause = itself ? cause::kTable : cause::kUnsent};
  if (member.schema == "fastpath_sql" || member.schema == "fastpath_rows") {
    hazard.what = absl::StrCat(member.Shown(), " is a copy of a table of Fastpath, and a mapping ",
                               "that read it back could feed on its own writes");
    hazard.remedy = "read that table in Fastpath itself";
  } else if (itself && member.kind != 'r' && member.kind != 'p') {
    hazard.what = absl::StrCat(member.Shown(), " cannot be followed: replication knows only ",
                               "ordinary and partitioned tables, no views or foreign tables");
  } else if (!itself && !family.partitioned()) {
    hazard.what = absl::StrCat(member.Shown(), " inherits from ", family.table().Shown(),
                               ", and its changes are not sent as those of that table");
    hazard.remedy = "use partitions in place of INHERITS, or map only tables without children";
  } else if (member.kind == 'f') {
    hazard.what = absl::StrCat("the partition ", member.Shown(),
                               " is a foreign table, so its changes are not sent");
    hazard.remedy = "detach it";
  } else if (!member.logged && (itself || member.kind == 'r')) {
    hazard.what = absl::StrCat(member.Shown(), " is unlogged, so its changes are not sent");
    hazard.sql = absl::StrCat("ALTER TABLE ", member.Quoted(), " SET LOGGED;");
  } else {
    return std::nullopt;
  }
  return hazard;
}

void AddEntryHazards(const Publication& publication, const Family& family, Hazards& hazards) {
  const std::string table = family.table().Shown();
  if (family.entry.filter) {
    hazards.push_back(
        {.cause = cause::kPublication,
         .what = absl::StrCat("the publication ", publication.name, " has a row filter on ", table,
                              ": rows that it ", "hides would stay in Fastpath as they were"),
         .remedy = "publish the table without one"});
  }
  if (!family.entry.ancestor.empty()) {
    hazards.push_back({.cause = cause::kPublication,
                       .what = absl::StrCat(table, " is a partition, and its changes are sent as ",
                                            "those of ", family.entry.ancestor),
                       .remedy = "map that table, or take it out of the publication"});
  }
}

// REPLICA IDENTITY of a partitioned table does not reach its partitions.
void AddPartitionHazards(const Family& family, const TableUse& use, Hazards& hazards) {
  const bool generated = std::ranges::any_of(family.columns, &Family::Attribute::generated);
  for (const Member* const member : Leaves(family)) {
    const auto sent = [&](const std::string& column) { return Identifies(*member, column); };
    if (std::ranges::all_of(use.identifying, sent)) continue;
    Hazard hazard{.cause = cause::kIdentity,
                  .what = absl::StrCat("the replica identity of ", member->Shown(), " lacks ",
                                       absl::StrJoin(use.identifying, " or "),
                                       ", so its deleted rows would not lead to their items")};
    if (generated || family.entry.columns) {
      hazard.remedy = UsingIndex(*member);
    } else {
      hazard.sql = absl::StrCat("ALTER TABLE ", member->Quoted(), " REPLICA IDENTITY FULL;");
    }
    hazards.push_back(std::move(hazard));
  }
}

}  // namespace

std::string Hazard::Text() const {
  if (sql.empty() && remedy.empty()) return AsUtf8(what);
  return AsUtf8(absl::StrCat(what, ". What to do: ", sql.empty() ? remedy : sql));
}

Names NamesWithout(Names names, const Names& others) {
  std::erase_if(names, [&](const std::string& name) { return Has(others, name); });
  return names;
}

bool Has(const Names& names, const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

std::vector<uint32_t> UniqueWithin(const Family& family, const Names& columns) {
  std::vector<uint32_t> ids;
  const auto within = [&](const std::string& column) { return Has(columns, column); };
  for (const Family::Unique& index : family.unique) {
    if (std::ranges::all_of(index.columns, within)) ids.push_back(index.id);
  }
  return ids;
}

Hazards UpdateHazards(const Publication& publication, const Family& family) {
  Hazards hazards;
  for (const Member* const member : Leaves(family)) {
    if (member->identity != 'f' && member->identifying.empty()) {
      hazards.push_back(NoIdentity(*member));
    } else if (std::optional<Hazard> hazard = UnsentIdentity(publication, family, *member)) {
      hazards.push_back(*std::move(hazard));
    }
  }
  return hazards;
}

Hazards TableHazards(const Publication& publication, const Family& family) {
  Hazards hazards;
  for (const Member& member : family.members) {
    if (std::optional<Hazard> hazard = Unsent(family, member))
      hazards.push_back(*std::move(hazard));
  }
  for (Hazard& hazard : UpdateHazards(publication, family)) hazards.push_back(std::move(hazard));
  AddEntryHazards(publication, family, hazards);
  return hazards;
}

Hazards UseHazards(const Publication& publication, const Family& family, const TableUse& use) {
  Hazards hazards;
  const Member& table = family.table();
  AddPartitionHazards(family, use, hazards);
  for (const Family::Attribute& attribute : family.columns) {
    const std::string& name = attribute.column.name;
    if (attribute.generated != 0 || publication.Sends(family, attribute) || !Has(use.read, name)) {
      continue;
    }
    hazards.push_back(
        {.cause = cause::kPublication,
         .what = absl::StrCat("the publication ", publication.name, " withholds the column \"",
                              name, "\" of ", table.Shown(), ", which the mapping reads"),
         .remedy = "publish the column, or leave it out of the mapping",
         .doubt = use.queried ? absl::StrCat("withheld ", table.id, " ", attribute.number) : ""});
  }
  if (!use.queried && UniqueWithin(family, use.identifying).empty()) {
    const std::string columns = absl::StrJoin(use.identifying, ", ");
    hazards.push_back(
        {.cause = cause::kKey,
         .what = absl::StrCat("no unique index keeps two rows of ", table.Shown(), " from having ",
                              "the same key (", columns, "), and such rows would share one item"),
         .remedy = "CREATE UNIQUE INDEX CONCURRENTLY on these columns; a DEFERRABLE constraint is "
                   "not enough",
         .doubt = absl::StrCat("key ", table.id, " ", columns)});
  }
  return hazards;
}

}  // namespace fastpath::hybrid
