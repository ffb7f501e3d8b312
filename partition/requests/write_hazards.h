// Finds the hazards (protocol/hazards.h) of writes and items. It knows the primitives by the items
// that their headers describe, so it also notices released programs.
//
// Thread-safe: no state.
#pragma once

#include <string_view>

#include "partition/api.pb.h"
#include "partition/protocol/hazards.h"

namespace fastpath::partition {

// These add to `found`. Items are encoded.
void FindHazardsOfUpdate(const api::Table& table, const api::Update& update, HazardNames& found);
void FindHazardsOfItem(const api::Table& table, std::string_view item, HazardNames& found);

// For any message with a put or an update. A put without a condition claims nothing.
void FindHazardsOfWrite(const api::Table& table, const auto& write, HazardNames& found) {
  if (write.has_update()) FindHazardsOfUpdate(table, write.update(), found);
  if (write.put().has_condition()) FindHazardsOfItem(table, write.put().item(), found);
}

}  // namespace fastpath::partition
