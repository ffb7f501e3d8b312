// Serves RegionRequest on meta's leader (DESIGN.md "Changes of members"). A change or a
// verification runs as a job. A request waits a second for its job, and then gets IN_PROGRESS; an
// equal request waits for the same job.
//
// Threads: the shard's executor. The parts outlive it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/regions/sites.h"

namespace fastpath::node {

class Comparisons;
class HazardWatch;
class DivergenceMarker;
class JoinOpener;
class RegionJob;

class RegionMembers {
 public:
  RegionMembers(const Environment& environment, RegionParts parts);
  ~RegionMembers();

  // The caller has confirmed that this node leads meta. `audit` is for a change.
  void Serve(const api::RegionRequest& request, const api::AuditEntry& audit, Micros deadline,
             ReplyDone done);
  // The part of an UpdateTable or DeleteTable that concerns other regions. Nullopt: it has none.
  std::optional<api::RegionRequest> PartOf(const api::Request& request) const;
  // Serves that part. After OK, an update is complete, or the reply's table is deleted or may be.
  void ServePart(const api::RegionRequest& part, const api::AuditEntry& audit, Micros deadline,
                 ReplyDone done);
  void Answer(const api::ReadStatesRequest& request, Answerer answer) {
    sites_.Answer(request, std::move(answer));
  }
  void Tick();
  Comparisons* comparisons();  // Null unless this node leads meta.
  HazardWatch* hazards();      // Likewise.
  void AddWarnings(api::StatusResult& status) const;

 private:
  struct Running;

  // Null unless this node leads meta. It drops the jobs of an earlier term.
  const Replica* Meta();
  // Adds comparisons and lost tables to a description, and passes a verification's result on.
  ReplyDone WithFindings(const api::RegionRequest& request, ReplyDone done);
  ReplyDone WithHazards(ReplyDone done);
  void Describe(const api::Map& map, const api::RegionRequest& request, ReplyDone done);
  void Run(const api::RegionRequest& request, const api::AuditEntry& audit, bool deleting,
           Micros deadline, ReplyDone done);
  void StopRemoval(const std::string& table, const std::string& region);
  void Hold(const std::shared_ptr<Running>& running, Micros deadline, ReplyDone done);
  void Finished(const std::string& key, const std::shared_ptr<Running>& running);

  const Environment env_;
  RegionSites sites_;
  raft::Term term_ = 0;  // In which this node leads. 0: it does not.
  std::unique_ptr<JoinOpener> opener_;
  std::unique_ptr<DivergenceMarker> marker_;
  std::unique_ptr<Comparisons> comparisons_;
  std::unique_ptr<HazardWatch> hazards_;
  // A change has its table's name as its key, so that each table has one at a time. A cancellation
  // runs beside it.
  std::map<std::string, std::shared_ptr<Running>> jobs_;
  Lifetime lifetime_;
};

// For the end of read-only mode: answers READ_ONLY if the table still refuses writes, because its
// copy is leaving or diverged.
ReplyDone UnlessCopyIsClosed(ReplyDone done);

}  // namespace fastpath::node
