// The client's logic as a pure event machine on ports. It routes and sends every request,
// retries it by error class under one session, and ends each operation exactly once: ok,
// refused or unknown. It has no thread, lock, clock or socket: client/internal/io runs it on a
// thread with real ports, a simulation on simulated ones.
//
// An operation goes through these states:
//   Call -> (waiting: too many in flight) -> (waiting: a barrier) -> route
//     -> (waiting: map or connection) -> sent
//     -> final answer -> done
//     -> redirect or retryable error; connection lost; no answer in time -> route again
//   at its deadline: refused if no try can have been executed, otherwise unknown.
//
// Threads: the executor's only. Ownership: the ports outlive the core. Destroy it outside its own
// callbacks. That drops unfinished operations without calling `done`: call Stop() first to end
// them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/internal/call_record.h"
#include "client/internal/links.h"
#include "client/internal/pause_watch.h"
#include "client/internal/ports.h"
#include "client/internal/read_choice.h"
#include "client/internal/retry.h"
#include "client/internal/routing.h"
#include "client/internal/session.h"
#include "client/internal/shared_state.h"
#include "client/internal/short_page_ends.h"
#include "client/internal/wakeups.h"
#include "client/options.h"
#include "client/result.h"
#include "partition/api.pb.h"

namespace fastpath::client::internal {

// The end of a call. `reply` is the server's, or has a code and a message of the client.
struct Answer {
  Outcome outcome = Outcome::kUnknown;
  api::Reply reply;
};

// A refusal by the client itself.
Answer Refused(api::Code code, std::string_view message);
// DynamoDB's words, for batches and transactions.
inline constexpr char kItemTooLarge[] = "Item size has exceeded the maximum allowed size";

// Where a request goes.
struct Target {
  enum class Kind { kKey, kGroup, kNode, kAny };
  Kind kind = Kind::kAny;
  uint32_t id = 0;

  // To the group of the request's key, or of a scan's position.
  static Target Key() { return {Kind::kKey, 0}; }
  static Target Group(uint32_t id) { return {Kind::kGroup, id}; }  // To the group's leader.
  static Target Node(uint32_t id) { return {Kind::kNode, id}; }
  static Target Any() { return {Kind::kAny, 0}; }
};

class Core {
 public:
  using Done = absl::AnyInvocable<void(Answer&&)>;

  Core(Options options, Ports ports);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // The caller sets only the `op` of `request`; the core adds id, deadline, route, session and
  // min_stamp. A caller may also set the session, to make requests of several cores count as one
  // write: then `not_after` is the time from now for which servers remember it. The item of a put
  // must be a valid encoded item. `timeout`: 0 is the default; below 0 nothing is sent. `done` runs
  // once, later, never inside this call, and may Call again. `pause`: the first try waits so long.
  // A fresh read sees the commits up to `began`, which is from Moment(); by default up to now.
  void Call(api::Request request, Target target, Micros timeout, Done done, Micros pause = 0,
            std::optional<uint64_t> began = std::nullopt);
  uint64_t Moment() const { return barriers_sent_; }

  // While it lives, calls carry this trace id, and so do the calls that their `done` makes.
  class Tracing {
   public:
    Tracing(Core& core, std::string_view id)
        : core_(core), outer_(std::exchange(core.trace_, id)) {}
    ~Tracing() { core_.trace_ = outer_; }
    Tracing(const Tracing&) = delete;
    Tracing& operator=(const Tracing&) = delete;

   private:
    Core& core_;
    const std::string_view outer_;
  };

  // The same for the caller for whom a gateway acts. Null: none.
  class Acting {
   public:
    Acting(Core& core, const api::Caller* caller)
        : core_(core), outer_(std::exchange(core.caller_, caller)) {}
    ~Acting() { core_.caller_ = outer_; }
    Acting(const Acting&) = delete;
    Acting& operator=(const Acting&) = delete;

   private:
    Core& core_;
    const api::Caller* const outer_;
  };

  // The same for the record of a program's call. Null: none.
  class Recording {
   public:
    Recording(Core& core, std::shared_ptr<CallRecord> record)
        : core_(core), outer_(std::exchange(core.record_, std::move(record))) {}
    ~Recording() { core_.record_ = std::move(outer_); }
    Recording(const Recording&) = delete;
    Recording& operator=(const Recording&) = delete;

   private:
    Core& core_;
    std::shared_ptr<CallRecord> outer_;
  };
  // Ends the record's operations with CANCELLED, and refuses its later ones.
  void Cancel(CallRecord& record);
  // Ends well after the pause, unless the call or the core is stopped first. Without a pause,
  // `done` runs inside this call, so such sleeps end in order.
  void Sleep(Micros pause, Done done);

  // Requests that are sent from now on have the rights of these credentials.
  void SignInAs(auth::Credentials credentials) { links_.SignInAs(std::move(credentials)); }
  // For a core inside a node. UNAUTHENTICATED is retried, since nodes learn their key one by one.
  // A call without a caller may only read the map, whatever rights the connection has. A throttled
  // call ends at once, since SDKs have their own backoff.
  void RunInNode() { in_node_ = true; }
  // For a gateway: eventual gets and queries prefer this node. 0: none.
  void SetOwnNode(uint32_t node) { own_node_ = node; }
  // For a gateway, which calls it twice a second. After a pause, no write of an earlier call is
  // sent.
  void WatchPauses() { pauses_.Tick(ports_.clock->Monotonic()); }
  // Asks every node for a sign of life. Returns for how long each has given none, if it is called
  // once in each `period`. A node that has never answered gets at least 1. A period of 0 only makes
  // the first connections. Without a map, the id 0 stands for all nodes.
  std::map<uint32_t, Micros> Probe(Micros period);
  // `tell` gets the caller's access key whenever a reply has `repeated_id`.
  void OnRepeatedId(std::function<void(const std::string&)> tell) {
    repeated_id_ = std::move(tell);
  }
  // Makes it one of several cores that act as one client, with equal options. The limits in those
  // then hold for all cores together. Call it before the first operation.
  void Share(SharedState* shared);
  // Takes the map and the tables that the other cores have learned. Call it when a caller's request
  // arrives, before looking at a table.
  void CatchUp() { routing_.CatchUp(); }
  // For a core that calls another region, whose cluster may be replaced while this node runs. The
  // caller must check which cluster has answered.
  void FollowAnyCluster() {
    routing_.FollowAnyCluster();
    links_.SkipGreetings();
  }
  // For a core that reads large answers over a slow network. While an answer may be queued behind
  // bytes that still arrive, its request is not repeated, and its deadline moves.
  void WaitWhileBytesArrive() { patient_ = true; }
  Micros HeardAt() const { return links_.HeardAt(); }

  // Ends every operation: refused if it was never sent, otherwise unknown. Later
  // calls are refused with SHUTTING_DOWN.
  void Stop();
  // Ends an operation that needs no request: `done` runs later, never inside this call.
  void EndLater(Done done, Answer answer);
  // When a call with this timeout (0: the default) ends at the latest, by the monotonic clock.
  Micros DeadlineAfter(Micros timeout) const;
  // The timeout of a call that must end at `deadline`; below 0 if that has passed.
  Micros TimeoutUntil(Micros deadline) const;

  // Adds a table that a server has just described.
  void LearnTable(const api::Table& table) { routing_.AddTable(table); }
  void ForgetTable(const SharedState::GoneTable& gone) { routing_.DropTable(gone); }
  // The table as last heard of, or null. Do not keep the pointer.
  const api::Table* FindTable(std::string_view name) const { return routing_.Table(name); }
  uint64_t map_version() const { return routing_.version(); }
  const ShortPageEnds& short_page_ends() const { return short_page_ends_; }
  const Routing& routing() const { return routing_; }
  const Options& options() const { return options_; }
  const Ports& ports() const { return ports_; }

  bool idle() const { return ops_.empty(); }  // It does not even wait for a map.
  bool writing() const { return writes_in_flight_ > 0; }
  size_t in_flight() const { return in_flight_; }
  size_t waiting() const { return waiting_.size(); }

 private:
  struct Op;
  using OpId = uint64_t;
  // A table's barriers. Each has a serial: the number of barriers that the core had sent with it.
  struct Barriers {
    // Reads by key have their own barriers, so that they never wait behind those of scans.
    struct ByKey {
      std::set<OpId> unsent;
      std::set<OpId> sent;  // A barrier in flight names them.
      size_t in_flight = 0;
    };
    bool demanded = false;  // The servers have shown that the table's consistent reads need one.
    ByKey by_key;
    std::set<OpId> waiting;  // For the whole table, as the next two.
    std::set<uint64_t> in_flight;
    bool wanted = false;  // A waiting read began after all of those.
    uint64_t passed = 0;  // The highest serial that has passed the whole table, and its answer.
    api::BarrierResult result;
    std::shared_ptr<const api::Reply> failure;  // The last answer, if it was NOT_FRESH.
  };

  // core.cc: admission, ends, time.
  bool HasRoom(const Op& op) const;
  // Why the operation is refused at once, if it is. `waits`: it has to wait for room.
  std::optional<Failure> WhyNot(const Op& op, bool waits) const;
  std::optional<Failure> CountAmongCores(Op& op);
  Micros DeadlineAfter(Micros now, Micros timeout) const;
  void Admit(Op& op, Micros now);
  void AdmitWaiting();
  void Finish(OpId id, Answer&& answer);
  void FinishLater(Op& op, api::Code code, std::string message);
  void FinishLater(Op& op, Answer answer);
  void GiveUp(OpId id, api::Code code, std::string_view why);
  void SetWake(Op& op, Micros at);
  void ArmTimer();
  void OnTimer();
  void Wake(Op& op, Micros now);
  bool WaitsBehindBytes(Op& op, Micros now);
  void LeaveSilent(Op& op, Micros now);
  void TryTimedOut(Op& op, Micros now);
  Op* Find(OpId id);
  // Sorted, so that nothing depends on the order of a hash table.
  std::vector<OpId> OpsWhere(const std::function<bool(const Op&)>& matches) const;

  // route.cc: choosing a node, and sending.
  void Try(OpId id) { Try(*Find(id), ports_.clock->Monotonic()); }
  void Try(Op& op, Micros now);
  const api::GroupDescriptor* RouteKey(Op& op);
  bool NameSpace(Op& op);
  // Each returns the link to a node that is not down, or null.
  Link* PickLink(Op& op, Micros now);
  Link* PickReplica(const api::GroupDescriptor& group, Op& op, Micros now);
  Link* PickForNewStamp(const api::GroupDescriptor& group, Op& op, Micros now);
  Link* PickOwnNode(const api::GroupDescriptor& group, Op& op, Micros now);
  Link* PickByZone(const api::GroupDescriptor& group, uint64_t first, Op& op, Micros now);
  Link* PickNode(uint32_t node, Op& op, Micros now);
  Link* PickAny(Op& op, Micros now);
  void SendVia(Op& op, Link& link, Micros now);
  void Send(Op& op, Link& link, Micros now);
  void StampSession(Op& op, Micros now);
  void WaitForMap(Op& op, bool of_leader = false);
  void RefreshMap();
  void AskLeadersMap();
  void DoubtOurMap(const api::Map& other);
  void AskForMap(OpId id, api::Request request, Target target, Done done);
  // Adds a request of the core itself. It needs no room, since the operations that have the room
  // may wait for it.
  Op& AddOwn(OpId id, api::Request request, Target target, Micros timeout, Done done);
  void GoOnWithMap(const std::set<OpId>& waiting, const Answer& answer);

  // reach.cc: where connections lead.
  void OnGreeting(Link& link, const api::Reply& reply);
  std::vector<OpId> TakeMapRequests(Link& link);
  bool AwaitsOtherEndpoints(Link& link);
  void GreetUnlistedEndpoints();
  bool IsEndpoint(const Link& link) const;
  Link& LinkTo(uint32_t node, const std::string& address, Micros now);
  std::vector<Link*> AllLinks(Micros now);  // To the map's nodes, and then to the other endpoints.
  // True: another node than this one answers there, which becomes the operation's last error.
  bool LeadsElsewhere(Link& link, uint32_t node, Op& op);
  const Link* KeyIsRefused(Micros since);
  void NoteUnreached(Op& op, const Link& link, std::string_view why);
  std::string LastErrorOf(Op& op);

  // barriers.cc: fresh reads.
  // The first table that makes the read fresh, as far as the core knows. Empty: there is none.
  std::string_view FreshTableOf(const Op& op) const;
  // False: the read waits for a barrier, or ends.
  bool PassBarriers(Op& op, Micros now);
  void AwaitBarrier(Op& op, std::string_view table, Barriers& barriers);
  void SendBarriersSoon();
  void SendBarrier(const std::string& table, Barriers& barriers);
  void SendBarrierWithReads(const std::string& table, Barriers& barriers);
  // The reads `named` are those of the barrier's hashes. `asker` lends its caller.
  void SendShared(api::Request request, const Op& asker, std::vector<OpId> named);
  // Returns the reads that the answer to a shared barrier serves.
  std::vector<OpId> TakeServed(Barriers& barriers, uint64_t serial, std::vector<OpId> named);
  void OnBarrier(const std::string& table, uint64_t serial, bool vetted, std::vector<OpId> named,
                 api::Reply reply);
  // True: the read has passed. Otherwise it asks again, alone.
  bool PassByKey(Op& op, const std::string& table, const api::BarrierResult& pass);
  // During a copy, beside rows that are set aside, or if its key is open, a read gets a barrier
  // with its own keys or terms. False: the read has none that could help.
  bool AwaitKeyedBarrier(Op& op, std::string_view table);
  void OnKeyedBarrier(OpId id, const std::string& table, api::Reply reply);
  bool Excuse(Op& op, std::shared_ptr<const api::Reply> failure);
  void OnNoBarrier(Op& op, const std::string& table);
  void BarrierTimedOut(Op& op);
  void FreshReadTimedOut(Op& op, Micros now);

  // write_barriers.cc. False: the refusal with NO_ROW is final.
  bool AwaitRow(Op& op);
  void AwaitFreshItems(Op& op, const std::string& table);
  void OnFreshItems(Op& op, Answer barrier);

  // hear.cc: answers and broken connections.
  void OnOpened(Link& link);
  void OnFrame(Link& link, std::string_view frame);
  bool AwaitsAnswer(const Link* link, Micros sent_by) const;
  void OnClosed(Link& link);
  void OnReply(Op& op, bool current, Answer& answer, Micros now);
  void Learn(const Op& op, bool current, const api::Reply& reply, Micros now);
  void LearnTime(uint64_t log_time, Micros now, bool timely);
  void OnError(Op& op, api::Reply reply);
  void Retry(Op& op, const ErrorClass& error, const api::Reply& reply);
  bool Redirected(Op& op, const api::Reply& reply);
  void RetryLater(Op& op, Cause cause, std::string why);
  bool RenewSession(Op& op);
  bool TakeRepeatedId(Op& op, bool current, Answer& answer);
  void OnThrottled(Op& op, api::Reply reply);
  bool Park(Op& op);

  const Options options_;
  const Ports ports_;
  Routing routing_;
  Session session_;
  LogTime log_time_;
  Links links_;
  // The endpoints at which nodes have answered, unless the map has the same address.
  std::map<uint32_t, Link*> forwarded_;
  Micros lone_node_met_at_ = 0;  // 0: never.
  Wakeups wakeups_;
  TimerId timer_ = 0;
  Micros timer_at_ = 0;

  absl::flat_hash_map<OpId, std::unique_ptr<Op>> ops_;
  OpId next_id_ = 1;
  SharedState* shared_ = nullptr;
  size_t cores_ = 1;  // Each has an equal part of the room in flight.
  size_t in_flight_ = 0;
  size_t writes_in_flight_ = 0;
  size_t in_flight_bytes_ = 0;
  std::set<OpId> waiting_;  // For room, oldest first.
  size_t waiting_bytes_ = 0;
  size_t parked_ = 0;
  size_t parked_bytes_ = 0;
  ShortPageEnds short_page_ends_;

  std::map<std::string, Barriers, std::less<>> barriers_;  // By table.
  uint64_t barriers_sent_ = 0;
  bool barriers_posted_ = false;

  OpId refresh_ = 0;         // The request for a map that is under way; 0: none.
  Micros refreshed_at_ = 0;  // When the last such request ended; 0: never.
  std::set<OpId> want_map_;
  OpId leaders_refresh_ = 0;             // The same for the map of meta's leader.
  std::set<OpId> want_leaders_map_;      // Wait for the next request.
  Micros ahead_since_ = 0;               // Since then all maps were older than ours; 0: not so.
  std::string named_leader_;             // The address of meta's leader in such a map.
  uint64_t any_cursor_;                  // Spreads requests that any node can answer.
  std::string_view trace_;               // See Tracing.
  const api::Caller* caller_ = nullptr;  // See Acting.
  std::shared_ptr<CallRecord> record_;   // See Recording.
  std::string frame_;  // The last request that was sent. It is kept for its memory.
  PauseWatch pauses_;
  ReadChoice read_choice_;
  uint32_t own_node_ = 0;
  std::function<void(const std::string&)> repeated_id_;
  bool in_node_ = false;
  bool patient_ = false;
  bool stopped_ = false;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace fastpath::client::internal
