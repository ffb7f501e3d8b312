// PostgreSQL's replication stream: every message is decoded or refused; rows of a table that came
// before them become items that can be stored, by the mapping that is written for such a table.
//
//   input := (length:u16le message)*
#include "client/hybrid/postgres/pgoutput.h"

#include <optional>

#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/setup/write_mappings.h"
#include "partition/model/codec.h"
#include "tests/fuzz/fuzz.h"

namespace fastpath::fuzz {
namespace {

using namespace hybrid;

// None where the table can have no mapping.
std::optional<BoundMapping> MappingFor(const Relation& relation) {
  static const TypeTable types;
  TableInfo table{relation.schema, relation.name, {}, {}};
  for (const Column& column : relation.columns) {
    table.columns.push_back({column.name, column.type, column.modifier});
    if (column.key) table.primary_key.push_back(column.name);
  }
  const auto config =
      ParsePairConfig("[postgres]\nurl = \"\"\n" + WriteMappings({table}, types), "f");
  // Names that PostgreSQL does not have, such as an empty one, need not be written well.
  if (!config.ok() || config->mappings.empty()) return std::nullopt;
  absl::StatusOr<BoundMapping> bound = Bind(config->mappings[0], relation, types);
  if (!bound.ok()) return std::nullopt;
  return *std::move(bound);
}

void Use(const BoundMapping& mapping, const RowChange& change) {
  const auto made = mapping.Projections(change, {1, 2, 3});
  const auto left = mapping.Departures(change, {1, 2, 3});
  if (!made.ok()) return;
  FUZZ_CHECK(left.ok() && left->size() <= made->size() && made->size() <= 2);
  for (const client::Projection& projection : *made) {
    const std::string item = model::EncodeItem(projection.values);
    FUZZ_CHECK(model::ValidateItem(item).ok());
    FUZZ_CHECK(model::EncodedItemSizeBytes(item) <= model::kItemLimitBytes);
    FUZZ_CHECK(projection.values.size() + projection.left_out.size() <= projection.owned.size());
  }
}

}  // namespace
}  // namespace fastpath::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace fastpath;
  std::string_view in = fuzz::AsText(data, size);
  std::optional<hybrid::BoundMapping> mapping;
  while (!in.empty()) {
    const size_t length = fuzz::TakeShort(in);
    const auto message = hybrid::DecodeMessage(fuzz::TakeUpTo(in, length));
    if (!message.ok()) {
      FUZZ_CHECK(message.status().code() == absl::StatusCode::kDataLoss);
      continue;
    }
    if (const auto* relation = std::get_if<hybrid::Relation>(&*message)) {
      mapping = fuzz::MappingFor(*relation);
    }
    const auto* change = std::get_if<hybrid::RowChange>(&*message);
    if (change != nullptr && mapping) fuzz::Use(*mapping, *change);
  }
  return 0;
}
