#include "client/hybrid/setup/check_tables.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/mapping/limits.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/proof.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/setup/publication.h"
#include "client/hybrid/setup/table_pattern.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kUnmappedTablesShown = 50;

constexpr char kRightsQuery[] = R"(
SELECT c.oid, pg_get_userbyid(c.relowner), pg_has_role(c.relowner, 'USAGE'),
  has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'),
  row_security_active(c.oid),
  coalesce((SELECT pg_has_role(pubowner, 'USAGE') FROM pg_publication
    WHERE pubname = $publication$), false)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE $tables$)";

constexpr char kLaterChanges[] =
    "PostgreSQL refuses SET UNLOGGED of a published table, and SET EXPRESSION of its virtual "
    "generated columns: drop such a column and add it again. If a migration leaves a table without "
    "a usable replica identity, its UPDATE and DELETE fail until it is taken out of the "
    "publication; a running pair does that if it owns the publication";

// The settings of a table go by the names of attributes, whatever key an item has.
void NoteOtherEntities(const BoundMapping& bound, Names& notes) {
  const Mapping& mapping = bound.mapping();
  const auto has_prefix = [](const KeyRule& rule) { return !rule.columns.prefix().empty(); };
  if (std::ranges::none_of(mapping.key, has_prefix)) return;
  Names drafts;
  for (const AttributeRule& rule : mapping.write_behind) drafts.push_back(rule.attribute);
  Names effects;
  if (mapping.protect && !bound.owned().empty())
    effects.push_back("programs cannot write " + absl::StrJoin(bound.owned(), ", "));
  if (!drafts.empty())
    effects.push_back("their values of " + absl::StrJoin(drafts, ", ") + " are refused as drafts");
  if (!mapping.ttl_attribute().empty())
    effects.push_back("they expire by " + mapping.ttl_attribute());
  if (mapping.fresh) effects.emplace_back("their consistent reads need the daemon");
  if (effects.empty()) return;
  notes.push_back(absl::StrCat("mapping ", mapping.name, " also affects items of ", mapping.into,
                               " with other keys: ", Printable(absl::StrJoin(effects, "; "))));
}

void NoteLeftSecrets(const BoundMapping& bound, Names& notes) {
  if (bound.left_secrets().empty()) return;
  notes.push_back(absl::StrCat("mapping ", bound.mapping().name,
                               ": this file leaves out columns that are named like secrets: ",
                               Printable(absl::StrJoin(bound.left_secrets(), ", "))));
}

// The names at any depth of a column, $0, in the first rows of its table, $1.
constexpr char kJsonNamesQuery[] = R"(SET LOCAL statement_timeout = 2000;
SELECT DISTINCT name FROM (SELECT $0::jsonb FROM $1 WHERE $0 IS NOT NULL LIMIT 1000) first (whole),
  jsonb_path_query(whole, 'strict $$.** ? (@.type() == "object")') part, jsonb_each(part) e (name, v)
WHERE jsonb_typeof(v) NOT IN ('number', 'boolean', 'null') LIMIT 10000)";
constexpr size_t kJsonSecretsShown = 20;

void NoteSecretsInJson(Postgres& postgres, const BoundMapping& bound, const Relation& relation,
                       Names& notes) {
  for (const BoundMapping::BoundAttribute& attribute : bound.attributes()) {
    const Column& column = relation.columns[attribute.source.column];
    if (bound.mapping().query || (column.type != oid::kJson && column.type != oid::kJsonb))
      continue;
    const absl::StatusOr<Rows> names = postgres.Query(
        absl::Substitute(kJsonNamesQuery, Postgres::QuoteName(column.name), QuotedTable(relation)),
        "read the names in a JSON column");
    Names secrets;
    for (int i = 0; names.ok() && i < names->size() && secrets.size() < kJsonSecretsShown; ++i) {
      if (std::string name(names->text(i, 0)); IsNamedLikeSecret(name)) secrets.push_back(name);
    }
    if (names.ok() && secrets.empty()) continue;
    notes.push_back(absl::StrCat(
        "mapping ", bound.mapping().name, " copies the column ", InQuotes(column.name), " whole, ",
        names.ok() ? "with keys that are named like secrets: " : "and its keys are unknown: ",
        names.ok() ? Printable(absl::StrJoin(secrets, ", ")) : Words(names.status()),
        ". `leave` leaves it out"));
  }
}

class TableChecker {
 public:
  TableChecker(Postgres& postgres, const CheckOptions& options, const CheckedRole& role,
               Readiness& found)
      : postgres_(postgres), options_(options), role_(role), found_(found) {}

  absl::Status Run() {
    CatalogueWish wish = WishFor(postgres_, options_.pair.publication, options_.mappings);
    if (options_.mappings.empty()) wish.tables = UserTables(postgres_, options_.tables);
    absl::StatusOr<Catalogue> read = ReadCatalogue(postgres_, wish);
    if (!read.ok()) return read.status();
    catalogue_ = *std::move(read);
    if (absl::Status status = ReadRights(wish); !status.ok()) return status;
    const size_t first = found_.lacks.size();
    for (const Family& family : catalogue_.families) CheckTable(family);
    if (absl::Status status = CheckMappings(); !status.ok()) return status;
    if (followed_.empty()) {
      for (size_t i = first; i < found_.lacks.size(); ++i) found_.lacks[i].optional = false;
    }
    if (catalogue_.families.empty() && options_.mappings.empty()) {
      found_.lacks.push_back(
          {.what = absl::StrCat("the database ", role_.database, " has no such table"),
           .remedy = "name other --tables, or another dbname"});
    }
    CheckPublication();
    found_.notes.emplace_back(kLaterChanges);
    return NoteUnmappedTables();
  }

 private:
  struct Rights {
    std::string owner;
    bool owns = false;
    bool reads = false;
    bool hidden = false;  // Row security applies.
  };

  absl::Status ReadRights(const CatalogueWish& wish) {
    const absl::StatusOr<Rows> rows = postgres_.Query(
        absl::StrReplaceAll(kRightsQuery, {{"$publication$", postgres_.Quote(wish.publication)},
                                           {"$tables$", wish.tables}}),
        "read the rights to the tables");
    if (!rows.ok()) return rows.status();
    for (int i = 0; i < rows->size(); ++i) {
      rights_[NumberOf<uint32_t>(rows->text(i, 0))] = {
          std::string(rows->text(i, 1)), rows->truth(i, 2), rows->truth(i, 3), rows->truth(i, 4)};
      owns_publication_ = rows->truth(i, 5);
    }
    return absl::OkStatus();
  }

  absl::Status NoteUnmappedTables() {
    if (options_.mappings.empty() || options_.running_pair_tolerates) return absl::OkStatus();
    const absl::StatusOr<Rows> rows = postgres_.Query(
        absl::StrCat("SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ",
                     "ON n.oid = c.relnamespace WHERE ", UserTables(postgres_, {}),
                     " ORDER BY 1, 2"),
        "list the tables");
    if (!rows.ok()) return rows.status();
    std::set<TableName> mapped;
    for (const Mapping& mapping : options_.mappings) {
      for (const TableName& table : TablesOf(mapping)) mapped.insert(table);
    }
    Names unmapped;
    for (int i = 0; i < rows->size(); ++i) {
      const std::string schema(rows->text(i, 0)), name(rows->text(i, 1));
      if (!mapped.contains({schema, name})) unmapped.push_back(schema + "." + name);
    }
    if (unmapped.empty()) return absl::OkStatus();
    if (const size_t count = unmapped.size(); count > kUnmappedTablesShown) {
      unmapped.resize(kUnmappedTablesShown);
      unmapped.back() += absl::StrCat(" and ", count - kUnmappedTablesShown, " more");
    }
    found_.notes.push_back(
        absl::StrCat("no mapping reads ", Printable(absl::StrJoin(unmapped, ", ")),
                     ". `fastpath-pair init --add-to FILE --tables NAME` adds one"));
    return absl::OkStatus();
  }

  // `init` leaves out the tables that cannot be followed, so they count only if they were named.
  bool IsNamed(const Family::Member& table) const {
    return !options_.mappings.empty() || Has(options_.tables, table.name) ||
           Has(options_.tables, table.Shown());
  }

  void Add(const Hazard& hazard, const std::string& owner, bool optional) {
    if (!said_.insert(hazard.what).second) return;
    const bool helps = !hazard.sql.empty() || !hazard.remedy.empty();
    found_.lacks.push_back({.what = hazard.what,
                            .sql = hazard.sql,
                            .remedy = helps ? hazard.remedy : "change the mapping or the table",
                            .owner = owner,
                            .optional = optional});
  }

  void CheckTable(const Family& family) {
    const Family::Member& table = family.table();
    const Rights& rights = rights_[table.id];
    const Publication& publication = catalogue_.publication;
    Hazards hazards = TableHazards(publication, family);
    if (hazards.empty() && options_.mappings.empty()) {
      hazards = UseHazards(publication, family, UseOfAll(family));
    }
    const bool optional = !hazards.empty() && !IsNamed(table);
    for (const Hazard& hazard : hazards) {
      if (!options_.running_pair_tolerates) Add(hazard, rights.owner, optional);  // Else by proof.
    }
    const std::string role = Postgres::QuoteName(role_.name);
    if (!rights.reads) {
      Add({.what = absl::StrCat("the role ", role_.name, " may not read ", table.Shown()),
           .sql = absl::StrCat("GRANT USAGE ON SCHEMA ", Postgres::QuoteName(table.schema), " TO ",
                               role, "; GRANT SELECT ON ", table.Quoted(), " TO ", role, ";")},
          rights.owner, optional);
    }
    if (rights.hidden) {
      Add({.what = absl::StrCat("row security hides rows of ", table.Shown(), " from the role ",
                                role_.name),
           .sql = absl::StrCat("ALTER ROLE ", role, " BYPASSRLS;")},
          "", optional);
    }
    if (!hazards.empty()) return;
    followed_.push_back(&family);
    if (rights.reads && !rights.hidden) ++found_.tables;
  }

  // The use that a mapping of `init` would make.
  static TableUse UseOfAll(const Family& family) {
    TableUse use{.identifying = family.table().identifying};
    if (use.identifying.empty() && !family.unique.empty())
      use.identifying = family.unique[0].columns;
    for (const Family::Attribute& attribute : family.columns)
      use.read.push_back(attribute.column.name);
    if (use.identifying.empty()) use.identifying = use.read;
    return use;
  }

  absl::Status CheckMappings() {
    if (options_.mappings.empty()) return absl::OkStatus();
    // A query that waits for one table holds the locks of the others.
    const absl::StatusOr<Rows> set =
        postgres_.Query("SET lock_timeout = 500", "prepare a connection");
    if (!set.ok()) return set.status();
    const absl::StatusOr<TypeTable> types = ReadTypes(postgres_);
    if (!types.ok()) return types.status();
    std::deque<BoundMapping> rules;
    std::vector<const BoundMapping*> bound;
    for (const Mapping& mapping : options_.mappings) {
      const absl::StatusOr<Proof> proof =
          Prove(postgres_, mapping, PartOf(catalogue_, mapping), *types);
      if (!proof.ok()) return proof.status();
      const auto& tolerates = options_.running_pair_tolerates;
      for (const Hazard& hazard : proof->hazards) {
        if (!tolerates || !tolerates(mapping, hazard)) Add(hazard, "", /*optional=*/false);
      }
      if (proof->hazards.empty())
        found_.fine.push_back(absl::StrCat("mapping ", mapping.name, " fits"));
      if (!proof->rules) continue;
      bound.push_back(&rules.emplace_back(*proof->rules));
      NoteOtherEntities(rules.back(), found_.notes);
      NoteLeftSecrets(rules.back(), found_.notes);
      if (!tolerates)
        NoteSecretsInJson(postgres_, rules.back(), proof->source.rows.relation, found_.notes);
    }
    if (options_.running_pair_tolerates) return absl::OkStatus();
    for (const Names& broken : {BrokenLimits(options_.mappings), BrokenLimits(bound)}) {
      for (const std::string& what : broken) Add({.what = what}, "", /*optional=*/false);
    }
    return absl::OkStatus();
  }

  // The pair makes its publication by itself if it has the right. Only a table's owner can publish
  // it.
  void CheckPublication() {
    const Publication& publication = catalogue_.publication;
    std::vector<const Family*> missing = followed_;
    std::erase_if(missing, [](const Family* family) { return !family->entry.id.empty(); });
    const bool may_change =
        !role_.read_only && (publication.id.empty() ? role_.may_create : owns_publication_);
    const bool partitioned = std::ranges::any_of(followed_, &Family::partitioned);
    if ((!publication.complete || (partitioned && !publication.via_root)) &&
        (!may_change || publication.wide)) {
      Add({.what = absl::StrCat("the publication ", publication.name, " does not tell all changes"),
           .remedy = absl::StrCat("if all its tables have a replica identity, let its owner run: ",
                                  CompleteSql(publication))},
          "", /*optional=*/false);
    }
    if (followed_.empty()) return;
    const bool owns_all = std::ranges::all_of(
        missing, [&](const Family* family) { return rights_[family->table().id].owns; });
    if (missing.empty() || (owns_all && may_change)) {
      found_.fine.push_back(
          missing.empty() ? absl::StrCat("the publication ", publication.name, " has the tables")
                          : "the pair can publish the tables by itself");
      return;
    }
    const char* const why = !owns_all         ? " does not own all of the tables"
                            : role_.read_only ? " is read-only"
                                              : " may not make or change the publication";
    Add({.what = absl::StrCat("the role ", role_.name, why, ", so it cannot publish ",
                              owns_all ? "the tables" : "them"),
         .sql = PublishSql(publication, missing) + ";"},
        // Without a mapping file a read-only role may be just the one that checks.
        "", /*optional=*/role_.read_only && options_.mappings.empty());
  }

  Postgres& postgres_;
  const CheckOptions& options_;
  const CheckedRole& role_;
  Readiness& found_;
  Catalogue catalogue_;
  std::map<uint32_t, Rights> rights_;
  bool owns_publication_ = false;
  std::vector<const Family*> followed_;  // The tables without hazards.
  std::set<std::string> said_;
};

}  // namespace

absl::Status CheckTables(Postgres& postgres, const CheckOptions& options, const CheckedRole& role,
                         Readiness& found) {
  return TableChecker(postgres, options, role, found).Run();
}

}  // namespace fastpath::hybrid
