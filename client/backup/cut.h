// Pins all groups at one moment, and reads from the pins (partition/DESIGN.md "Backups").
//
// Threads: the job's.
#pragma once

#include <map>

#include "client/backup/cluster.h"
#include "client/backup/manifest.pb.h"

namespace fastpath::client::backup {

// Replicas keep a pin so long after the last word from its backup.
inline constexpr uint32_t kPinLife_s = 600;

// Reads the manifest's id and selection, and sets its moment, groups and tables. Tries again until
// `patience` is over. NotFound: a selected table does not exist, or is not usable yet.
absl::Status TakeCut(Cluster& cluster, Micros patience, Manifest& manifest);
// Prolongs the pins' life, without waiting for the answers.
void KeepPins(Cluster& cluster, const Manifest& manifest);
// A group that does not answer soon keeps its pin to the end of its life.
void DropPins(Cluster& cluster, const Manifest& manifest);

// Reads each page from any replica that still has the pin.
class PinReader {
 public:
  explicit PinReader(Cluster& cluster) : cluster_(cluster) {}

  // The page at the manifest's cursor. Aborted: no replica that answers has the pin.
  absl::StatusOr<api::BackupResult> Read(const Manifest& manifest);
  // Asks for that page already. The cursor must not change until Read.
  void ReadAhead(const Manifest& manifest);

 private:
  Target& SourceOf(uint32_t group);

  Cluster& cluster_;
  Cluster::Pending ahead_;
  std::map<uint32_t, Target> sources_;  // By group, if not the leader.
};

}  // namespace fastpath::client::backup
