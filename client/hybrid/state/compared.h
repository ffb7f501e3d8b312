// Compared reads: the evidence that the other store can lead an entity. Applications hand their
// reads in; the daemon takes them, judges them, and counts. Two items of the table `fastpath_pair`
// hold them. Applications write the first, so its names can never change:
//
//   PAIR/compare/NAME    {equal: N, reads: L of M}
//   PAIR/compared/NAME   {run: S, clean: N, mismatches: N, latest: L of S}
//
// Equal and doubtful reads travel together. So a crash or a full item loses both, and never makes
// the evidence look better.
//
// Threads: any; calls block. Ownership: the client outlives it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/state/mode.h"

namespace fastpath::hybrid {

struct HandedReads {
  uint64_t equal = 0;              // The application found row and item equal.
  std::vector<client::Item> keys;  // The daemon has to compare these.
};

struct Evidence {
  static constexpr size_t kLatestLimit = 10;
  static constexpr char kWayBack[] = "fastpath";  // The `run` while Fastpath leads.

  std::string run;     // MappingRecord's. Evidence counts only for one copy of the rows.
  uint64_t clean = 0;  // Compared reads since the last mismatch.
  uint64_t mismatches = 0;
  std::vector<std::string> latest;  // The newest mismatches in words.
};

class ComparedReads {
 public:
  static constexpr size_t kKeysLimit = 5000;  // While as many wait, HandIn is refused.

  ComparedReads(client::Client& client, const std::string& pair, const std::string& mapping);

  absl::Status HandIn(const HandedReads& reads);
  absl::StatusOr<HandedReads> Take();

  absl::StatusOr<Evidence> Read(Mode mode);  // The evidence for leaving this mode's leader.
  absl::Status Forget();
  // With any mismatch, none of `reads` counts as clean.
  absl::Status Count(const std::string& run, uint64_t reads,
                     const std::vector<std::string>& mismatches);

 private:
  absl::StatusOr<Evidence> Read(const std::string& run);

  client::Client& client_;
  const std::string pair_;
  const std::string mapping_;
  const client::Key handed_;
  const client::Key evidence_;
};

}  // namespace fastpath::hybrid
