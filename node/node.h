// A whole node: the composition root of everything but the ports. It opens the
// log, reads its identity (or creates or joins a cluster), starts its groups
// and serves.
//
// Threads: the executor's, or one that borrows it. It has no thread, clock or file of its own,
// so a simulation runs many nodes in one thread. Ports outlive the node. It may
// be destroyed at any time from outside its own callbacks, which is a crash: a
// new node on the same disk and engine goes on from what was durable.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/access/key_admin.h"
#include "node/access/key_store.h"
#include "node/admin/node_admin.h"
#include "node/admin/table_admin.h"
#include "node/background/stream_trim.h"
#include "node/budgets/budgets.h"
#include "node/budgets/throttle.h"
#include "node/cluster/directory.h"
#include "node/cluster/joiner.h"
#include "node/cluster/lag_watch.h"
#include "node/cluster/meta_driver.h"
#include "node/cluster/meta_orders.h"
#include "node/cluster/rebuilder.h"
#include "node/cluster/reporter.h"
#include "node/cluster/settings_watch.h"
#include "node/cluster/standing.h"
#include "node/cluster/strays.h"
#include "node/cluster/timekeeper.h"
#include "node/deliveries/index_waits.h"
#include "node/environment/background_budget.h"
#include "node/environment/environment.h"
#include "node/environment/hazard_notes.h"
#include "node/environment/lifetime.h"
#include "node/health/health.h"
#include "node/peer_service.h"
#include "node/peers/transport.h"
#include "node/regions/links.h"
#include "node/regions/peers.h"
#include "node/regions/region_watch.h"
#include "node/router.h"
#include "node/server.h"
#include "node/shard/shard.h"
#include "node/transactions/transact_get.h"
#include "node/transactions/transactions.h"

namespace fastpath::auth {
class Keys;
}  // namespace fastpath::auth

namespace fastpath::node {

class Checks;
class DamageWatch;
class DataWait;
class TornTailWatch;

struct Ports {
  Clock* clock = nullptr;
  Random* random = nullptr;
  Executor* executor = nullptr;
  Network* client_network = nullptr;
  Network* peer_network = nullptr;
  storage::Disk* disk = nullptr;
  storage::Engine* engine = nullptr;
  Random* secrets = nullptr;  // Unpredictable. Null: `random`, which will do in a simulation.
  storage::Volume* volume = nullptr;
  RegionAccess* regions = nullptr;         // Null: other regions are dialled over `client_network`.
  std::function<Micros()> processor_time;  // Reads the logic's, in a task or timer. May be null.
};

class Node {
 public:
  struct Callbacks {
    std::function<void()> ready;  // Once: serving. See TellIfReady.
    // Once: the node cannot go on and must be destroyed; its process ends.
    std::function<void(absl::Status)> failed;
    // These may be null, and may be called more than once.
    std::function<void()> removed;             // The cluster has removed this node for good.
    std::function<void()> restart;             // An operator asks for it.
    std::function<absl::Status()> may_create;  // Asked before the node creates a cluster.
    // Makes the hold durable that the node has inherited by joining.
    std::function<absl::Status(uint32_t version)> hold;
    // The keys that this node accepts from now on; first before `ready`.
    std::function<void(std::shared_ptr<const auth::Keys>)> keys;
    // Finds out whether the node would start again, and answers once, on the node's executor.
    // Required if `restart` is set.
    std::function<void(std::function<void(absl::Status)>)> check_restart;
    // The node has stopped serving, for this reason; empty: it serves again. May be null.
    std::function<void(const std::string&)> stopped;
    std::function<api::ProcessStatus(bool for_report)> describe_process;  // May be null.
  };
  Node(NodeOptions options, Ports ports, Callbacks callbacks);
  ~Node();

  void BeReadyOnlyWithData() { awaits_data_ = true; }  // Before Start. See cluster/data_wait.h.
  void Start();
  void AnnounceStop();  // The node still serves, but gets no more leaders.
  // Hands leadership over, answers what is in flight, flushes the engine. Takes
  // 27 seconds at most (drain.cc), then `done`.
  void Shutdown(std::function<void()> done);

  // Call it at the start, and again when they change.
  void SetSharedSettings(std::vector<peer::SharedSetting> settings) {
    settings_.Set(std::move(settings));
  }

  // The state of TLS, and the key of this node's certificate (api.Node). Call it before Start, and
  // again when they change.
  void SetTls(api::TlsStatus status, std::string key) {
    metrics_.tls = std::move(status);
    self_.set_key(std::move(key));
  }

  void NoteNewCertificate();  // After SetTls. Open connections still have the old one.

  void SetArchiveNews(std::vector<std::string> warnings, std::map<uint32_t, std::string> troubles) {
    metrics_.archive_warnings = std::move(warnings);
    metrics_.archive_troubles = std::move(troubles);
  }

  bool built() const { return server_ != nullptr; }  // The views below need it.
  bool draining() const { return draining_; }        // Shutdown has begun.
  bool healthy() const;            // It serves, and reaches a leader of every group.
  std::string WhyUnready() const;  // Why /readyz answers 503. It may be called at any time.
  Health& health() const { return *health_; }
  // Why /healthz/region answers 503. Empty: it answers 200. It may be called before the node is
  // built.
  std::string region_problem() const;
  const Identity& identity() const { return identity_; }
  const std::string& client_address() const { return self_.client_address(); }
  const std::string& peer_address() const { return self_.peer_address(); }
  void FillStatus(api::StatusResult* status) const {  // Empty until the node is built.
    if (admin_ != nullptr) admin_->FillStatus(status);
  }
  const Metrics& metrics() const { return metrics_; }
  void CountRepeatedId() { ++metrics_.repeated_ids; }
  const BackgroundBudget& background() const { return background_; }
  const FailingJobs& failing() const { return failing_; }
  const SettingsWatch& settings() const { return settings_; }
  const Shard& shard() const { return *shard_; }
  const Directory& directory() const { return *directory_; }
  const Standing& standing() const { return *standing_; }
  const Rebuilder& rebuilder() const { return *rebuilder_; }
  const Marks& marks() const { return *marks_; }
  const LagWatch& lag_watch() const { return *lag_watch_; }
  const DamageWatch& damage_watch() const { return *damage_watch_; }
  const Traffic& traffic() const { return *traffic_; }
  const Budgets& budgets() const { return *budgets_; }
  const Timekeeper& timekeeper() const { return *timekeeper_; }
  const RegionLinks& region_links() const { return *region_links_; }
  RegionWatch& region_watch() const { return *region_watch_; }
  RegionMembers& region_members() const { return tables_->regions(); }
  const Server& server() const { return *server_; }
  const Transport& transport() const { return *transport_; }
  const storage::RaftLog* log() const { return log_.get(); }
  const DiskSpace& space() const { return *space_; }
  // Also before it is built.
  bool disk_full() const { return space_ != nullptr ? space_->full() : waits_for_space_; }

 private:
  void Fail(absl::Status why);
  std::string WhyDown() const;  // Empty: this node serves.
  Environment MakeEnvironment();
  Reporter::Rider MakeRider();
  absl::Status Listen();
  // Tries again while the disk has no space for a log segment.
  void OpenLog();
  // `has_groups`: the engine has the state of some group.
  void LogOpened(absl::StatusOr<std::unique_ptr<storage::RaftLog>> log, bool has_groups);
  void IdentityLoaded(std::optional<Identity> identity);
  void OpenMarks(std::optional<Identity> identity);
  void Build(const storage::RaftLog::Notes& notes);
  void BuildServices();
  void Describe(api::StatusResult& status) const;
  bool RefusedOldLog();
  void Bootstrap();
  void Join();
  absl::Status InheritHold(uint32_t version);
  void Joined(const peer::JoinResult& result);
  // Writes and flushes, then calls `then`.
  void Store(storage::WriteBatch batch, std::function<void()> then);
  void Recover();
  void RecoverGroups();
  void RunUnlessDuplicate();
  void Run();
  void AddJobs(Jobs& jobs);
  void Tick();
  void TickEarly();  // Until Run: ends calls that are overdue.
  void MetaChanged();
  void TellIfReady();
  bool ServesWithoutSomeGroups() const;
  bool LeadersKnown() const;  // All groups known here have a known leader.

  bool HandOver();
  void Drain(Micros give_up, Micros led_at);
  uint32_t IdOf(raft::GroupId group) const;

  NodeOptions options_;  // Only InheritHold changes them.
  const Ports ports_;
  Callbacks callbacks_;
  Identity identity_;
  api::Node self_;
  Metrics metrics_;
  BackgroundBudget background_{ports_.clock, ports_.executor};
  FailingJobs failing_{ports_.clock, [this](raft::GroupId group) { return IdOf(group); }};
  HazardNotes hazards_{ports_.clock};
  DiskFaults faults_{ports_.clock};
  SettingsWatch settings_{ports_.clock};
  bool failed_ = false;
  bool waits_for_space_ = false;
  bool running_ = false;
  bool ready_ = false;
  bool draining_ = false;
  bool awaits_data_ = false;
  Micros next_tick_ = 0;
  Micros running_since_ = 0;
  std::function<void()> drained_;

  std::unique_ptr<Marks> marks_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<storage::RaftLog> log_;
  std::unique_ptr<DiskSpace> space_;
  std::unique_ptr<Shard> shard_;
  std::unique_ptr<Directory> directory_;
  std::unique_ptr<Standing> standing_;
  std::unique_ptr<Health> health_;
  std::unique_ptr<Rebuilder> rebuilder_;
  std::unique_ptr<TornTailWatch> torn_tail_;
  std::unique_ptr<LagWatch> lag_watch_;
  std::unique_ptr<Checks> checks_;
  std::unique_ptr<DamageWatch> damage_watch_;
  std::unique_ptr<KeyStore> keys_;
  std::unique_ptr<KeyAdmin> key_admin_;
  std::unique_ptr<Traffic> traffic_;
  std::unique_ptr<Budgets> budgets_;
  std::unique_ptr<Throttle> throttle_;
  std::unique_ptr<Strays> strays_;
  std::unique_ptr<Transactions> transactions_;
  std::unique_ptr<TransactGets> transact_gets_;
  std::unique_ptr<Deliveries> deliveries_;
  std::unique_ptr<IndexWaits> index_waits_;
  std::unique_ptr<RegionPeers> region_peers_;
  std::unique_ptr<RegionLinks> region_links_;
  std::unique_ptr<RegionWatch> region_watch_;
  std::unique_ptr<Redirects> redirects_;
  std::unique_ptr<TableAdmin> tables_;
  std::unique_ptr<NodeAdmin> admin_;
  std::unique_ptr<Router> router_;
  std::unique_ptr<MetaOrders> orders_;
  std::unique_ptr<PeerService> peer_service_;
  std::unique_ptr<Server> server_;
  std::unique_ptr<Reporter> reporter_;
  std::unique_ptr<Timekeeper> timekeeper_;
  std::unique_ptr<MetaDriver> meta_;
  std::unique_ptr<StreamTrim> stream_trim_;
  std::unique_ptr<Joiner> joiner_;
  std::unique_ptr<DataWait> data_wait_;  // Null unless it runs and `awaits_data_`.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
