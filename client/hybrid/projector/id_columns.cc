#include "client/hybrid/projector/id_columns.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {
namespace {

// $0 is the table, $1 the id, and $2 the version.
constexpr char kAddIdColumns[] = R"(ALTER TABLE $0
  ADD COLUMN $1 uuid NOT NULL DEFAULT gen_random_uuid(),
  ADD COLUMN $2 bigint NOT NULL DEFAULT 0;)";

// An UPDATE can move a row to a page that is done, so the loop repeats. With a validated check, SET
// NOT NULL needs no scan.
constexpr char kAddIdColumnsInBatches[] = R"(ALTER TABLE $0
  ADD COLUMN $1 uuid, ADD COLUMN $2 bigint NOT NULL DEFAULT 0;
ALTER TABLE $0 ALTER $1 SET DEFAULT gen_random_uuid();
DO $$fill$$ DECLARE page bigint; pages bigint; BEGIN
  WHILE EXISTS (SELECT FROM $0 WHERE $1 IS NULL) LOOP
    SELECT max((ctid::text::point)[0]) INTO pages FROM $0 WHERE $1 IS NULL;
    FOR page IN 0..coalesce(pages, 0) BY 100 LOOP
      UPDATE $0 SET $1 = gen_random_uuid() WHERE $1 IS NULL
        AND ctid >= format('(%s,0)', page)::tid AND ctid < format('(%s,0)', page + 100)::tid;
      COMMIT;
    END LOOP;
  END LOOP;
END $$fill$$;
ALTER TABLE $0 ADD CONSTRAINT fastpath_has_id CHECK ($1 IS NOT NULL) NOT VALID;
ALTER TABLE $0 VALIDATE CONSTRAINT fastpath_has_id;
ALTER TABLE $0 ALTER $1 SET NOT NULL;
ALTER TABLE $0 DROP CONSTRAINT fastpath_has_id;)";

std::string WithIdNames(const char* sql, const Mapping& mapping) {
  return absl::Substitute(
      sql,
      absl::StrCat(Postgres::QuoteName(mapping.schema), ".", Postgres::QuoteName(mapping.table)),
      Postgres::QuoteName(mapping.row_id), Postgres::QuoteName(mapping.draft_version));
}

const Family::Attribute* FindColumn(const Family& family, const std::string& name) {
  const auto found = std::ranges::find_if(
      family.columns, [&](const Family::Attribute& each) { return each.column.name == name; });
  return found == family.columns.end() ? nullptr : &*found;
}

}  // namespace

std::string SqlToAddIdColumns(const Mapping& mapping) {
  return WithIdNames(kAddIdColumns, mapping);
}

std::string SqlToAddIdColumnsInBatches(const Mapping& mapping) {
  return WithIdNames(kAddIdColumnsInBatches, mapping);
}

Hazards IdHazards(const Mapping& mapping, const Family& family) {
  const Family::Attribute* const id = FindColumn(family, mapping.row_id);
  const Family::Attribute* const version = FindColumn(family, mapping.draft_version);
  Hazard hazard{
      cause::kColumns,
      absl::StrCat("the drafts of mapping ", mapping.name, " need the columns \"", mapping.row_id,
                   "\" and \"", mapping.draft_version, "\" in ", family.table().Shown())};
  if (id == nullptr && version == nullptr) {
    hazard.what += ". `fastpath-pair row-ids` prints this migration, and the lines for your ORM";
    hazard.sql = SqlToAddIdColumns(mapping);
  } else if (id == nullptr || version == nullptr) {
    hazard.what += ", which has only one of them";
    hazard.remedy =
        "if that column is your own, name other ones in the mapping's `row_id` and "
        "`draft_version`. `fastpath-pair row-ids` prints their migration";
  } else if (!id->required || !version->required || id->default_id == 0 ||
             version->default_id == 0) {
    hazard.what += " to be NOT NULL, and to have their defaults";
    hazard.remedy = "complete the migration that `fastpath-pair row-ids` prints";
  } else if (id->filled) {
    hazard.what += ", and its old rows share one id";
    hazard.sql = WithIdNames(
        "ALTER TABLE $0 ALTER $1 TYPE uuid USING gen_random_uuid(), "
        "ALTER $1 SET DEFAULT gen_random_uuid();",
        mapping);
  } else {
    return {};
  }
  return {std::move(hazard)};
}

}  // namespace fastpath::hybrid
