// Manages the cluster, on the node that leads the meta group: it registers
// nodes, takes their reports, brings table changes to every group, and carries
// out moves and splits. On other nodes it does nothing. A new leader
// rebuilds all its state from meta's state and the next reports.
//
// Threads: the shard's executor.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "node/cluster/directory.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"
#include "partition/placement/layout.h"

namespace fastpath::node {

class Census;
class Migrator;
class Mover;
class Splitter;

class MetaDriver {
 public:
  MetaDriver(const Environment& environment, Shard* shard, Directory* directory);
  ~MetaDriver();

  void Join(const peer::Join& join, Answerer answer);
  void Report(raft::NodeId from, const peer::Report& report, Answerer answer);  // Answers at once.
  // An operator's request. The caller has confirmed that this node leads meta.
  void Manage(api::ClusterRequest request, api::AuditEntry audit, ReplyDone done);
  // Refuses a change that a group could not apply yet. UNIMPLEMENTED: a node has an older program.
  // NOT_READY: a group has not reported the version, or this node does not lead meta.
  std::optional<partition::Refusal> CheckGroupsKnow(uint32_t version);
  // Refuses the deletion of a table whose archive would not get its last writes.
  std::optional<partition::Refusal> CheckArchiveOf(const api::Table& table);
  // Meta's role or state changed.
  void Changed();
  void Tick();

 private:
  // A table change that some groups do not have yet: a new table, a new TTL attribute, or a
  // deletion.
  struct Settling {
    api::TableState state = api::TABLE_STATE_UNSPECIFIED;
    uint64_t revision = 0;
    enum class Round : uint8_t { kOnly, kClose, kLearn, kFill };  // See peer::ProposeTable.
    Round round = Round::kOnly;
    // Both hold ids, so the halves of a group that splits are asked again.
    std::set<uint32_t> done;
    std::set<uint32_t> asked;
    Micros retry_at = 0;
    bool proposed = false;
  };

  // Null unless it leads and serves. Forgets the state of an earlier term.
  Replica* Meta();
  void Drive();
  void DriveSoon();  // Soon, once for all changes until then.
  void Forget();
  static Settling::Round FirstRoundOf(const api::Table& table);
  void SettleTables(Replica& meta);
  void SettleIn(const api::Table& table, uint32_t id);
  api::ClusterResult Describe(const Replica& meta, const placement::Layout& layout) const;
  void Place(Replica& meta);
  void Register(Replica& meta, const api::Node& node);
  void TakeDescriptor(Replica& meta, const api::GroupDescriptor& descriptor);
  void NotLeader(Answerer& answer) const;
  void LogTable(Replica& meta, Settling& settling, uint32_t space);

  const Environment env_;
  Shard* shard_;
  Directory* directory_;

  raft::Term term_ = 0;  // In which this node leads. 0: it does not, and these four are null.
  std::unique_ptr<Census> census_;
  std::unique_ptr<Mover> mover_;
  std::unique_ptr<Migrator> migrator_;
  std::unique_ptr<Splitter> splitter_;
  std::map<raft::GroupId, uint64_t> descriptors_;  // Epochs being proposed.
  std::set<raft::NodeId> registering_;
  std::map<uint32_t, Settling> settling_;  // By space.
  Micros next_drive_ = 0;
  Micros next_plan_ = 0;
  bool drive_posted_ = false;
  Micros idle_until_ = 0;      // The last plan had no steps, and nothing has changed since.
  Micros strained_until_ = 0;  // Some node's users were delayed.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
