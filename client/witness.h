// Notices that a cluster was put back to older disks, or is a clone. Such a cluster cannot know
// that itself. So a program keeps the witness of each page that it has read, and shows it again
// later.
//
// Value types; the functions are thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "partition/api.pb.h"

namespace fastpath::client {

struct HistoryAnswer {
  // A group lacks changes that a witness has seen.
  struct Parting {
    api::BucketRange buckets;
    uint64_t stamp = 0;  // The group's changes after this stamp are not in the witness's history.
  };

  std::vector<Parting> partings;        // Empty: all witnesses hold.
  std::vector<api::Witness> witnesses;  // New ones, from the groups where they hold.
};

// The form in which a witness is stored. It never changes: first "." last "." reign "." stamp.
std::string EncodeWitness(const api::Witness& witness);
std::optional<api::Witness> DecodeWitness(std::string_view text);

}  // namespace fastpath::client
