// Turns the remnants of a cluster into the rows of a new cluster's only node. It uses no file and
// no clock, so the simulation runs it too.
//
// Threads: blocks in the caller's.
#pragma once

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/recover/streams.h"
#include "node/recover/survivors.h"

namespace fastpath::node::recover {

struct NewCluster {
  std::string id;
  NewStreams streams;
  storage::WriteBatch changes;     // They follow the rows of all remnants.
  std::vector<std::string> notes;  // For the operator.
  partition::Stamp newest = 0;     // The last change that survived.
  partition::Stamp now = 0;        // The log time that the clock implies.
};

// `map` comes from CompleteSplits.
absl::StatusOr<NewCluster> PlanCluster(api::Map map, Remnants& remnants, Random& random,
                                       partition::Stamp wall);

// Passes on all rows of the remnant, with its records in the new streams.
absl::Status CopyRemnant(const Remnant& from, const NewStreams& streams,
                         absl::FunctionRef<absl::Status(const storage::WriteBatch&)> write);

}  // namespace fastpath::node::recover
