// Serves the clients' connections. Many requests of a connection are in flight
// at once and are answered as they finish, by id. At its deadline a request is
// answered UNKNOWN if it may take effect, otherwise DEADLINE. Past a limit the
// answer is OVERLOADED at once: too many or too large requests, too many
// replies that clients do not read, or writes that wait so long already that a
// new one would miss its deadline. Background work waits for its turn (bulk_requests.h).
//
// Threads: the shard's executor.
#pragma once

#include <google/protobuf/arena.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "node/access/key_store.h"
#include "node/admin/refusals.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/recent_latency.h"
#include "node/router.h"
#include "node/slow_requests.h"
#include "node/trace_log.h"

namespace fastpath::node {

class IndexWaits;

class Server {
 public:
  Server(const Environment& environment, Network* network, Router* router, IndexWaits* index_waits,
         KeyStore* keys, Random* secrets);
  ~Server();

  absl::StatusOr<std::string> Listen(const std::string& address);
  void Tick();  // Answers overdue requests; call it about every 20 ms.
  // Asks the clients with TLS, one by one, to replace their connections. With `only_nodes` it asks
  // those that have shown a node's certificate.
  void AskToRenew(bool only_nodes);

  size_t in_flight() const { return requests_.size(); }
  size_t connections() const { return sessions_.size(); }

 private:
  struct Session;
  struct InFlight {
    uint64_t session = 0;
    uint64_t id = 0;  // The client's.
    Micros arrived = 0;
    Micros deadline = 0;
    size_t bytes = 0;
    Op op = Op::kUnknown;
    bool writes = false;
    bool queued = false;  // It is a single write, and is not applied yet.
    bool bulk = false;    // It is background work.
    raft::GroupId group = 0;
    std::string table;
  };

  void Accepted(std::unique_ptr<Connection> connection);
  void RefuseConnection(std::unique_ptr<Connection> connection);
  void Closed(uint64_t session, const absl::Status& why);
  void OnFrames(uint64_t session, std::span<const std::string_view> frames);
  void Take(uint64_t session_id, Session& session, const api::Request& request, size_t bytes,
            const std::string& row_key);
  void ServeInTurn(uint64_t token, const api::Request& request, std::shared_ptr<Pass> pass);
  void Unreadable(uint64_t session, uint64_t id);  // `id`: 0 if it does not parse either.
  // The reason to refuse it; null if there is room.
  const char* Overload(const Session& session, const InFlight& request);
  const char* WritesAreLate(const InFlight& request);
  ReplyDone Completion(uint64_t token, const api::Request& request, bool writes);
  ReplyDone AddingRefusals(const api::Request& request, std::shared_ptr<Pass> pass, ReplyDone done);
  void Finish(uint64_t token, api::Reply& reply);
  Micros Measure(const InFlight& request, api::Code code);  // Returns the time of its end.
  const char* Undeliverable(const Session& session, size_t bytes) const;
  void Send(Session& session, uint64_t id, Op op, bool may_have_written, api::Reply& reply);
  // Requires that `bytes` is the result of the reply's last ByteSizeLong.
  void Transmit(Session& session, Op op, const api::Reply& reply, size_t bytes);

  const Environment env_;
  Network* network_;
  Router* router_;
  IndexWaits* index_waits_;
  KeyStore* keys_;
  Random* secrets_;
  google::protobuf::Arena arena_;  // Of the requests being taken in.
  std::map<uint64_t, std::unique_ptr<Session>> sessions_;
  absl::flat_hash_map<uint64_t, InFlight> requests_;
  uint64_t last_session_ = 0;
  uint64_t last_token_ = 0;
  size_t request_bytes_ = 0;
  size_t reply_bytes_ = 0;       // Unsent at the last tick, and sent since.
  std::deque<uint64_t> writes_;  // Tokens in order of arrival; some may be answered.
  size_t writes_in_flight_ = 0;
  TraceLog traces_;
  SlowRequests slow_;
  RecentLatency recent_latency_;
  Refusals refusals_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
