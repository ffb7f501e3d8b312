// How far the daemon's verification of a mapping has come, so that any daemon can go on. It is an
// item of the table `fastpath_pair`. If the item is lost, the round only begins again.
//
//   PAIR/verify/NAME   {run: S, ended: N, verified: N, differences: N, drifted: BOOL, turn: N,
//                       order: S, last: L of B, rows_done: BOOL, last_item: L, rows: N}
//
// Threads: any; blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

struct VerifyRound {
  std::string run;           // MappingRecord::run of the copy that it verifies.
  uint64_t ended_s = 0;      // The Unix time at which the round before ended. 0: there was none.
  uint64_t verified_s = 0;   // MappingRecord::verified_s as the round saw it last.
  uint64_t differences = 0;  // Found so far, and not repaired.
  bool drifted = false;      // Some of them are of shape.
  uint64_t turn_us = 0;      // The Unix time of the latest turn.
  VerifyPlace place = {};
};

absl::StatusOr<std::optional<VerifyRound>> ReadRound(client::Client& client,
                                                     const std::string& pair,
                                                     const Mapping& mapping);
absl::Status SaveRound(client::Client& client, const std::string& pair, const Mapping& mapping,
                       const VerifyRound& round);

}  // namespace fastpath::hybrid
