#include "node/gateway/items/results.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fastpath::node::gateway {
namespace {

// Formats half units: "0.5", "12.0".
std::string Units(uint64_t half_units) {
  return absl::StrCat(half_units / 2, half_units % 2 == 0 ? ".0" : ".5");
}

// `Consumed` is the capacity of a table or of an index.
template <class Consumed>
void WriteUnits(model::JsonWriter& json, const Consumed& capacity, bool apart) {
  const uint64_t halves = capacity.read_half_units() + 2 * capacity.write_units();
  json.Name("CapacityUnits").Raw(Units(halves));
  if (!apart) return;
  if (capacity.read_half_units() > 0) {
    json.Name("ReadCapacityUnits").Raw(Units(capacity.read_half_units()));
  }
  if (capacity.write_units() > 0) {
    json.Name("WriteCapacityUnits").Raw(Units(2 * capacity.write_units()));
  }
}

// Budgets count a vector index's bytes as units too, but DynamoDB reports them only as bytes.
bool IsInBytes(const api::IndexCapacity& index) { return index.vector_bytes() != 0; }

api::Capacity WithoutIndexShares(api::Capacity capacity, bool only_in_bytes) {
  for (const api::IndexCapacity& index : capacity.indexes()) {
    if (only_in_bytes && !IsInBytes(index)) continue;
    capacity.set_read_half_units(capacity.read_half_units() - index.read_half_units());
    capacity.set_write_units(capacity.write_units() - index.write_units());
  }
  return capacity;
}

// The shares of the local or of the global indexes, if there are any.
void WriteIndexShares(model::JsonWriter& json, const api::Capacity& capacity, bool local,
                      bool apart) {
  int written = 0;
  for (const api::IndexCapacity& index : capacity.indexes()) {
    if (index.local() != local || IsInBytes(index)) continue;
    if (written++ == 0) {
      json.Name(local ? "LocalSecondaryIndexes" : "GlobalSecondaryIndexes").BeginObject();
    }
    json.Name(index.name()).BeginObject();
    WriteUnits(json, index, apart);
    json.EndObject();
  }
  if (written > 0) json.EndObject();
}

void WriteVectorShares(model::JsonWriter& json, const api::Capacity& capacity) {
  if (std::ranges::none_of(capacity.indexes(), IsInBytes)) return;
  json.Name("VectorIndexes").BeginObject();
  for (const api::IndexCapacity& index : capacity.indexes()) {
    if (!IsInBytes(index)) continue;
    json.Name(index.name()).BeginObject();
    json.Name("VectorWriteRequestBytes").Raw(absl::StrCat(index.vector_bytes(), ".0")).EndObject();
  }
  json.EndObject();
}

void WriteOne(model::JsonWriter& json, const api::Capacity& capacity, WantsCapacity wants,
              bool apart) {
  json.BeginObject().Name("TableName").String(capacity.table());
  WriteUnits(json, WithoutIndexShares(capacity, /*only_in_bytes=*/true), apart);
  if (wants == WantsCapacity::kIndexes) {
    json.Name("Table").BeginObject();
    WriteUnits(json, WithoutIndexShares(capacity, /*only_in_bytes=*/false), apart);
    json.EndObject();
    for (const bool local : {true, false}) WriteIndexShares(json, capacity, local, apart);
    WriteVectorShares(json, capacity);
  }
  json.EndObject();
}

}  // namespace

WantsCapacity WantsCapacityOf(const Call& call) {
  const std::string_view asked = call.Text("ReturnConsumedCapacity");
  if (asked == "INDEXES") return WantsCapacity::kIndexes;
  return asked == "TOTAL" ? WantsCapacity::kTotal : WantsCapacity::kNone;
}

void WriteCapacity(model::JsonWriter& json, const api::Capacity& capacity, WantsCapacity wants) {
  if (wants == WantsCapacity::kNone) return;
  json.Name("ConsumedCapacity");
  WriteOne(json, capacity, wants, false);
}

void WriteCapacities(model::JsonWriter& json,
                     const google::protobuf::RepeatedPtrField<api::Capacity>& capacities,
                     WantsCapacity wants, bool transaction) {
  if (wants == WantsCapacity::kNone) return;
  json.Name("ConsumedCapacity").BeginArray();
  for (const api::Capacity& capacity : capacities) WriteOne(json, capacity, wants, transaction);
  json.EndArray();
}

}  // namespace fastpath::node::gateway
