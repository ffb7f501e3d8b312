// The part of Core that handles answers, and links that open or break.
#include <algorithm>
#include <bit>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/core.h"
#include "client/internal/op.h"

namespace fastpath::client::internal {
namespace {

// Adds the node to `voters`. True: the group's other voters are no majority.
bool NoteStoppedVoter(const api::GroupDescriptor* group, uint32_t node, uint32_t& voters) {
  if (group == nullptr) return false;
  for (int i = 0; i < std::min(group->voters_size(), 32); ++i) {
    if (group->voters(i).node() == node) voters |= 1u << i;
  }
  return 2 * std::popcount(voters) >= group->voters_size();
}

// Tells the node that the throttled try will not be sent again. The frame has the try's id, so it
// takes the way of operations, and stays ahead of a retry on this link.
void SendReceipt(const Link& link, uint64_t frame_id, uint64_t receipt) {
  if (receipt == 0 || link.state != Link::State::kOpen) return;
  api::Request request;
  request.set_id(frame_id);
  request.set_receipt(receipt);
  link.channel->Send(request.SerializeAsString());
}

}  // namespace

void Core::OnOpened(Link& link) {
  const Micros now = ports_.clock->Monotonic();
  for (OpId id : std::exchange(link.waiting, {})) {
    Op* op = Find(id);
    if (op == nullptr || op->state != Op::State::kDial || op->link != &link) continue;
    LeadsElsewhere(link, op->node, *op) ? Try(*op, now) : Send(*op, link, now);
  }
  if (!forwarded_.contains(link.node)) return;
  const auto awaits_other_way = [&link](const Op& op) {
    return op.state == Op::State::kDial && op.node == link.node;
  };
  for (OpId id : OpsWhere(awaits_other_way)) Try(id);
}

bool Core::AwaitsAnswer(const Link* link, Micros sent_by) const {
  return std::ranges::any_of(ops_, [=](const auto& entry) {
    const Op& op = *entry.second;
    return op.link == link && op.state == Op::State::kSent && op.sent_at <= sent_by;
  });
}

void Core::OnClosed(Link& link) {
  link.waiting.clear();
  for (const auto& [node, address] : std::map(routing_.addresses())) {
    if (address == link.address || node == link.node) routing_.ForgetNode(node);
  }
  std::vector<OpId> ids = OpsWhere([&](const Op& op) {
    return op.link == &link && (op.state == Op::State::kSent || op.state == Op::State::kDial);
  });
  bool retries = false;
  for (OpId id : ids) {
    Op* op = Find(id);
    if (op == nullptr) continue;
    if (op->state == Op::State::kSent) op->maybe_executed = true;
    NoteUnreached(*op, link, link.error);
    if (const Link* refused = link.failed_to_open ? KeyIsRefused(op->started) : nullptr) {
      FinishLater(*op, api::UNAUTHENTICATED, refused->error);
    } else if (link.refused_key && !in_node_ && op->target.kind != Target::Kind::kAny) {
      WaitForMap(*op);  // That request asks the other nodes about the key.
    } else {
      RetryLater(*op, Cause::kRoute, op->last_error);
      retries = true;
    }
  }
  if (retries) RefreshMap();
}

void Core::OnFrame(Link& link, std::string_view frame) {
  Answer answer;
  api::Reply& reply = answer.reply;
  if (!reply.ParseFromArray(frame.data(), static_cast<int>(frame.size()))) {
    links_.Break(link, "the answer is not in our protocol");
    return;
  }
  if (reply.id() == 0 && reply.code() == api::INVALID) {  // The node requires TLS.
    links_.Break(link, reply.message());
    return;
  }
  if (reply.id() == 0 && reply.code() == api::OK && !link.channel->exporter().empty()) {
    // One end of the connection has a new certificate.
    return links_.Renew(link, std::bind_front(&Core::AwaitsAnswer, this, &link));
  }
  if (reply.avoid()) links_.NoteSlow(link);
  Op* op = Find(reply.id() >> 8);
  if (op == nullptr || op->tries == 0) return;  // The operation has ended.
  link.failures = 0;  // Only here: a server that refuses the connection sends a frame too.
  bool current = reply.id() == op->frame_id() && op->state == Op::State::kSent;
  if (current) link.answered_through = std::max(link.answered_through, op->sent_at);
  OnReply(*op, current, answer, link.heard_at);
}

void Core::OnReply(Op& op, bool current, Answer& answer, Micros now) {
  api::Reply& reply = answer.reply;
  // An earlier try's answer counts only if it settles the operation.
  if (!current && (!ClassOf(reply.code()).settles || op.rerouted)) return;
  if (reply.has_map()) {
    const bool whole = op.request.map().only_table().empty() || !reply.map().groups().empty();
    if (whole && op.request.map().of_leader()) routing_.ForgetIfUndone(reply.map(), op.known_map);
    // Nothing from another cluster is used, not even its time.
    const absl::Status status =
        whole ? routing_.Install(reply.map()) : routing_.CheckCluster(reply.map().cluster_id());
    if (!status.ok()) {
      RetryLater(op, Cause::kRoute, std::string(status.message()));
      return;
    }
    links_.Retain([this](const std::string& address) {
      return routing_.NodeAt(address) != 0 || std::ranges::count(options_.endpoints, address) != 0;
    });
  }
  Learn(op, current, reply, now);
  if (reply.repeated_id() && TakeRepeatedId(op, current, answer)) return;
  if (reply.code() != api::OK) {
    OnError(op, std::move(reply));
    return;
  }
  if (reply.has_page() && reply.page().shortened()) {
    short_page_ends_.Note(
        op.request.has_scan() ? op.request.scan().table() : op.request.query().table(),
        reply.page().last_key());
  }
  answer.outcome = Outcome::kOk;
  Finish(op.id, std::move(answer));
}

// An answer that has waited through a pause is not `timely`: it would shorten later writes'
// sessions.
void Core::LearnTime(uint64_t log_time, Micros now, bool timely) {
  if (timely) log_time_.Learn(log_time, now);
  if (in_node_ && log_time != 0) {
    const auto told = static_cast<Micros>(log_time);
    // The first answer may come from a group that is still catching up with the clocks.
    pauses_.SawLead((pauses_.knows_lead() ? told : std::max(told, ports_.clock->Wall())) - now);
  }
}

void Core::Learn(const Op& op, bool current, const api::Reply& reply, Micros now) {
  LearnTime(reply.log_time(), now, /*timely=*/now <= op.deadline);
  if (op.routed && op.target.kind == Target::Kind::kKey &&
      !routing_.SawStamp(op.group, reply.stamp()) && op.hash) {
    // Our map has learned of a split while the request was under way.
    if (const api::GroupDescriptor* heir = routing_.GroupOfHash(*op.hash)) {
      routing_.SawStamp(heir->group(), reply.stamp());
    }
  }
  if (op.eventual() && op.hash) read_choice_.NoteStamp(op.group, routing_.Stamp(op.group), now);
  if (current && op.eventual() && op.node == own_node_) {
    const bool refused = ClassOf(reply.code()).again != Again::kNever && !reply.has_throttled();
    read_choice_.NoteOwnAnswer(refused, op.sent_at, now);
  }
  for (const api::GroupStamp& wrote : reply.transact_write().stamps()) {
    routing_.SawStamp(wrote.group(), wrote.stamp());
  }
  routing_.SawItems(op.request.transact_get(), reply.transact_get());
  if (current && op.routed && ClassOf(reply.code()).forget_leader) {
    routing_.ForgetLeader(op.group, op.node);
  }
  if (reply.has_redirect() && routing_.Update(reply.redirect())) RefreshMap();
}

void Core::OnError(Op& op, api::Reply reply) {
  if (reply.has_throttled()) return OnThrottled(op, std::move(reply));
  if (reply.has_not_fresh() && reply.not_fresh().reason() == api::NotFresh::NO_BARRIER) {
    if (op.request.fresh_conditions()) return AwaitFreshItems(op, reply.not_fresh().table());
    if (op.fresh != api::FRESH_NO) return OnNoBarrier(op, reply.not_fresh().table());
  }
  // Such calls would take the room of other groups' calls until their deadlines.
  if (reply.stopped() && op.routed &&
      NoteStoppedVoter(routing_.Group(op.group), op.node, op.stopped_voters)) {
    op.last_error = reply.message();
    return GiveUp(op.id, api::DEADLINE, "the group cannot answer until an operator repairs it");
  }
  ErrorClass error = ClassOf(reply.code());
  if (in_node_ && reply.code() == api::UNAUTHENTICATED) error.again = Again::kLater;
  if (reply.code() == api::SESSION_EXPIRED && RenewSession(op)) return;
  if (reply.code() == api::NO_ROW && AwaitRow(op)) return;
  bool give_up = error.again == Again::kNever ||
                 (reply.code() == api::INTERNAL && ++op.internal_errors >= kInternalLimit);
  if (!give_up) {
    Retry(op, error, reply);
    return;
  }
  if (reply.code() == api::UNIMPLEMENTED && reply.message().ends_with("server does not know")) {
    reply.mutable_message()->append(". It has an earlier release: upgrade all nodes first");
  }
  bool unknown = op.mutates() && !error.settles && (op.maybe_executed || error.maybe_executed);
  Finish(op.id, Answer{.outcome = unknown ? Outcome::kUnknown : Outcome::kRefused,
                       .reply = std::move(reply)});
}

void Core::OnThrottled(Op& op, api::Reply reply) {
  if (reply.code() == api::UNKNOWN) op.maybe_executed = true;
  const bool in_doubt = op.mutates() && op.maybe_executed;
  if (!in_doubt && (in_node_ || !Park(op))) {
    SendReceipt(*op.link, op.frame_id(), reply.throttled().receipt());
    return Finish(op.id, Answer{.outcome = Outcome::kRefused, .reply = std::move(reply)});
  }
  // Servers keep the answers to all later writes while this sequence is open. No try has been
  // executed, so the write may take a new one.
  if (!in_doubt && op.sequence != 0) {
    session_.Finish(std::exchange(op.sequence, session_.Begin()));
    op.stamped = false;
  }
  RetryLater(
      op, Cause::kBusy,
      absl::StrCat(op.link->address, ": ", api::Code_Name(reply.code()), ": ", reply.message()));
  op.throttled = std::make_unique<api::Reply>(std::move(reply));
  AdmitWaiting();
}

// Gives the operation's room to others, which may be for other tables. False: too many are parked.
bool Core::Park(Op& op) {
  if (op.parked) return true;
  if (parked_ >= options_.max_in_flight ||
      (parked_ > 0 && parked_bytes_ + op.bytes > options_.max_in_flight_bytes)) {
    return false;
  }
  op.parked = true;
  ++parked_;
  parked_bytes_ += op.bytes;
  --in_flight_;
  if (op.mutates()) --writes_in_flight_;
  in_flight_bytes_ -= op.bytes;
  return true;
}

// False: the answer is that of the other call, and counts for this one too.
bool Core::TakeRepeatedId(Op& op, bool current, Answer& answer) {
  // A transaction's record has no nonce, so it may be that of our own earlier try.
  if (op.request.has_transact_write() && op.tries > 1) return false;
  if (answer.reply.code() == api::UNKNOWN) {
    Finish(op.id, std::move(answer));
    return true;
  }
  const api::Caller& caller = op.request.caller();
  const bool runs_anew = answer.reply.code() == api::TOKEN_MISMATCH && op.foreign();
  if (runs_anew && !current) return true;  // The current try gets the same refusal.
  if (repeated_id_) repeated_id_(caller.key().empty() ? caller.claimed().key() : caller.key());
  if (op.request.has_transact_write() && caller.runs_anew()) {
    FinishLater(op, api::INVALID,
                "another transaction had this invocation id and body; give each its own "
                "ClientRequestToken");
    return true;
  }
  if (!runs_anew) return false;
  // No try under the shared identity can take effect, so the write takes one of its own.
  std::string& client = *op.session().mutable_client();
  for (size_t i = 0; i < client.size(); ++i) {
    client[i] = static_cast<char>(client[i] ^ static_cast<char>(caller.nonce() >> (8 * (i % 8))));
  }
  op.rerouted = true;
  op.maybe_executed = false;
  op.state = Op::State::kBackoff;
  Try(op.id);
  return true;
}

// The write was too late by log time because our estimate of it was off; no try
// of it was executed, so it may set out again.
bool Core::RenewSession(Op& op) {
  if (op.maybe_executed || op.session_renewed || !log_time_.known()) return false;
  op.session_renewed = true;
  op.stamped = false;
  op.state = Op::State::kBackoff;
  Try(op.id);
  return true;
}

void Core::Retry(Op& op, const ErrorClass& error, const api::Reply& reply) {
  if (error.maybe_executed) op.maybe_executed = true;
  if (error.told_at_deadline) op.at_deadline = reply.code();
  std::string why = absl::StrCat(op.link->address, ": ", api::Code_Name(reply.code()),
                                 reply.message().empty() ? "" : ": ", reply.message());
  if (error.again == Again::kAtOnce && op.redirects < kRedirectLimit && Redirected(op, reply)) {
    ++op.redirects;
    op.last_error = std::move(why);
    op.state = Op::State::kBackoff;
    op.link = nullptr;
    Try(op.id);
    return;
  }
  if (error.forget_leader) RefreshMap();
  RetryLater(op, error.forget_leader ? Cause::kRoute : Cause::kBusy, std::move(why));
}

// Whether the answer told us where to go instead; it is in routing_ already.
bool Core::Redirected(Op& op, const api::Reply& reply) {
  if (!reply.has_redirect() || !op.routed) return false;
  if (reply.code() == api::WRONG_GROUP) {
    op.hash.reset();  // It may have rested on a table's old key schema.
    return true;
  }
  const api::GroupDescriptor* group = routing_.Group(op.group);
  return group != nullptr && group->leader_node() != 0 && group->leader_node() != op.node;
}

void Core::RetryLater(Op& op, Cause cause, std::string why) {
  op.throttled.reset();
  op.last_error = std::move(why);
  op.state = Op::State::kBackoff;
  op.link = nullptr;
  op.redirects = 0;
  Micros pause = BackoffMicros(*ports_.random, cause, op.backoffs++);
  const Micros next_try = ports_.clock->Monotonic() + pause;
  // A try whose answer comes after the deadline would turn a certain refusal into "unknown".
  const bool certain = cause == Cause::kBusy && op.mutates() && !op.maybe_executed;
  SetWake(op, certain && next_try + pause > op.deadline ? op.deadline : next_try);
}

}  // namespace fastpath::client::internal
