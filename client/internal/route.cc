// The part of Core that chooses a node for each request, and sends it.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/internal/core.h"
#include "client/internal/op.h"
#include "partition/model/index.h"

namespace fastpath::client::internal {
namespace {

constexpr Micros kRefreshTimeout = 5'000'000;
constexpr Micros kRefreshTryTimeout = 1'000'000;
constexpr Micros kRefreshPause = 30'000;   // Between maps that no operation waits for.
constexpr Micros kDoubtAfter = 1'000'000;  // A node's map seldom lags for longer.
// How many maps are requested before a table is reported missing, and before a put is reported to
// lack its key. The last one comes from meta's leader: any other may be older than the operation.
constexpr int kMapsForATable = 2;
constexpr int kMapsForAKey = 1;
// Servers remember a write this long past its deadline, because log time may differ from
// our clock. With kDeadlineLimit this stays within the servers' ten minutes.
constexpr Micros kNotAfterMargin = 30'000'000;
// After so many retries, zones no longer count: the preferred replicas may be cut off.
constexpr int kZoneBackoffsLimit = 8;
// With more operations in flight, a gateway spreads its reads: one node must not bear a flood.
constexpr size_t kOwnNodeInFlightLimit = 128;
constexpr size_t kKeptFrameBytes = 64u << 10;

// A key that is found through the table's schema may be missed, because our schema is out of date:
// the table may have been deleted and created again.
int MapsFor(const absl::Status& no_hash, const requests::Route& route) {
  if (absl::IsFailedPrecondition(no_hash)) return kMapsForATable;
  return route.by == requests::Route::By::kItem ? kMapsForAKey : 0;
}

// Empty if the map names none.
std::string AddressOfMetaLeader(const api::Map& map) {
  const auto meta = std::ranges::find(map.groups(), 0u, &api::GroupDescriptor::group);
  if (meta == map.groups().end()) return "";
  const auto node = std::ranges::find(map.nodes(), meta->leader_node(), &api::Node::id);
  return node != map.nodes().end() ? node->client_address() : "";
}
constexpr Micros kLeaderFirstTry_us = 100'000;  // Then an eventual read also asks a follower.

bool KeepsWaiting(const Link& link, Micros now) {
  return link.channel != nullptr && link.silent_since != 0 &&
         now - link.silent_since >= kLeaderFirstTry_us;
}

bool AnswersPromptly(Links& links, const Link& link, Micros now) {
  return link.state == Link::State::kOpen && !KeepsWaiting(link, now) &&
         !links.Avoid(link.address, now);
}

}  // namespace

void Core::Try(Op& op, Micros now) {
  if (now >= op.deadline || (op.record && op.record->stopped)) {
    SetWake(op, op.deadline);
    return;
  }
  if (op.fresh != api::FRESH_NO && !PassBarriers(op, now)) return;
  if (op.unsent) {
    Answer passed{.outcome = Outcome::kOk};
    passed.reply.mutable_barrier()->set_space(op.request.passed(0));
    return FinishLater(op, std::move(passed));
  }
  bool needs_map = op.target.kind != Target::Kind::kAny;
  if (needs_map && !routing_.known()) {
    WaitForMap(op);
    return;
  }
  const bool by_key = op.target.kind == Target::Kind::kKey;
  const api::GroupDescriptor* group = by_key ? RouteKey(op) : nullptr;
  if (by_key && group == nullptr) return;
  if (op.tries == 0 && !NameSpace(op)) return;
  if (op.eventual() || op.request.has_export_()) {
    // A replica that lags may still have an earlier table of this name.
    const api::Table* table = routing_.Table(op.traits.table);
    op.request.set_table_space(table != nullptr ? table->space() : 0);
    op.table_unknown = table == nullptr;
    if (op.table_unknown) RefreshMap();
  }
  Link* link = by_key ? PickReplica(*group, op, now) : PickLink(op, now);
  if (link == nullptr) {
    if (needs_map) RefreshMap();
    RetryLater(op, Cause::kRoute, op.last_error.empty() ? "no node can be reached" : op.last_error);
    return;
  }
  SendVia(op, *link, now);
}

// Sets and returns the operation's group. Null: the operation waits for a map, is retried or ends
// instead.
const api::GroupDescriptor* Core::RouteKey(Op& op) {
  if (!op.hash) {
    absl::StatusOr<uint64_t> hash = routing_.HashOf(op.request, op.traits);
    const int checks = hash.ok() ? 0 : MapsFor(hash.status(), op.traits.route);
    if (op.map_checks < checks) {
      ++op.map_checks;
      WaitForMap(op, /*of_leader=*/op.map_checks == checks);
      return nullptr;
    }
    if (!hash.ok()) {
      bool missing = absl::IsFailedPrecondition(hash.status());
      FinishLater(op, missing ? api::TABLE_NOT_FOUND : api::INVALID,
                  std::string(hash.status().message()));
      return nullptr;
    }
    op.hash = *hash;
  }
  const api::GroupDescriptor* group = routing_.GroupOfHash(*op.hash);
  if (group == nullptr) {
    RefreshMap();
    RetryLater(op, Cause::kRoute, "the map has no group for the key");
    return nullptr;
  }
  if (op.routed && op.group != group->group()) op.rerouted = true;
  op.routed = true;
  op.group = group->group();
  op.epoch = group->epoch();
  return group;
}

// Identifies the table or index to change by its space id, the same on every try. The name is not
// enough: if a try took effect and its answer was lost, another client may have created a table
// with the same name since. False: the operation waits for a map or ends instead.
bool Core::NameSpace(Op& op) {
  if (op.traits.route.by != requests::Route::By::kTableSpace) return true;
  if (op.request.has_delete_table() && op.request.table_space() != 0) return true;
  const std::string name(op.traits.table);
  if (op.map_checks == 0) {
    ++op.map_checks;
    WaitForMap(op, /*of_leader=*/true);
    return false;
  }
  const api::Table* table = routing_.Table(name);
  if (table == nullptr) {
    FinishLater(op, api::TABLE_NOT_FOUND, absl::StrCat("there is no table \"", name, "\""));
    return false;
  }
  if (op.request.table_space() == 0) op.request.set_table_space(table->space());
  if (!op.request.update_table().has_remove_index()) return true;
  api::Index& removed = *op.request.mutable_update_table()->mutable_remove_index();
  const api::Index* index = model::FindIndex(*table, removed.name());
  if (index == nullptr) {
    FinishLater(op, api::INVALID, model::NoSuchIndexMessage(removed.name()));
    return false;
  }
  removed.set_space(index->space());
  return true;
}

// For all targets but keys.
Link* Core::PickLink(Op& op, Micros now) {
  if (op.target.kind == Target::Kind::kAny) return PickAny(op, now);
  if (op.target.kind == Target::Kind::kNode) return PickNode(op.target.id, op, now);
  // The holder of an id that has split serves its closed shards and its pins, or refuses the call.
  const api::GroupDescriptor* group = routing_.Holder(op.target.id);
  op.group = group != nullptr ? group->group() : op.target.id;
  op.routed = true;
  if (group == nullptr) {
    op.last_error = absl::StrCat("there is no group ", op.group);
    return nullptr;
  }
  return PickReplica(*group, op, now);
}

Link* Core::PickNode(uint32_t node, Op& op, Micros now) {
  const std::string* address = routing_.AddressOf(node);
  if (address == nullptr) {
    op.last_error = absl::StrCat("there is no node ", node);
    return nullptr;
  }
  Link& link = LinkTo(node, *address, now);
  if (link.Down(now)) {
    NoteUnreached(op, link, link.error);
    return nullptr;
  }
  if (link.node != node && LeadsElsewhere(link, node, op)) return nullptr;
  op.node = node;
  return &link;
}

// The leader if it is known; otherwise the replicas in turn, because each can name the
// leader. The first try of an eventual read goes to any replica. Silent nodes come last.
Link* Core::PickReplica(const api::GroupDescriptor& group, Op& op, Micros now) {
  const bool spares_leader = op.leader_first && op.tries == 1;  // It is silent or overloaded.
  const bool eventual = op.eventual() && !op.table_unknown && (op.backoffs == 0 || spares_leader) &&
                        op.redirects == 0;
  if (op.hash && op.mutates()) read_choice_.NoteWrite(*op.hash);
  if (eventual && op.tries == 0 && op.hash) {
    if (Link* link = PickForNewStamp(group, op, now)) return link;
    if (Link* link = PickOwnNode(group, op, now)) return link;
  }
  // Maps keep naming the last leader of a group that has stopped.
  const bool doubted = op.stopped_voters != 0 && op.redirects == 0;
  if (uint32_t leader = group.leader_node(); leader != 0 && !eventual && !doubted) {
    if (Link* link = PickNode(leader, op, now)) return link;
    routing_.ForgetLeader(group.group(), leader);
    if (op.redirects > 0) return nullptr;  // The redirect led to a node that is gone: wait.
  }
  size_t count = static_cast<size_t>(group.voters_size());
  uint64_t first = eventual ? ports_.random->Next() : any_cursor_ + op.tries;
  if (!eventual || (!options_.zone.empty() && !spares_leader)) {
    if (Link* link = PickByZone(group, first, op, now)) return link;
  }
  for (size_t i = 0; i < 2 * count; ++i) {
    const api::Member& member = group.voters(static_cast<int>((first + i) % count));
    if (spares_leader && i < count && member.node() == group.leader_node()) continue;
    Link* link = PickNode(member.node(), op, now);
    if (link != nullptr && i < count && eventual && KeepsWaiting(*link, now)) continue;
    if (link != nullptr && (i >= count || !links_.Avoid(link->address, now))) return link;
  }
  return nullptr;
}

// The leader, if a follower would keep this eventual read waiting.
Link* Core::PickForNewStamp(const api::GroupDescriptor& group, Op& op, Micros now) {
  const bool hot = read_choice_.NoteRead(*op.hash, now);
  const bool recent = read_choice_.NoteStamp(op.group, routing_.Stamp(op.group), now);
  const uint32_t leader = group.leader_node();
  if (hot || !recent || leader == 0 || group.voters_size() == 1) return nullptr;
  if (!options_.zone.empty() && routing_.ZoneOf(leader) != options_.zone) return nullptr;
  Link* link = PickNode(leader, op, now);
  op.leader_first = link != nullptr && AnswersPromptly(links_, *link, now);
  return op.leader_first ? link : nullptr;
}

// A gateway's own node, if it has a replica and answers well.
Link* Core::PickOwnNode(const api::GroupDescriptor& group, Op& op, Micros now) {
  if (own_node_ == 0 || op.request.has_scan() || in_flight_ > kOwnNodeInFlightLimit) return nullptr;
  const auto own = [this](const api::Member& voter) { return voter.node() == own_node_; };
  if (std::ranges::none_of(group.voters(), own)) return nullptr;
  if (!read_choice_.StaysOnOwnNode(op.group, *op.hash, now)) return nullptr;
  Link* link = PickNode(own_node_, op, now);
  return link != nullptr && AnswersPromptly(links_, *link, now) ? link : nullptr;
}

// A first try stays in the client's zone. A retry avoids the zones of silent nodes: if a whole zone
// is lost, each of its nodes would cost another timeout. Null: zones give no reason for a choice.
Link* Core::PickByZone(const api::GroupDescriptor& group, uint64_t first, Op& op, Micros now) {
  if (op.backoffs > kZoneBackoffsLimit) return nullptr;
  const auto silent = [&](const api::Member& voter) {
    const std::string* address = routing_.AddressOf(voter.node());
    return address != nullptr && links_.Avoid(LinkTo(voter.node(), *address, now).address, now);
  };
  const bool first_try = op.backoffs == 0 && op.redirects == 0 && op.timeouts == 0;
  const size_t count = static_cast<size_t>(group.voters_size());
  for (size_t i = 0; i < count; ++i) {
    const api::Member& member = group.voters(static_cast<int>((first + i) % count));
    const std::string_view zone = routing_.ZoneOf(member.node());
    if (zone.empty()) continue;
    const auto silent_there = [&](const api::Member& voter) {
      return routing_.ZoneOf(voter.node()) == zone && silent(voter);
    };
    const bool suits = first_try && !options_.zone.empty()
                           ? zone == options_.zone && !silent(member)
                           : std::ranges::none_of(group.voters(), silent_there);
    if (Link* link = suits ? PickNode(member.node(), op, now) : nullptr) return link;
  }
  return nullptr;
}

Link* Core::PickAny(Op& op, Micros now) {
  op.node = 0;
  if (op.request.map().of_leader() && !named_leader_.empty()) {
    if (Link& link = links_.At(named_leader_); !link.Down(now)) return &link;
  }
  const std::vector<Link*> candidates = AllLinks(now);
  for (size_t i = 0; i < 2 * candidates.size(); ++i) {  // Silent nodes only in the second round.
    Link& link = *candidates[any_cursor_++ % candidates.size()];
    const bool avoided = i < candidates.size() && links_.Avoid(link.address, now);
    if (!avoided && !link.Down(now)) return &link;
    op.last_error = absl::StrCat(link.address, ": ", link.error);
  }
  return nullptr;
}

void Core::SendVia(Op& op, Link& link, Micros now) {
  op.link = &link;
  if (link.state == Link::State::kOpen) {
    Send(op, link, now);
    return;
  }
  op.state = Op::State::kDial;
  op.sent_at = now;
  link.waiting.push_back(op.id);
  SetWake(op, op.sent_at + (op.try_timeout << std::min(op.timeouts, 4)));
  if (link.state == Link::State::kIdle) links_.Dial(link);
}

void Core::Send(Op& op, Link& link, Micros now) {
  // Servers would take this try for a new write, since a session belongs to its key.
  if (op.counted() && op.maybe_executed && op.owner_changes != links_.owner_changes()) {
    FinishLater(op, api::UNKNOWN, "the client got another access key before the write's answer");
    return;
  }
  op.owner_changes = links_.owner_changes();
  if (in_node_ && op.mutates() && op.request.caller().boot() != 0 &&
      pauses_.MayBeAbandoned(static_cast<Micros>(op.request.caller().arrived_us()), now)) {
    FinishLater(op, api::NOT_READY, kMayBeAbandoned);
    return;
  }
  // Besides operations in flight, the channel still holds requests of operations that have ended.
  if (link.channel->unsent() > options_.max_in_flight_bytes) {
    RetryLater(op, Cause::kBusy,
               absl::StrCat(link.address, ": ", link.channel->unsent(), " bytes wait to be sent"));
    return;
  }
  if (op.request.has_map() && op.tries == 0) op.known_map = routing_.installed_version();
  ++op.tries;
  if (op.record) op.record->node = op.node != 0 ? op.node : link.node;
  op.state = Op::State::kSent;
  op.sent_at = now;
  api::Request& request = op.request;
  request.set_id(op.frame_id());
  request.set_deadline_ms(static_cast<uint32_t>(std::max<Micros>(1, (op.deadline - now) / 1000)));
  if (op.target.kind == Target::Kind::kKey) {
    request.set_group(op.group);
    request.set_epoch(op.epoch);
  }
  if (op.counted()) StampSession(op, now);
  if (request.has_write() ? options_.background : options_.upkeep) request.set_background(true);
  if (op.maybe_executed && op.counted()) request.set_maybe_executed(true);
  if (const auto set = op.traits.serving.set_min_stamp) {
    // The map may have learned of a split while the link was opened, and dropped the parent's
    // stamp. No replica that still serves the parent is new enough then.
    const bool has_split = op.routed && routing_.Group(op.group) == nullptr;
    set(request, has_split ? uint64_t{INT64_MAX} : routing_.Stamp(op.group));
  }
  const bool brief = op.leader_first && op.tries == 1;
  SetWake(op, now + (brief ? kLeaderFirstTry_us : op.try_timeout << std::min(op.timeouts, 4)));
  // A node that holds a long poll is not silent. A barrier's own limit leaves no time to tell.
  const Micros due = now + (request.has_barrier() ? 0 : op.traits.serving.wait_us);
  if (link.silent_since == 0 || due < link.silent_since) link.silent_since = due;
  request.SerializeToString(&frame_);
  link.channel->Send(frame_);
  if (frame_.capacity() > kKeptFrameBytes) std::string().swap(frame_);
}

// Every try carries the same client, sequence and not_after, so that the write takes effect once.
void Core::StampSession(Op& op, Micros now) {
  api::Session& session = op.session();
  if (!op.stamped) {
    op.stamped = true;
    uint64_t log_now =
        log_time_.known() ? log_time_.At(now) : static_cast<uint64_t>(ports_.clock->Wall());
    Micros remember = op.foreign() ? op.remember : op.deadline - now + kNotAfterMargin;
    session.set_not_after(log_now + static_cast<uint64_t>(remember));
    if (!op.foreign()) {
      session.set_client(session_.id());
      session.set_sequence(op.sequence);
    }
  }
  if (!op.foreign()) session.set_done_below(session_.done_below());
}

std::map<uint32_t, Micros> Core::Probe(Micros period) {
  std::map<std::string, Micros> by_address;  // A replaced node and its successor have one address.
  std::map<uint32_t, Micros> silent;
  if (stopped_) return silent;
  const auto silence = [this, period](Link& link) {
    if (period == 0 && link.generation == 0) links_.Dial(link);
    const Micros counted = period == 0 ? 0 : links_.Probe(link) * period;
    return std::max<Micros>(counted, link.ever_opened ? 0 : 1);
  };
  // Without a map the core reaches no node at all. The id 0 stands for that.
  if (!routing_.known()) return {{0, silence(links_.At(options_.endpoints.front()))}};
  for (const auto& [node, address] : std::map(routing_.addresses())) {
    const auto [known, added] = by_address.try_emplace(address);
    if (added) known->second = silence(links_.At(address));
    silent[node] = known->second;
  }
  return silent;
}

// ------------------------------------------------------------------------ map

// The map of meta's leader may take as long as an election, so other operations do not wait for it.
void Core::WaitForMap(Op& op, bool of_leader) {
  op.state = Op::State::kMap;
  op.link = nullptr;
  SetWake(op, op.deadline);
  (of_leader ? want_leaders_map_ : want_map_).insert(op.id);
  of_leader ? AskLeadersMap() : RefreshMap();
}

void Core::RefreshMap() {
  Micros now = ports_.clock->Monotonic();
  bool recent = refreshed_at_ != 0 && now - refreshed_at_ < kRefreshPause;
  if (refresh_ != 0 || stopped_ || (recent && want_map_.empty())) return;
  refresh_ = next_id_++;
  api::Request request;
  request.mutable_map();
  AskForMap(refresh_, std::move(request), Target::Any(), [this](const Answer& answer) {
    refresh_ = 0;
    refreshed_at_ = ports_.clock->Monotonic();
    if (answer.outcome == Outcome::kOk) DoubtOurMap(answer.reply.map());
    GoOnWithMap(std::exchange(want_map_, {}), answer);
  });
}

// An older map comes from a node that lags, or from a cluster on older disks. Only meta's leader
// can tell which. Our own map may not lead to it, so we ask at the address that the older one
// gives.
void Core::DoubtOurMap(const api::Map& other) {
  if (!routing_.IsAheadOf(other)) {
    ahead_since_ = 0;
    return;
  }
  if (ahead_since_ == 0) ahead_since_ = refreshed_at_;
  if (refreshed_at_ - ahead_since_ < kDoubtAfter || stopped_) return;
  ahead_since_ = 0;
  named_leader_ = routing_.Dialled(AddressOfMetaLeader(other));
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  AskForMap(next_id_++, std::move(request), Target::Any(), [this](const Answer& answer) {
    if (answer.outcome == Outcome::kOk) routing_.Revert(answer.reply.map());
  });
}

// Only operations that wait now continue with this map: it may be too old for later ones.
void Core::AskLeadersMap() {
  if (leaders_refresh_ != 0 || stopped_ || want_leaders_map_.empty()) return;
  leaders_refresh_ = next_id_++;
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  AskForMap(leaders_refresh_, std::move(request), Target::Group(0),
            [this, asked = std::exchange(want_leaders_map_, {})](const Answer& answer) {
              leaders_refresh_ = 0;
              GoOnWithMap(asked, answer);
              AskLeadersMap();
            });
}

void Core::AskForMap(OpId id, api::Request request, Target target, Done done) {
  AddOwn(id, std::move(request), target, kRefreshTimeout, std::move(done)).try_timeout =
      kRefreshTryTimeout;
  Try(id);
}

Core::Op& Core::AddOwn(OpId id, api::Request request, Target target, Micros timeout, Done done) {
  auto owned = std::make_unique<Op>();
  Op& op = *owned;
  op.id = id;
  op.request = std::move(request);
  op.traits = requests::TraitsOf(op.request);
  op.target = target;
  op.started = ports_.clock->Monotonic();
  op.deadline = op.started + timeout;
  op.try_timeout = timeout;
  op.done = std::move(done);
  ops_.emplace(id, std::move(owned));
  return op;
}

void Core::GoOnWithMap(const std::set<OpId>& waiting, const Answer& answer) {
  for (OpId id : waiting) {
    Op* op = Find(id);
    if (op == nullptr) continue;
    if (answer.outcome == Outcome::kOk) {
      Try(id);
    } else if (answer.reply.code() == api::UNAUTHENTICATED) {
      FinishLater(*op, api::UNAUTHENTICATED, answer.reply.message());
    } else {
      op->map_checks = 0;  // No map arrived.
      RetryLater(*op, Cause::kRoute, answer.reply.message());
    }
  }
}

}  // namespace fastpath::client::internal
