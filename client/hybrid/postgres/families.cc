#include "client/hybrid/postgres/families.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// to_jsonb reads the columns that older servers lack.
constexpr char kPublicationQuery[] = R"(
SELECT current_setting('server_version_num')::int / 10000, p.oid || ':' || p.xmin,
  pg_get_userbyid(p.pubowner) = current_user,
  p.puballtables OR EXISTS (SELECT FROM pg_depend WHERE refobjid = p.oid
    AND refclassid = 'pg_publication'::regclass AND classid <> 'pg_publication_rel'::regclass),
  p.pubinsert AND p.pubupdate AND p.pubdelete AND p.pubtruncate, p.pubviaroot,
  to_jsonb(p)->>'pubgencols' = 's'
FROM (SELECT) one LEFT JOIN pg_publication p ON p.pubname = $publication$)";

constexpr char kNoSchemas[] = "(SELECT 0::oid oid, 0::oid pnpubid, 0::oid pnnspid WHERE false)";

constexpr char kEntriesQuery[] = R"(
WITH p AS (SELECT oid, puballtables FROM pg_publication WHERE pubname = $publication$),
listed AS (SELECT r.oid, r.prrelid, to_jsonb(r) more FROM pg_publication_rel r, p
  WHERE r.prpubid = p.oid),
schemas AS (SELECT s.oid, s.pnnspid FROM $schemas$ s, p WHERE s.pnpubid = p.oid)
SELECT c.oid, c.relnatts, (SELECT xmin FROM pg_type WHERE oid = c.reltype),
  coalesce(l.oid::text, (SELECT 'all' FROM p WHERE puballtables),
    (SELECT s.oid || ':' || d.xmin FROM schemas s, pg_depend d WHERE s.pnnspid = n.oid
      AND d.classid = 'pg_class'::regclass AND d.objid = c.oid
      AND d.refclassid = 'pg_namespace'::regclass)),
  l.oid IS NOT NULL, l.more->>'prattrs', l.more->>'prqual',
  CASE WHEN c.relispartition THEN (SELECT min(a.oid::regclass::text)
    FROM pg_partition_ancestors(c.oid) up(id) JOIN pg_class a ON a.oid = up.id
    WHERE a.oid <> c.oid AND (a.oid IN (SELECT prrelid FROM listed)
      OR a.relnamespace IN (SELECT pnnspid FROM schemas) OR (SELECT puballtables FROM p))) END,
  c.reltoastrelid, c.relispartition
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN listed l ON l.prrelid = c.oid
WHERE c.oid = ANY (ARRAY(SELECT prrelid FROM listed WHERE $listed$ UNION ALL
  SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE $tables$))
ORDER BY n.nspname, c.relname)";

// ATTACH PARTITION changes the row of every column, and the row of a system column never changes.
// So a table was made as a partition if one command wrote a row of both kinds.
constexpr char kMembersQuery[] = R"(
WITH RECURSIVE family(root, id, link, born) AS (
  SELECT id, id, '', true FROM unnest($roots$) id
  UNION
  SELECT f.root, i.inhrelid, f.link || ' ' || i.xmin, f.born AND EXISTS (
    SELECT FROM pg_attribute a, pg_attribute s WHERE a.attrelid = i.inhrelid AND a.attnum > 0
      AND s.attrelid = i.inhrelid AND s.attnum = -1 AND a.xmin = s.xmin AND a.cmin = s.cmin)
  FROM family f JOIN pg_inherits i ON i.inhparent = f.id)
SELECT f.root, c.oid, n.nspname, c.relname, c.relkind, c.relpersistence = 'p', c.relreplident,
  c.relfilenode, f.link, f.born
FROM family f JOIN pg_class c ON c.oid = f.id JOIN pg_namespace n ON n.oid = c.relnamespace
ORDER BY f.id <> f.root, f.id, f.link)";

constexpr char kColumnsQuery[] = R"(
SELECT a.attrelid, a.attnum, a.attname, a.atttypid, a.atttypmod, a.attgenerated, a.xmin,
  (SELECT d.oid FROM pg_attrdef d WHERE d.adrelid = a.attrelid AND d.adnum = a.attnum), a.attnotnull
FROM pg_attribute a WHERE a.attrelid = ANY ($roots$) AND a.attnum > 0 AND NOT a.attisdropped
ORDER BY 1, 2)";

constexpr char kFilledQuery[] = R"(
SELECT attrelid, attname FROM pg_attribute
WHERE attrelid = ANY ($members$) AND attnum > 0 AND atthasmissing)";

constexpr char kIndexesQuery[] = R"(
SELECT i.indrelid, coalesce((SELECT oid FROM pg_constraint WHERE conrelid = i.indrelid
    AND conindid = i.indexrelid AND contype IN ('p', 'u')), i.indexrelid),
  (SELECT attname FROM pg_attribute WHERE attrelid = i.indrelid AND attnum = i.indkey[k]),
  i.indimmediate, i.indisprimary, i.indisreplident
FROM pg_index i, generate_series(0, i.indnkeyatts - 1) k
WHERE i.indrelid = ANY ($members$) AND i.indisunique AND i.indisvalid AND i.indpred IS NULL
  AND i.indexprs IS NULL
ORDER BY 2, k)";

constexpr char kGuardsQuery[] = R"(
SELECT tgrelid, argument[1], argument[2],
  argument[3], tgenabled IN ('O', 'A'), oid || ':' || xmin
FROM pg_trigger, string_to_array(encode(tgargs, 'escape'), E'\\000') argument
WHERE tgrelid = ANY ($members$) AND starts_with(tgname, '$guard$') ORDER BY tgrelid, tgname)";

// Types that came with the server have numbers below 16384, and never change.
constexpr char kTypePartsQuery[] = R"(
WITH RECURSIVE used(root, number, type) AS (
  SELECT attrelid, attnum, atttypid FROM pg_attribute
  WHERE attrelid = ANY ($roots$) AND attnum > 0 AND atttypid >= 16384
  UNION
  SELECT u.root, u.number, part.type FROM used u, LATERAL (
    SELECT unnest(ARRAY[t.typelem, t.typbasetype]
      || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)
      || ARRAY(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid)))
    FROM pg_type t WHERE t.oid = u.type) part(type)
  WHERE part.type >= 16384)
SELECT u.root, u.number, part.* FROM used u, LATERAL (
  SELECT true, e.oid || ':' || e.enumlabel, e.xmin::text FROM pg_enum e WHERE e.enumtypid = u.type
  UNION ALL
  SELECT false, concat_ws(':', a.attrelid, a.attnum, a.atttypid), a.xmin::text FROM pg_attribute a
  WHERE a.attrelid = (SELECT typrelid FROM pg_type WHERE oid = u.type) AND a.attnum > 0) part
ORDER BY 1, 2, 4)";

constexpr char kFunctionsQuery[] = R"(
SELECT proname, string_agg(oid || ':' || xmin, ' ' ORDER BY oid) FROM pg_proc
WHERE proname IN ($functions$) AND oid >= 16384 GROUP BY 1)";

// The numbers in a text that follow `mark`; with an empty mark, all of them.
std::vector<int> NumbersAfter(std::string_view text, std::string_view mark) {
  constexpr char kDigits[] = "0123456789";
  std::vector<int> numbers;
  for (size_t at = text.find_first_of(kDigits); at != text.npos;
       at = text.find_first_of(kDigits, text.find_first_not_of(kDigits, at))) {
    if (text.substr(0, at).ends_with(mark)) numbers.push_back(NumberOf<int>(text.substr(at)));
  }
  return numbers;
}

class CatalogueReader {
 public:
  CatalogueReader(Postgres& postgres, const CatalogueWish& wish)
      : postgres_(postgres), wish_(wish) {}

  absl::StatusOr<Catalogue> Read() {
    using Take = void (CatalogueReader::*)(const Rows&, int);
    static constexpr std::pair<const char*, Take> kSteps[] = {
        {kPublicationQuery, &CatalogueReader::TakePublication},
        {kEntriesQuery, &CatalogueReader::TakeEntry},
        {kMembersQuery, &CatalogueReader::TakeMember},
        {kColumnsQuery, &CatalogueReader::TakeColumn},
        {kFilledQuery, &CatalogueReader::TakeFilled},
        {kIndexesQuery, &CatalogueReader::TakeIndex},
        {kGuardsQuery, &CatalogueReader::TakeGuard},
        {kTypePartsQuery, &CatalogueReader::TakeTypePart},
        {kFunctionsQuery, &CatalogueReader::TakeFunction}};
    for (const auto& [query, take] : kSteps) {
      const absl::StatusOr<Rows> rows = postgres_.Query(Fill(query), "read the catalogue");
      if (!rows.ok()) return rows.status();
      for (int row = 0; row < rows->size(); ++row) (this->*take)(*rows, row);
    }
    return std::move(read_);
  }

 private:
  struct Place {
    size_t family = 0;
    size_t member = 0;
  };

  template <class Map>
  static std::string IdsOf(const Map& map) {
    const auto id = [](std::string* out, const auto& each) { absl::StrAppend(out, each.first); };
    return absl::StrCat("'{", absl::StrJoin(map, ",", id), "}'::oid[]");
  }
  static uint32_t IdAt(const Rows& rows, int row, int column = 0) {
    return NumberOf<uint32_t>(rows.text(row, column));
  }

  std::string Fill(const char* query) const {
    std::string functions = "NULL";
    for (const std::string& name : wish_.functions) functions += ", " + postgres_.Quote(name);
    const bool schemas = read_.publication.server >= 15;
    return absl::StrReplaceAll(query,
                               {{"$publication$", postgres_.Quote(wish_.publication)},
                                {"$schemas$", schemas ? "pg_publication_namespace" : kNoSchemas},
                                {"$listed$", wish_.listed ? "true" : "false"},
                                {"$tables$", wish_.tables},
                                {"$guard$", kDraftGuardPrefix},
                                {"$roots$", IdsOf(roots_)},
                                {"$members$", IdsOf(members_)},
                                {"$functions$", functions}});
  }

  Family& FamilyAt(const Rows& rows, int row) { return read_.families[roots_[IdAt(rows, row)]]; }

  void TakePublication(const Rows& rows, int row) {
    const bool none = rows.null(row, 1);
    read_.publication = {.name = wish_.publication,
                         .server = NumberOf<int>(rows.text(row, 0)),
                         .id = std::string(rows.text(row, 1)),
                         .own = rows.truth(row, 2),
                         .wide = rows.truth(row, 3),
                         .complete = none || rows.truth(row, 4),
                         .via_root = none || rows.truth(row, 5),
                         .generated = rows.truth(row, 6)};
  }

  void TakeEntry(const Rows& rows, int row) {
    roots_[IdAt(rows, row)] = read_.families.size();
    Family& family = read_.families.emplace_back();
    family.last_column = NumberOf<int>(rows.text(row, 1));
    family.name_version = rows.text(row, 2);
    Family::Entry& entry = family.entry;
    entry.id = rows.text(row, 3);
    entry.listed = rows.truth(row, 4);
    if (!rows.null(row, 5)) entry.columns = NumbersAfter(rows.text(row, 5), "");
    if (!rows.null(row, 6)) entry.filter = NumbersAfter(rows.text(row, 6), ":varattno ");
    entry.ancestor = rows.text(row, 7);
    family.toast = IdAt(rows, row, 8);
    family.is_partition = rows.truth(row, 9);
  }

  void TakeMember(const Rows& rows, int row) {
    Family& family = FamilyAt(rows, row);
    members_[IdAt(rows, row, 1)].push_back({roots_[IdAt(rows, row)], family.members.size()});
    family.members.push_back({.id = IdAt(rows, row, 1),
                              .schema = std::string(rows.text(row, 2)),
                              .name = std::string(rows.text(row, 3)),
                              .kind = rows.text(row, 4)[0],
                              .logged = rows.truth(row, 5),
                              .identity = rows.text(row, 6)[0],
                              .file = IdAt(rows, row, 7),
                              .link = std::string(rows.text(row, 8)),
                              .born = rows.truth(row, 9)});
  }

  void TakeColumn(const Rows& rows, int row) {
    FamilyAt(rows, row).columns.push_back(
        {.number = NumberOf<int>(rows.text(row, 1)),
         .column = {std::string(rows.text(row, 2)), IdAt(rows, row, 3),
                    NumberOf<int32_t>(rows.text(row, 4))},
         .generated = rows.text(row, 5).empty() ? '\0' : rows.text(row, 5)[0],
         .required = rows.truth(row, 8),
         .default_id = IdAt(rows, row, 7),
         .version = std::string(rows.text(row, 6))});
  }

  void TakeFilled(const Rows& rows, int row) {
    for (const Place& place : members_[IdAt(rows, row)]) {
      for (Family::Attribute& attribute : read_.families[place.family].columns) {
        attribute.filled |= attribute.column.name == rows.text(row, 1);
      }
    }
  }

  void TakeGuard(const Rows& rows, int row) {
    const auto text = [&](int column) { return std::string(rows.text(row, column)); };
    const uint32_t member = IdAt(rows, row);
    for (const Place& place : members_[member]) {
      read_.families[place.family].guards.push_back(
          {text(1), text(2), text(3), member, rows.truth(row, 4), text(5)});
    }
  }

  void TakeIndex(const Rows& rows, int row) {
    const uint32_t index = IdAt(rows, row, 1);
    const bool immediate = rows.truth(row, 3);
    const bool primary = rows.truth(row, 4);
    for (const Place& place : members_[IdAt(rows, row)]) {
      Family& family = read_.families[place.family];
      Family::Member& member = family.members[place.member];
      member.deferred |= primary && !immediate;
      if (!immediate) continue;
      if (member.identity == 'd' ? primary : member.identity == 'i' && rows.truth(row, 5)) {
        member.identifying.emplace_back(rows.text(row, 2));
      }
      if (place.member != 0) continue;
      if (family.unique.empty() || family.unique.back().id != index)
        family.unique.push_back({index});
      family.unique.back().columns.emplace_back(rows.text(row, 2));
    }
  }

  void TakeTypePart(const Rows& rows, int row) {
    const std::string part(rows.text(row, 3));
    const std::string version(rows.text(row, 4));
    for (Family::Attribute& attribute : FamilyAt(rows, row).columns) {
      if (attribute.number != NumberOf<int>(rows.text(row, 1))) continue;
      if (rows.truth(row, 2)) {
        attribute.labels[part] = version;
      } else {
        absl::StrAppend(&attribute.definition, " ", part, ":", version);
      }
    }
  }

  void TakeFunction(const Rows& rows, int row) {
    read_.functions[std::string(rows.text(row, 0))] = rows.text(row, 1);
  }

  Postgres& postgres_;
  const CatalogueWish& wish_;
  Catalogue read_;
  std::map<uint32_t, size_t> roots_;                // Indexes in read_.families.
  std::map<uint32_t, std::vector<Place>> members_;  // A table can belong to several families.
};

// `end` also undoes the settings.
absl::StatusOr<Catalogue> ReadBetween(Postgres& postgres, const CatalogueWish& wish,
                                      const std::string& begin, const std::string& end) {
  const absl::StatusOr<Rows> begun =
      postgres.Query(begin + "; SET LOCAL search_path = pg_catalog, pg_temp", "read the catalogue");
  if (!begun.ok()) return begun.status();
  absl::StatusOr<Catalogue> catalogue = CatalogueReader(postgres, wish).Read();
  if (!catalogue.ok() && !absl::IsFailedPrecondition(catalogue.status())) return catalogue;
  const absl::StatusOr<Rows> ended = postgres.Query(end, "read the catalogue");
  return ended.ok() ? std::move(catalogue) : ended.status();
}

}  // namespace

std::string Family::Member::Shown() const { return absl::StrCat(schema, ".", name); }

std::string Family::Member::Quoted() const {
  return absl::StrCat(Postgres::QuoteName(schema), ".", Postgres::QuoteName(name));
}

const Family::Member* Family::Find(uint32_t id) const {
  const auto found = std::ranges::find(members, id, &Member::id);
  return found == members.end() ? nullptr : &*found;
}

bool Publication::Sends(const Family& family, const Family::Attribute& attribute) const {
  if (const std::optional<std::vector<int>>& list = family.entry.columns) {
    return std::ranges::count(*list, attribute.number) > 0;
  }
  return attribute.generated == 0 || (generated && attribute.generated == 's');
}

const Family* Catalogue::Find(const std::string& schema, const std::string& name) const {
  const auto found = std::find_if(families.begin(), families.end(), [&](const Family& family) {
    return family.table().name == name && family.table().schema == schema;
  });
  return found == families.end() ? nullptr : &*found;
}

absl::StatusOr<Catalogue> ReadCatalogue(Postgres& postgres, const CatalogueWish& wish) {
  return ReadBetween(postgres, wish, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", "ROLLBACK");
}

absl::StatusOr<Catalogue> ReadCatalogueInSnapshot(Postgres& postgres, const CatalogueWish& wish) {
  return ReadBetween(postgres, wish, "SAVEPOINT catalogue", "ROLLBACK TO catalogue");
}

}  // namespace fastpath::hybrid
