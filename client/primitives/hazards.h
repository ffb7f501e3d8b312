// Tells a program that it uses a primitive in a global table, where its guarantee does not hold
// (cluster/GLOBAL_TABLES.md "Hazards").
//
// A client looks once for each table and hazard, beside the first call, which neither waits nor
// fails for that. It says nothing of a hazard that `fastpath region review` has accepted.
//
// Threads: any. The handler runs on a client's thread, and must not block.
#pragma once

#include <functional>
#include <string>

namespace fastpath::client {

using HazardHandler = std::function<void(const std::string& warning)>;

// For all clients of the process. Without a handler, each warning is a line on stderr.
void SetHazardHandler(HazardHandler handler);

}  // namespace fastpath::client
