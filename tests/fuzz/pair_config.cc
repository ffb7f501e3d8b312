// The mapping file. Any text gives a configuration, or an error with file, line and column. A
// mapping that can be bound to a table produces valid items.
#include "client/hybrid/mapping/pair_config.h"

#include "absl/strings/match.h"
#include "client/hybrid/mapping/mapping.h"
#include "partition/model/codec.h"
#include "tests/fuzz/fuzz.h"

namespace fastpath::fuzz {
namespace {

using namespace hybrid;

const Relation& Orders() {
  static const Relation orders = {1,
                                  "public",
                                  "orders",
                                  'd',
                                  {{"id", oid::kInt8, -1, true},
                                   {"region", 25, -1, true},
                                   {"total", oid::kNumeric},
                                   {"expires_at", oid::kTimestamptz}}};
  return orders;
}

void Use(const Mapping& mapping) {
  static const TypeTable types;
  const absl::StatusOr<BoundMapping> bound = Bind(mapping, Orders(), types);
  if (!bound.ok()) {
    FUZZ_CHECK(absl::StartsWith(bound.status().message(), "f.toml:"));
    return;
  }
  const Row row = {Datum::Of("7"), Datum::Of("eu"), Datum::Of("1.50"),
                   Datum::Of("2024-01-02 03:04:05+00")};
  const RowChange change{RowChange::Kind::kUpdate, 1, row, false, row};
  const auto made = bound->Projections(change, {1, 2, 3});
  if (!made.ok()) return;
  FUZZ_CHECK(made->size() == 1);
  FUZZ_CHECK(model::ValidateItem(model::EncodeItem(made->at(0).values)).ok());
}

}  // namespace
}  // namespace fastpath::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace fastpath;
  const auto config = hybrid::ParsePairConfig(fuzz::AsText(data, size), "f.toml");
  if (!config.ok()) {
    FUZZ_CHECK(absl::StartsWith(config.status().message(), "f.toml:"));
    return 0;
  }
  for (const hybrid::Mapping& mapping : config->mappings) fuzz::Use(mapping);
  return 0;
}
