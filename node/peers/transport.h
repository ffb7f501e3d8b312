// Talks to the other nodes: raft messages, and calls with answers.
//
// One outgoing link per node, dialled on first use and again after a pause when it breaks; the
// other side's messages come over its own link to us. All raft messages to a node in one loop
// iteration travel in one frame, so heartbeats of all groups coalesce; each such frame carries the
// sender's wall clock. A handshake names cluster, node and incarnation on both sides. The accepting
// side checks all three, the connecting side cluster and node. A mismatch is refused with the
// reason. So is a second process under one node's id, which then withdraws (duplicates.cc).
//
// Nodes watch each other, since quiet groups keep no timers: each sends every
// other a frame every `interval`, empty if there is nothing to send. A node
// that was silent too long, or was restarted, is reported as lost.
//
// Bounds: messages to a node with `peer_buffer_bytes` unsent are dropped (raft
// repeats them); calls end by their timeout. Threads: the executor's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "node/config/options.h"
#include "node/environment/disk_space.h"
#include "node/environment/identity.h"
#include "node/environment/lifetime.h"
#include "node/peers/clock_jump.h"
#include "node/peers/marks.h"
#include "node/peers/peer.pb.h"
#include "node/peers/peer_clock.h"
#include "node/peers/repeated_calls.h"
#include "raft/ports.h"

namespace fastpath::node {

using Answerer = absl::AnyInvocable<void(peer::Answer)>;
using Answered = absl::AnyInvocable<void(absl::StatusOr<peer::Answer>)>;

// Answers a call with a status alone, and words for it.
inline void AnswerCall(Answerer& answer, peer::Status status, const std::string& why) {
  peer::Answer reply;
  reply.set_status(status);
  reply.set_message(why);
  std::move(answer)(std::move(reply));
}

class Transport final : public raft::Transport {
 public:
  struct Handlers {
    std::function<void(raft::NodeId from, raft::Message)> message;
    // `from` is 0 if the caller wants to join. The answerer may be kept, and
    // dropped; call it once.
    std::function<void(raft::NodeId from, const peer::Call&, Answerer)> call;
    // Null if unknown; valid during the call.
    std::function<const api::Node*(raft::NodeId)> find_node;
    // A member said Hello, with its addresses.
    std::function<void(const api::Node&)> introduced;
    // A node was silent for Watch::silence, or was restarted. Called once, and
    // again only after the node was heard again.
    std::function<void(raft::NodeId)> lost;
    // How full this node's disk is: told to others with every frame. May be null.
    std::function<Fullness()> fullness;
    // The lowest command version with which the node is accepted. Node 0: one that wants to join.
    // May be null.
    std::function<uint32_t(raft::NodeId)> required_version;
    // Whether the node was removed from the cluster. May be null.
    std::function<bool(raft::NodeId)> is_removed;
    // Another node says that this one was removed. May be null.
    std::function<void()> removed;
    // Another node has a new certificate. May be null.
    std::function<void()> new_certificate;
    // This node, as it introduces itself.
    const api::Node* self = nullptr;
    // Exchanged at each handshake, and advanced by each frame. Open before Listen. May be null.
    Marks* marks = nullptr;
  };

  struct Watch {
    Micros interval = 100'000;
    Micros silence = 600'000;
    uint64_t boot = 0;  // Drawn at each start of the process.
  };

  // `identity` outlives the transport and may become a member's later.
  Transport(Clock* clock, Executor* executor, Network* network, const Identity* identity,
            const NodeOptions& options, const Watch& watch, Handlers handlers);
  ~Transport() override;

  absl::StatusOr<std::string> Listen(const std::string& address);

  void Send(raft::NodeId to, raft::Message message) override;

  // `done` runs once, never inside the call: Unavailable when the link breaks,
  // DeadlineExceeded after `timeout`. A call to this very node works too.
  void Call(raft::NodeId to, peer::Call call, Micros timeout, Answered done);
  // For a caller that keeps the call for another try. It must not change it until `done` runs.
  void CallShared(raft::NodeId to, std::shared_ptr<peer::Call> call, Micros timeout, Answered done);
  // On a connection of its own, to the node at `address`, whichever it is.
  void CallAddress(const std::string& address, peer::Call call, Micros timeout, Answered done);

  // Withdraws if another process of this very store answers at `address`. The process there sees a
  // caller from outside the cluster, or a duplicate if this one has withdrawn. `done` runs within
  // about a second, never inside the call.
  void Knock(const std::string& address, std::function<void()> done);
  // This process is a duplicate. It takes no part in the cluster any more.
  bool withdrawn() const { return !why_withdrawn_.empty(); }
  const std::string& why_withdrawn() const { return why_withdrawn_; }
  // The handshakes of duplicates, and of the nodes of other clusters.
  const RepeatedCalls& duplicate_calls() const { return duplicate_calls_; }
  const RepeatedCalls& foreign_calls() const { return foreign_calls_; }

  // Ends overdue calls and handshakes; call it about every 100 ms.
  void Tick();
  // Sends heartbeats that are due, and reports lost nodes; call it about every 20 ms.
  void Beat();
  // A node has new addresses or is back: connect to it now.
  void Redial(raft::NodeId node);
  // Ends the outgoing connections, with all that waits to be sent. They are dialled again.
  void DropLinks();
  // Ends the incoming connections, so that the other nodes shake hands again.
  void EndSessions();
  // This node has one. Its links to and from all nodes are replaced, without a gap (renewal.cc).
  void NoteNewCertificate();
  // Keeps a link to the node from now on, so that each learns the other's clock.
  void Reach(raft::NodeId node) { LinkTo(node); }

  // How far the node's wall clock is ahead of ours, by its recent frames. It counts also while the
  // node is down: if two clocks differ, the third still shows which one is wrong.
  std::optional<int64_t> ClockOffset_us(raft::NodeId node) const;
  // The same with the clock's jump. It also answers for this node.
  std::optional<HeardClock> ClockOf(raft::NodeId node);
  // The clocks of this node and of those that it talks with now.
  std::vector<HeardClock> HeardClocks();
  // The node's clock showed `wall_us` after our monotonic time `asked_at`. 0 ends that bound.
  void BoundClock(raft::NodeId node, uint64_t wall_us, Micros asked_at);
  ClockJump& own_jump() { return jump_; }

  uint64_t boot() const { return watch_.boot; }  // See Watch.

  Micros HeardAt(raft::NodeId node) const;         // Its latest handshake or heartbeat; 0: none.
  Micros BytesArrivedAt(raft::NodeId node) const;  // The same, but a part of a frame counts too.

  // The delay of the frames from each node whose bytes still arrive.
  std::map<raft::NodeId, Micros> Delays() const;

  // As the node last said; 0: it said none.
  uint32_t CommandVersion(raft::NodeId node) const;
  void SayCommandVersion(uint32_t version) { command_version_ = version; }  // In later handshakes.
  // Whether a node without Hello.derives_nonces was heard so lately that its calls may be resent.
  bool HeardDrawerOfNonces() const;

  bool Hears(raft::NodeId node) const;  // It has not been silent for Watch::silence.

  bool Connected(raft::NodeId node) const;  // This node's own link to it is up.

  // The reasons against a node as a leader, from the lightest to the heaviest. Never-change.
  enum class Burden : uint8_t { kNone = 1, kBarred, kSlow, kCutOff, kStarting, kStalled, kFailing };
  // Why a node wants no leaders. It says so with every frame.
  struct Wish {
    bool stops = false;
    bool sheds = false;  // It leads only the groups that no better node can lead.
    Burden burden = Burden::kNone;
  };
  void SayStopping() {
    wish_.stops = true;
    next_beat_ = 0;
  }
  void SayShedding(bool sheds, Burden burden) {
    wish_.sheds = sheds;
    wish_.burden = burden;
  }
  Wish wish() const { return wish_; }

  // As last heard.
  Wish WishOf(raft::NodeId node) const;
  Fullness FullnessOf(raft::NodeId node) const;
  bool DiskFull(raft::NodeId node) const { return FullnessOf(node) != Fullness::kRoom; }
  size_t full_disks() const { return full_disks_; }  // Of other nodes.

  struct Counters {
    uint64_t frames_out = 0;
    uint64_t messages_out = 0;
    uint64_t messages_dropped = 0;
    uint64_t bytes_out = 0;
    uint64_t frames_in = 0;
    uint64_t messages_in = 0;
    uint64_t bytes_in = 0;
    uint64_t refused = 0;
  };
  const Counters& counters() const { return counters_; }

 private:
  class Link;
  struct Session;
  class KeyCheck;
  // A node that has said Hello.
  struct Peer {
    uint64_t boot = 0;
    PeerClock clock;
    int64_t jump_us = 0;
    int64_t own_ahead_us = 0;  // Our wall clock minus our monotonic one, when `clock` restarted.
    Micros heard_at = 0;
    Micros part_at = 0;  // A part of a frame last arrived then.
    bool lost = false;
    bool disk_full = false;
    bool disk_exhausted = false;
    Wish wish;
    uint32_t command_version = 0;
    bool draws_nonces = false;
    uint32_t new_certificates = 0;  // As in its last Hello.
    // Its connections were ended for another process that claims its id, and it has sent no frame
    // since. All its open connections are newer than every Hello that is held.
    bool challenged = false;
    std::vector<uint64_t> refused_boots;  // Of its duplicates, oldest first.
  };

  Link& LinkTo(raft::NodeId node);
  void FlushLater();
  void FlushLinks();
  bool IsRemoved(raft::NodeId node) const;
  void ForgetRemoved();

  void Accepted(std::unique_ptr<Connection> connection);
  void SessionFrame(uint64_t id, std::string_view frame);
  void SessionPart(uint64_t id);
  bool Greet(Session& session, std::string_view body);
  void NoteCaller(const Session& session, const peer::Hello& hello);
  static std::string AddressOf(const Session& session, const peer::Hello& hello);
  peer::HelloReply OwnReply() const;
  void Refuse(Session& session, const peer::Hello& hello, const peer::HelloReply& reply);
  void Admit(Session& session, peer::Hello hello);
  void Meet(const peer::Hello& hello);
  peer::StoreMark MarkOf(raft::NodeId node) const;
  void CheckMark(const peer::StoreMark& seen, raft::NodeId witness);
  std::string RefusalOf(const peer::Hello& hello) const;
  void EndSession(uint64_t id, const std::string& why);
  bool EndSessionsOf(raft::NodeId node, const std::string& why);  // False: it had none.
  absl::Status TakeMessages(raft::NodeId from, std::string_view body);
  void TakeCall(uint64_t session, raft::NodeId from, std::string_view body);

  static std::string AlreadyRuns(raft::NodeId node, const std::string& address);
  bool WasRefused(const peer::Hello& hello) const;
  // Holds the Hello of a new process while the node's earlier one may still run.
  void AdmitOrHold(Session& session, peer::Hello hello);
  std::vector<uint64_t> HeldSessions() const;
  void AdmitUnopposed();
  // The node's admitted process has sent the first frame of a connection.
  void RefuseRivals(raft::NodeId node);
  void RefuseDuplicate(Session& session, const peer::Hello& hello);
  void NoteDuplicate(const Session& session, const peer::Hello& hello, raft::NodeId node);
  void Withdraw(std::string why);
  void EndAllTalk();

  void NoteCertificateOf(const peer::Hello& hello, Peer& peer);
  void RenewLinks(Micros now);

  Clock* clock_;
  Executor* executor_;
  Network* network_;
  const Identity* identity_;
  const Limits limits_;
  uint32_t command_version_;
  Watch watch_;
  Micros next_beat_ = 0;
  Wish wish_{.burden = Burden::kStarting};
  Handlers handlers_;
  Counters counters_;
  std::vector<raft::Message> incoming_;  // Of one frame.

  std::map<raft::NodeId, std::unique_ptr<Link>> links_;
  std::map<uint64_t, std::unique_ptr<Link>> one_shots_;  // CallAddress.
  uint64_t last_one_shot_ = 0;
  // Each replaces its node's link once it is up. Null: it is not dialled yet.
  std::map<raft::NodeId, std::unique_ptr<Link>> successors_;
  std::vector<std::unique_ptr<Link>> retired_;  // Replaced links, until their calls have ended.
  uint32_t new_certificates_ = 0;
  Micros renew_from_ = 0;
  bool flush_posted_ = false;
  bool flush_later_ = false;

  std::map<uint64_t, std::unique_ptr<Session>> sessions_;
  uint64_t last_session_ = 0;
  std::map<raft::NodeId, Peer> peers_;
  size_t full_disks_ = 0;
  ClockJump jump_;
  std::unique_ptr<KeyCheck> key_check_;

  RepeatedCalls duplicate_calls_;
  RepeatedCalls foreign_calls_;
  std::string why_withdrawn_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
