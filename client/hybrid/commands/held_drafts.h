// `fastpath-pair owed --held`: prints, writes or discards held drafts.
//
// Threads: one; the call blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {

struct HeldChoice {
  bool write = false;
  bool discard = false;
  std::vector<uint64_t> ids;            // Empty: all.
  std::vector<std::string> attributes;  // Only these are written. Empty: all.
};

absl::Status ServeHeld(client::Client& client, const PairConfig::Postgres& server,
                       const std::vector<Mapping>& mappings, const HeldChoice& choice);

}  // namespace fastpath::hybrid
