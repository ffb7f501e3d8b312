// Compares the items of two tables: numbers by value, and sets without order. An expired item
// counts as absent, since DynamoDB shows it for days and Fastpath does not.
//
// Threads: any; calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/mirror/reader.h"

namespace fastpath::client::mirror {

struct Suspect {
  size_t source_hash = 0;  // It changes with the source's item.
  const char* how = "";    // "missing", "extra" or "different".
};
using Suspects = std::map<Key, Suspect>;

struct Verdict {
  uint64_t items = 0;      // The source's.
  uint64_t differing = 0;  // They stayed different, and no mirror was about to mend them.
  uint64_t changing = 0;   // They changed at the source meanwhile, so the mirror refreshes them.
  Suspects examples;       // As many of the differing ones as the mirror's item can hold.
};

class Comparer {
 public:
  // The readers must outlive it. `ttl` is the attribute, or empty.
  Comparer(Reader& source, Reader& target, std::string ttl, std::function<int64_t()> now_ms);

  // The two passes: rows of the source that the target does not have like that, and rows of the
  // target that the source lacks.
  absl::StatusOr<Suspects> CheckSourceRows(Rows rows) const;
  absl::StatusOr<Suspects> CheckTargetRows(Rows rows) const;

  struct Watchers {
    // Waits until the target has the changes that were made before the call. False: no mirror is
    // bringing them.
    std::function<absl::StatusOr<bool>()> catch_up;
    // Gets the number of items scanned on both sides. Its failure ends the comparison.
    std::function<absl::Status(uint64_t)> progress;
  };
  // Scans both tables. The watchers are called by one thread at a time.
  absl::StatusOr<Verdict> CompareAll(const Watchers& watchers) const;
  // Compares the keys that `feed` passes on, from any threads. Those of one call must be distinct.
  using Feed = absl::FunctionRef<absl::Status(TakeKeys)>;
  absl::StatusOr<Verdict> CompareKeys(Feed feed, const Watchers& watchers) const;

 private:
  class Tally;

  // The item, or empty if it has expired.
  std::string_view Live(std::string_view item) const;
  absl::StatusOr<Suspects> Check(Rows rows, bool of_source) const;
  absl::Status Judge(Suspects suspects, const Watchers& watchers, Verdict& verdict) const;

  Reader& source_;
  Reader& target_;
  const std::string ttl_;
  const std::function<int64_t()> now_ms_;
};

}  // namespace fastpath::client::mirror
