// Fits a node into its machine: sets the engine's memory, and lowers limits that the machine cannot
// hold, so that the node refuses work before the kernel ends the process.
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "node/config/config.h"

namespace fastpath::node {

struct Resources {
  uint64_t memory_bytes = UINT64_MAX;
  const char* memory_of = "machine";      // The source of the limit, as logged.
  uint64_t available_bytes = UINT64_MAX;  // Not used by other programs now.
  uint64_t descriptors = UINT64_MAX;
  uint64_t disk_bytes = 0;  // The size of the data folder's file system. 0: unknown.
  uint32_t cores = 1;       // The process may use so many.
};

// Gives the engine its part of the node's memory (Config::memory_share), unless the configuration
// says how much, and lowers every limit of `config` that exceeds its part. The parts add up to at
// most the whole. A write that is in memory several times (log, messages to peers, state) counts
// several times. It also chooses the gateway's threads.
void FitInto(const Resources& resources, Config& config);

// What FitInto chose and why, as "key=value ...".
std::string MemoryInWords(const Resources& resources, const Config& config);

}  // namespace fastpath::node
