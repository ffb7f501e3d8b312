// `fastpath-pair owed --ended`: prints, writes or discards the ended drafts.
//
// Threads: one; the call blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {

struct KeptChoice {
  bool write = false;
  bool discard = false;
  bool force = false;                   // It also writes over newer saves.
  std::vector<uint64_t> ids;            // Empty: all.
  std::vector<std::string> attributes;  // Only these are written. Empty: all.
};

// A draft that cannot be written is reported, and stops no other.
absl::Status ServeKept(client::Client& client, const PairConfig& config,
                       const std::vector<Mapping>& mappings, const KeptChoice& choice);

}  // namespace fastpath::hybrid
