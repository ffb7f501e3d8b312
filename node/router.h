// Passes a client's request to the replica or the part that can serve it, or redirects the client
// (node/cluster/redirects.h). A request without the right gets neither.
// Requests and replies name groups by their ids (node/id_gate.h).
//
// Threads: the shard's executor.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "node/admin/leftovers.h"
#include "node/admin/scrubber.h"
#include "node/cluster/directory.h"
#include "node/cluster/old_layout.h"
#include "node/cluster/redirects.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/health/health.h"
#include "node/id_gate.h"
#include "node/index_router.h"
#include "node/relay.h"
#include "node/shard/shard.h"
#include "node/short_pages.h"
#include "node/transactions/transact_get.h"
#include "node/transactions/transactions.h"
#include "partition/requests/traits.h"

namespace fastpath::node {

class NodeAdmin;
class Pass;
class RegionLinks;
class Reporter;
class Standing;
class TableAdmin;
class Throttle;
class Traffic;

class Router {
 public:
  struct Parts {
    Transactions* transactions = nullptr;
    TransactGets* transact_gets = nullptr;
    TableAdmin* tables = nullptr;
    NodeAdmin* admin = nullptr;
    RegionLinks* region_links = nullptr;
    const Standing* standing = nullptr;
    Throttle* throttle = nullptr;
    Traffic* traffic = nullptr;
    Reporter* reporter = nullptr;
    Health* health = nullptr;
  };
  Router(const Environment& environment, Shard* shard, Directory* directory,
         const Redirects* redirects, Parts parts);

  // `request` and its `traits` are read during the call only. `done` runs once, maybe inline, or
  // never if the replica is destroyed: then the server answers at the deadline.
  void Serve(const api::Request& request, const requests::RequestTraits& traits,
             const std::shared_ptr<Pass>& pass, ReplyDone done);
  // For each request, the engine's key of the row that it gets; empty for all others. The engine
  // begins to fetch these rows together. The keys are valid until the next call.
  absl::Span<const std::string> Locate(absl::Span<const api::Request* const> requests);
  // Serves a Get that needs no waiting and is not refused, which is most of them. `row_key` is from
  // Locate, and `now` was read after the request arrived. The reply is valid until the next call.
  // Null: call Serve.
  api::Reply* ServeAtOnce(const api::Request& request, const requests::RequestTraits& traits,
                          const std::string& row_key, Pass& pass, Micros now);
  void TakeReceipt(uint64_t receipt) const;  // For a throttled try (budgets/sdk_tries.h).
  // The caller of Serve passes each reply through this before it sends it.
  void Present(api::Reply& reply) const {
    ids_.Translate(reply);
    if (reply.has_table() || reply.has_map()) ShowOldIndexesAsCreating(reply);
  }
  void StartDraining() { draining_ = true; }  // New writes are refused from now on.
  bool avoided() const { return parts_.health->avoided(); }
  IndexRouter& indexes() { return indexes_; }

 private:
  void ServeOnceConfirmed(Replica& replica, api::Request request, const std::shared_ptr<Pass>& pass,
                          ReplyDone done);
  bool RefusedForHealth(const api::Request& request, const requests::RequestTraits& traits,
                        ReplyDone& done);
  // Takes `done` if a condition of the write has not passed its barrier.
  bool RefusedAsStale(const api::Request& request, const requests::RequestTraits& traits,
                      const std::shared_ptr<Pass>& pass, ReplyDone& done);
  // Calls Route, unless a budget refuses the request.
  void RouteWithinBudgets(const api::Request& request, const requests::RequestTraits& traits,
                          const Pass& pass, ReplyDone done);
  void Route(const api::Request& request, const requests::RequestTraits& traits, const Pass& pass,
             ReplyDone done);
  void Write(const api::Request& request, const Pass& pass, ReplyDone done);
  void ReadPage(const api::Request& request, ReplyDone done);  // For a query, scan or export.
  void Query(uint32_t id, const api::QueryRequest& query, ReplyDone done);
  void Scan(uint32_t id, const api::ScanRequest& scan, ReplyDone done);
  void ReadStream(const api::Request& request, ReplyDone done);
  void ReadStates(const api::Request& request, ReplyDone done);
  void ServeDaemon(const api::Request& request, ReplyDone done);
  Micros WaitOf(const api::Request& request, uint32_t wait_ms) const;  // Of a long poll.
  void TransactWrite(const api::Request& request, const Pass& pass, ReplyDone done,
                     std::unique_ptr<api::Reply> refusal = nullptr);

  const Environment env_;
  Shard* shard_;
  Directory* directory_;
  const Redirects* const redirects_;
  const Parts parts_;
  IdGate ids_;
  IndexRouter indexes_;
  ShortPages short_pages_;
  Relay relay_;
  Leftovers leftovers_{env_, shard_, redirects_};
  Scrubber scrubber_{env_, shard_, directory_};
  bool draining_ = false;
  // These two are kept for their memory.
  api::Reply at_once_;
  std::vector<std::string> row_keys_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
