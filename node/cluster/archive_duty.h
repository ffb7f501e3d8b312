// Decides which node archives a table (node/DESIGN.md "Archivers"). Pure.
#pragma once

#include <cstdint>

#include "partition/api.pb.h"

namespace fastpath::node {

// The number of the data group whose leader runs the table's archiver. It never changes, also when
// groups split. 0: the map has no data group.
uint32_t GroupOfArchiver(const api::Map& map, const api::Table& table);

// `term` is that group's, and `start` counts the archivers of this process, from any number. A term
// has one leader, which is one process, so each new archiver of a table gets a higher fence.
constexpr uint64_t FenceOfArchiver(uint64_t term, uint32_t start) { return term << 32 | start; }

}  // namespace fastpath::node
