// A transaction that has passed the leader's checks (partition/state/admission.h). It is a value
// type.
#pragma once

#include <cstdint>
#include <vector>

#include "partition/command.pb.h"
#include "storage/keys.h"

namespace fastpath::partition {

struct AdmittedTransact {
  storage::Bucket place = 0;
  uint64_t fingerprint = 0;
  std::vector<command::Write> writes;    // One for each item of the request,
  std::vector<storage::Bucket> buckets;  // and the bucket of each.
};

}  // namespace fastpath::partition
