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
  // One of each for every item of the request.
  std::vector<command::Write> writes;
  std::vector<storage::Bucket> buckets;
  std::vector<uint64_t> hashes;  // They cover the table and the whole key.
};

}  // namespace fastpath::partition
