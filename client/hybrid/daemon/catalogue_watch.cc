#include "client/hybrid/daemon/catalogue_watch.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/join/inputs.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

enum WatchedKind : uint8_t {
  kWatchedTables,
  kWatchedChildren,
  kWatchedColumns,
  kWatchedIndexes,
  kWatchedSchemas,
  kWatchedPublication,
  kWatchedEntries,
  kWatchedSchemaEntries,
  kWatchedAncestors,
  kWatchedLabels,
  kWatchedFunctionNames,
  kWatchedQueryObjects,
  kWatchedTextSearch,
  kWatchedCasts,
  kWatchedTriggers,
  kWatchedKinds,
};

// For each kind, the rows that an array selects. `?` stands for the array, and `@` for pg_catalog.
constexpr std::array<const char*, kWatchedKinds> kWatchedRows = {
    "@pg_class WHERE oid = ANY (?)",
    "@pg_inherits WHERE inhparent = ANY (?)",
    "@pg_attribute WHERE attrelid = ANY (?) AND attnum > 0",
    "@pg_index WHERE indrelid = ANY (?)",
    "@pg_namespace WHERE nspname = ANY (?)",
    "@pg_publication WHERE oid = ANY (?)",
    "@pg_publication_rel WHERE oid = ANY (?)",
    "@pg_publication_namespace WHERE oid = ANY (?)",
    "@pg_publication_rel WHERE prrelid = ANY (ARRAY(SELECT @pg_partition_ancestors(id)::@oid "
    "FROM @unnest(?::@oid[]) id))",
    "@pg_enum WHERE enumtypid = ANY (ARRAY(SELECT enumtypid FROM @pg_enum WHERE oid = ANY (?)))",
    "@pg_proc WHERE proname = ANY (?) AND oid >= 16384",
    "@pg_proc WHERE oid = ANY (?) UNION ALL SELECT xmin FROM @pg_operator WHERE oid = ANY (?) "
    "UNION ALL SELECT xmin FROM @pg_attribute WHERE attnum > 0 "
    "AND attrelid = ANY (ARRAY(SELECT typrelid FROM @pg_type WHERE oid = ANY (?)))",
    // These two arrays have only the lowest OID that counts.
    "@pg_ts_config_map WHERE mapcfg >= (?::@oid[])[1] UNION ALL SELECT xmin FROM @pg_ts_dict",
    "@pg_cast WHERE oid >= (?::@oid[])[1]",
    "@pg_trigger WHERE tgrelid = ANY (?)",
};

// The elements of each kind's array, as SQL writes them in an array's text.
using WatchedKeys = std::array<std::set<std::string>, kWatchedKinds>;

std::string NameInArray(const std::string& name) {
  return absl::StrCat("\"", absl::StrReplaceAll(name, {{"\\", "\\\\"}, {"\"", "\\\""}}), "\"");
}

// The catalogue's facts begin with an OID, as in "16401:paid".
std::string OidOfFact(std::string_view fact) { return absl::StrCat(NumberOf<uint32_t>(fact)); }

void WatchTypeOf(const Family::Attribute& attribute, WatchedKeys& keys) {
  for (const auto& [label, version] : attribute.labels)
    keys[kWatchedLabels].insert(OidOfFact(label));
  const Names fields = absl::StrSplit(attribute.definition, ' ', absl::SkipEmpty());
  for (const std::string& field : fields) keys[kWatchedColumns].insert(OidOfFact(field));
}

void WatchFamily(const Family& family, WatchedKeys& keys) {
  const std::string table = absl::StrCat(family.table().id);
  for (const Family::Member& member : family.members) {
    keys[kWatchedTables].insert(absl::StrCat(member.id));
    if (member.kind == 'p') keys[kWatchedChildren].insert(absl::StrCat(member.id));
  }
  for (const WatchedKind kind : {kWatchedChildren, kWatchedColumns, kWatchedIndexes})
    keys[kind].insert(table);
  keys[kWatchedSchemas].insert(NameInArray(family.table().schema));
  if (const Family::Entry& entry = family.entry; NumberOf<uint32_t>(entry.id) != 0)
    keys[entry.listed ? kWatchedEntries : kWatchedSchemaEntries].insert(OidOfFact(entry.id));
  for (const Family::Guard& guard : family.guards)
    keys[kWatchedTriggers].insert(absl::StrCat(guard.member));
  if (family.is_partition) keys[kWatchedAncestors].insert(table);
  for (const Family::Attribute& attribute : family.columns) WatchTypeOf(attribute, keys);
}

void WatchQuery(const Query& query, const Proof& proof, WatchedKeys& keys) {
  for (const FunctionCall& call : query.functions)
    keys[kWatchedFunctionNames].insert(NameInArray(call.name));
  for (const auto& [label, version] : proof.audit.labels)
    keys[kWatchedLabels].insert(OidOfFact(label));
  for (const auto& [id, version] : proof.audit.versions) {
    if (id == 0) {
      keys[kWatchedCasts].insert(absl::StrCat(kFirstUserOid));
    } else if (id == kTextSearchId) {
      keys[kWatchedTextSearch].insert("0");
    } else {
      keys[kWatchedQueryObjects].insert(absl::StrCat(id));
    }
  }
}

std::string StatementOfKinds(unsigned kinds) {
  Names columns;
  for (size_t kind = 0; kind < kWatchedKinds; ++kind) {
    if ((kinds >> kind & 1) == 0) continue;
    const std::string array = absl::StrCat("$", columns.size() + 1);
    columns.push_back(absl::StrCat(
        "ARRAY(SELECT xmin FROM ",
        absl::StrReplaceAll(kWatchedRows[kind], {{"?", array}, {"@", "pg_catalog."}}), ")"));
  }
  return "SELECT " + absl::StrJoin(columns, ", ");
}

}  // namespace

CatalogueWatch WatchOf(const Proof& proof) {
  WatchedKeys keys;
  keys[kWatchedPublication].insert(OidOfFact(proof.catalogue.publication.id));
  for (const Family& family : proof.catalogue.families) WatchFamily(family, keys);
  if (const std::optional<BoundMapping>& rules = proof.rules; rules && rules->mapping().query)
    WatchQuery(*rules->mapping().query, proof, keys);
  CatalogueWatch watch;
  for (size_t kind = 0; kind < kWatchedKinds; ++kind) {
    if (keys[kind].empty()) continue;
    watch.kinds |= 1u << kind;
    absl::StrAppend(&watch.arguments, watch.arguments.empty() ? "" : ", ",
                    SqlText(absl::StrCat("{", absl::StrJoin(keys[kind], ","), "}")));
  }
  return watch;
}

// Each statement is planned once, and reads only its own rows however the catalogue grows.
const char* WatchStatements::Settings() {
  return "SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off; "
         "SET enable_bitmapscan = off; SET enable_indexscan = on";
}

std::string WatchStatements::SqlOf(const CatalogueWatch& watch) {
  const std::string name = absl::StrCat("fastpath_watch_", watch.kinds);
  std::string execute = absl::StrCat("EXECUTE ", name, "(", watch.arguments, ")");
  if (!prepared_.insert(watch.kinds).second) return execute;
  return absl::StrCat("PREPARE ", name, " AS ", StatementOfKinds(watch.kinds), "; ", execute);
}

}  // namespace fastpath::hybrid
