#include "client/hybrid/verify/view.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/proof.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {

absl::StatusOr<TableView> ReadView(Postgres& postgres, const Mapping& mapping) {
  absl::StatusOr<Catalogue> catalogue = ReadCatalogue(postgres, WishFor(postgres, "", {mapping}));
  if (!catalogue.ok()) return catalogue.status();
  std::string files;
  for (const Family& family : catalogue->families) {
    for (const Family::Member& member : family.members) {
      absl::StrAppend(&files, member.id, ":", member.file, ",");
    }
  }
  return TableView{*std::move(catalogue), absl::StrCat(absl::Hex(model::XxHash64(files, 0)))};
}

absl::Status CheckView(Postgres& postgres, const Mapping& mapping, const TableView& view) {
  const absl::StatusOr<TableView> now = ReadView(postgres, mapping);
  if (!now.ok() || now->catalogue == view.catalogue) return now.status();
  return absl::AbortedError(
      absl::StrCat("a table of mapping ", mapping.name, " was altered while it was read"));
}

absl::StatusOr<uint64_t> ReadBlocks(Postgres& postgres, uint32_t table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(WithFamily(table), "SELECT pg_catalog.max(pg_catalog.pg_relation_size(id)) / ",
                   "pg_catalog.current_setting('block_size')::int FROM family"),
      "read the size of a table");
  if (!rows.ok()) return rows.status();
  return NumberOf<uint64_t>(rows->text(0, 0));
}

}  // namespace fastpath::hybrid
