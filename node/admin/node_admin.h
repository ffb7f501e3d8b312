// Serves the requests about the cluster and this node: the map, status, hot keys, restarts, access
// keys, memos, and changes of members and leaders.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "node/cluster/redirects.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"

namespace fastpath::node {

class KeyAdmin;
class KeyStore;
class MetaDriver;
class Pass;
class RegionWatch;
class Reporter;
class Traffic;

class NodeAdmin {
 public:
  struct Parts {
    MetaDriver* meta = nullptr;
    const Traffic* traffic = nullptr;
    const KeyStore* keys = nullptr;
    KeyAdmin* key_admin = nullptr;
    Reporter* reporter = nullptr;
    RegionWatch* region_watch = nullptr;
    std::function<void(api::StatusResult&)> describe;  // Adds the other parts' state and warnings.
    std::function<void()> restart;                     // Null: the node cannot restart itself.
    std::function<void(std::function<void(absl::Status)>)> check_restart;  // See Node::Callbacks.
    std::function<api::ProcessStatus(bool for_report)> describe_process;   // May be null.
  };
  NodeAdmin(const Environment& environment, const Shard* shard, const Directory* directory,
            const Redirects* redirects, Parts parts);

  // A request is read during the call only. `done` runs once, maybe inline, or never.
  void Map(const api::MapRequest& request, ReplyDone done);
  void Status(const api::Request& request, const Pass& pass, ReplyDone done);
  // For Cluster, Hot and Restart.
  void Manage(const api::Request& request, const Pass& pass, ReplyDone done);
  // For Keys and Audit.
  void Access(const api::Request& request, const Pass& pass, ReplyDone done);
  void ServeMemos(const api::Request& request, const Pass& pass, ReplyDone done);
  void Digest(const api::Request& request, const Pass& pass, ReplyDone done);
  void Transfer(const api::TransferRequest& request, ReplyDone done);

  void FillStatus(api::StatusResult* status) const;

 private:
  void KnownMap(uint64_t newer_than, ReplyDone& done) const;
  void OneTableOfMap(const std::string& name, ReplyDone& done) const;
  void ManageCluster(const api::Request& request, const Pass& pass, ReplyDone done);
  api::HotResult Hot() const;
  void CheckAndRestart(uint64_t boot, api::AuditEntry audit, ReplyDone done);
  void Restart(api::AuditEntry audit);
  void Record(api::AuditEntry audit, std::function<void()> then);  // Whether that works or not.

  const Environment env_;
  const Shard* const shard_;
  const Directory* const directory_;
  const Redirects* const redirects_;
  const Parts parts_;
  const Micros started_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
