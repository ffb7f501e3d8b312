// Lets meta's leader treat all regions alike, its own included: it describes them, changes their
// tables, and reads their states.
//
// Threads: the shard's executor. The parts outlive it. A callback runs later or inline; or never,
// if this object or the meta replica is destroyed first.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/regions/survey.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class GroupCalls;
class MetaDriver;
class RegionPeers;
class RegionWatch;

// The parts of a node that the changes of members use.
struct RegionParts {
  Shard* shard = nullptr;
  GroupCalls* calls = nullptr;
  MetaDriver* meta = nullptr;
  RegionPeers* peers = nullptr;
  RegionWatch* watch = nullptr;
  // Serves an UpdateTable or DeleteTable for this cluster alone.
  std::function<void(const api::Request&, const api::AuditEntry&, ReplyDone)> change_here;
};

class RegionSites {
 public:
  // A region that has not answered in this time counts as unreachable. It outlasts an election.
  static constexpr Micros kPatience_us = 5'000'000;

  struct SurveyPlan {
    std::string table;
    std::string other;  // A region that is asked besides the members. Empty: none.
    std::map<std::string, std::string> skipped;  // Regions that are not asked, with their problems.
    Micros patience = kPatience_us;
  };
  using Surveyed = absl::AnyInvocable<void(RegionSurvey)>;
  using Replies = absl::AnyInvocable<void(std::vector<api::Reply>)>;
  struct Read {
    std::string region;
    api::ReadStatesRequest request;
  };

  RegionSites(const Environment& environment, RegionParts parts)
      : env_(environment), parts_(std::move(parts)) {}

  const Environment& env() const { return env_; }
  const RegionParts& parts() const { return parts_; }
  Replica* LeadingMeta() const;  // Null unless this node leads meta, and serves.

  // The own region, with its copy of the table, if that is global. Requires LeadingMeta.
  api::RegionResult DescribeHere(const std::string& table);
  // The own copy is read last, and strongly. So it is at least as new as all the others. `done`
  // never runs if this node no longer leads meta.
  void Survey(SurveyPlan plan, Surveyed done);
  // `own` is the own region's name, as in a survey. The request changes a table.
  void Change(const std::string& own, const std::string& region, api::Request request,
              const api::AuditEntry& audit, ReplyDone done);
  // The replies have the order of the reads. Requires at least one.
  void ReadStates(const std::string& own, std::vector<Read> reads, Replies done);
  // Serves another node's part of ReadStates.
  void Answer(const api::ReadStatesRequest& request, Answerer answer);

 private:
  struct Surveying;

  api::RegionResult::Copy::State OwnState(const api::Table& table);
  std::string WhyUnfit(const Replica& meta) const;
  bool AskMissing(const std::shared_ptr<Surveying>& surveying);
  void Continue(const std::shared_ptr<Surveying>& surveying);
  void CallPeer(const std::string& region, api::Request request, uint32_t group, Micros patience,
                ReplyDone done);
  void ReadHere(const api::ReadStatesRequest& request, ReplyDone done);

  const Environment env_;
  const RegionParts parts_;
  std::set<uint32_t> open_;  // The spaces of the copies that all groups are known to serve.
  Lifetime lifetime_;
};

// The table of that name, or null.
const api::Table* TableNamed(const api::Map& map, const std::string& name);
// A reply that has only these two.
api::Reply RegionReply(api::Code code, std::string message);

}  // namespace fastpath::node
