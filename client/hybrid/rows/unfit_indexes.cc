#include "client/hybrid/rows/unfit_indexes.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "partition/model/key_schema.h"

namespace fastpath::hybrid {
namespace {

model::Type ValueTypeOf(api::KeyType type) {
  if (type == api::N) return model::Type::kNumber;
  return type == api::B ? model::Type::kBinary : model::Type::kString;
}

// Describes the index's need if the attribute's column cannot meet it. The modifier of pgvector's
// types is their number of dimensions.
std::string UnmetNeed(const api::Index& index, const BoundMapping::BoundAttribute& attribute,
                      const Column& column) {
  const ValueReader& reader = attribute.source.reader;
  for (const api::KeyAttribute* const key : model::KeySchema(index).All()) {
    if (key->name() == attribute.name && !reader.MayGive(ValueTypeOf(key->type())))
      return "the type " + api::KeyType_Name(key->type());
  }
  if (index.vector().attribute() != attribute.name) return "";
  const bool other_size = reader.form() == Form::kVector && column.modifier > 0 &&
                          static_cast<uint32_t>(column.modifier) != index.vector().dimensions();
  if (reader.MayGive(model::Type::kList) && !other_size) return "";
  return absl::StrCat("a list of ", index.vector().dimensions(), " numbers");
}

}  // namespace

std::vector<std::string> UnfitIndexes(const BoundMapping& bound, const Relation& relation,
                                      const api::Table& table) {
  std::vector<std::string> found;
  for (const api::Index& index : table.indexes()) {
    for (const BoundMapping::BoundAttribute& attribute : bound.attributes()) {
      const Column& column = relation.columns[attribute.source.column];
      const std::string need = UnmetNeed(index, attribute, column);
      if (need.empty()) continue;
      found.push_back(absl::StrCat(
          "no row of mapping ", bound.mapping().name, " is in the index ", index.name(), " of ",
          table.name(), ": it needs ", need, ", which the column ", InQuotes(column.name),
          " never gives. Replace the index, or change the column or its `as`"));
    }
  }
  return found;
}

}  // namespace fastpath::hybrid
