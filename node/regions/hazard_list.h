// The known hazards of one global table, and the progress of its inspection (DESIGN.md "Hazards").
//
// Value type. It reads no clock: `now_s` is the Unix time.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/peers/peer.pb.h"
#include "partition/protocol/hazards.h"

namespace fastpath::node {

class HazardList {
 public:
  using Hazard = api::RegionResult::Hazard;
  static constexpr int kKindLimit = 4;  // Further attributes show once some of these have ended.
  static constexpr int kAcceptedLimit = 32;
  static constexpr int64_t kWrittenLapse_s = 86'400;
  static constexpr int64_t kRefresh_s = 3'600;  // For a write's time, and for held hazards.

  explicit HazardList(peer::TableHazards memo = {}) : memo_(std::move(memo)) {}
  const peer::TableHazards& memo() const { return memo_; }
  bool inspecting() const { return memo_.inspected_s() == 0; }

  // Drops the hazards that have ended, and begins an inspection if one is due.
  void Follow(const api::Table& table, int64_t now_s);
  void NoteWritten(const std::string& name, int64_t now_s);
  // Takes the next page of the inspection. An empty `after` ends it.
  void Inspect(const api::Table& table, const api::ReadStatesResult& page, std::string after,
               int64_t now_s);
  // InvalidArgument: a name is wrong, or there are too many. Nothing changes then.
  absl::Status Review(const api::RegionRequest::Review& review);
  // Includes the hazards of the settings, so `table` needs its tags.
  std::vector<Hazard> Shown(const api::Table& table) const;

 private:
  bool Accepts(const std::string& name) const;
  Hazard* Find(const std::string& name);
  Hazard* Admit(const std::string& name);  // Null: it is accepted, or its kind is full.
  void BeginInspection();
  void DropEnded();

  peer::TableHazards memo_;
};

}  // namespace fastpath::node
