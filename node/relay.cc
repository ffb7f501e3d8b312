#include "node/relay.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/refusal.h"
#include "partition/model/key.h"
#include "partition/model/row_id.h"
#include "partition/requests/barrier_range.h"
#include "partition/requests/fresh.h"
#include "partition/requests/read_hashes.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

constexpr Micros kRelayTick_us = 25'000;
// So long the relay remembers that a table has no daemon.
constexpr Micros kRelayMemory_us = 10'000'000;
constexpr char kNoDaemon[] = "no daemon serves it. Is `fastpath-pair run` running?";

partition::Refusal NoFreshReads(const std::string& table) {
  return {api::INVALID,
          absl::StrCat("table ", table, " has no fresh reads: set `fresh = true` in its mappings")};
}

bool IsRelayOf(const Replica& replica, const std::string& table) {
  const storage::BucketRange buckets = replica.machine()->buckets();
  const storage::Bucket bucket = storage::BucketOf(model::TokenHash(table));
  return buckets.first <= bucket && bucket <= buckets.last;
}

// The daemon gets this copy, so unknown fields stay out.
api::BarrierRequest OnlyKeysOf(api::BarrierRequest request) {
  request.clear_table();
  if (!request.keys().empty()) request.clear_reads();
  request.DiscardUnknownFields();
  return request;
}

}  // namespace

const api::Table* FindTableNotPassed(const Replica& replica, const api::Request& request) {
  const api::Fresh fresh = requests::FreshOf(request);
  if (fresh == api::FRESH_NO || replica.machine() == nullptr) return nullptr;
  for (const std::string_view name : requests::TablesRead(request)) {
    const api::Table* table = replica.machine()->FindTable(name);
    if (table == nullptr) continue;
    if (table->fresh_pair().empty() && fresh != api::FRESH_IF_SET) return table;
    if (requests::NeedsBarrier(*table) &&
        std::count(request.passed().begin(), request.passed().end(), table->space()) == 0) {
      return table;
    }
  }
  return nullptr;
}

const api::Table* FindTableOfStaleCondition(const Replica& replica, const api::Request& request) {
  const auto stale = [&](const auto& write, bool is_check) -> const api::Table* {
    const api::Condition* condition = requests::ConditionOf(write);
    const api::Table* table = condition ? replica.machine()->FindTable(write.table()) : nullptr;
    const bool waits = table != nullptr && requests::NeedsBarrier(*table, *condition, is_check) &&
                       std::ranges::count(request.passed(), table->space()) == 0;
    return waits ? table : nullptr;
  };
  for (const api::TransactItem& item : request.transact_write().items()) {
    if (const api::Table* table = stale(item, item.has_check())) return table;
  }
  return stale(request.write(), /*is_check=*/false);
}

// The tables of other replicas may be old, and the client must find the leader.
void RefuseNotPassed(Replica& replica, const api::Table& table, ReplyDone done) {
  if (replica.RefusedUnlessServing(done)) return;
  if (table.fresh_pair().empty()) {
    return RefuseByState(replica, NoFreshReads(table.name()), std::move(done));
  }
  api::Reply reply = requests::NotFreshReply(table.name(), api::NotFresh::NO_BARRIER,
                                             "the read has not passed its barrier");
  std::move(done)(reply);
}

const api::Table* Relay::Admit(Replica& replica, const std::string& name, ReplyDone& done) const {
  if (replica.RefusedUnlessServing(done)) return nullptr;
  if (!IsRelayOf(replica, name)) {
    replica.Refuse(api::WRONG_GROUP, "another group has the table's relay", done);
    return nullptr;
  }
  const api::Table* table = replica.machine()->FindTable(name);
  if (table != nullptr && (!table->fresh_pair().empty() || model::KeepsRowIds(*table)))
    return table;
  const partition::Refusal missing{api::TABLE_NOT_FOUND,
                                   absl::StrCat("there is no table \"", name, "\"")};
  RefuseByState(replica, table == nullptr ? missing : NoFreshReads(name), std::move(done));
  return nullptr;
}

Relay::Table& Relay::EntryOf(const Replica& replica, const api::Table& table) {
  if (epoch_ == 0) epoch_ = env_.random->Next() | 1;
  const Micros now = env_.clock->Monotonic();
  Table& entry = tables_[table.name()];
  if (entry.space != table.space()) entry.heard = now;
  entry.group = replica.group();
  entry.space = table.space();
  entry.used = now;
  TickSoon();
  return entry;
}

bool Relay::IsAbandoned(const Table& entry) const {
  return entry.polls.empty() && env_.clock->Monotonic() - entry.heard >= requests::kRelayWait_us;
}

void Relay::Barrier(Replica& replica, const api::BarrierRequest& request, bool sees_all,
                    ReplyDone done) {
  const api::Table* table = Admit(replica, request.table(), done);
  if (table == nullptr) return;
  if (!request.needs_rows() && table->fresh_pair().empty())
    return RefuseByState(replica, NoFreshReads(table->name()), std::move(done));
  if (request.needs_rows() && (request.keys().empty() || request.whole_partitions()))
    return Refuse(done, api::INVALID, "a barrier for rows names their items");
  api::Reply reply;
  if (!(request.needs_rows() ? model::KeepsRowIds(*table) : requests::NeedsBarrier(*table))) {
    reply.mutable_barrier();
    return std::move(done)(reply);
  }
  if (static_cast<size_t>(request.keys_size()) > requests::kBarrierKeysLimit ||
      static_cast<size_t>(request.reads_size()) > requests::kBarrierReadsLimit) {
    return Refuse(done, api::TOO_LARGE, "the barrier has too many keys");
  }
  const bool has_keys = !request.keys().empty();
  const bool has_reads = !has_keys && !request.reads().empty();
  // A hash does not show whose key it is. The reads then ask with their keys, which are checked.
  if (has_reads && !sees_all) {
    reply.mutable_barrier()->set_space(table->space());
    reply.mutable_barrier()->set_only_reads(true);
    *reply.mutable_barrier()->mutable_open() = request.reads();
    return std::move(done)(reply);
  }
  Table& entry = EntryOf(replica, *table);
  const bool fits = entry.keyed_bytes + request.ByteSizeLong() <= kKeysLimitBytes;
  if (IsAbandoned(entry)) {
    reply = requests::NotFreshReply(table->name(), api::NotFresh::NO_DAEMON, kNoDaemon);
  } else if (waiting_ >= kBarriersLimit) {
    reply = requests::NotFreshReply(table->name(), api::NotFresh::NO_RELAY,
                                    absl::StrCat(kBarriersLimit, " barriers wait already"));
  } else if (has_keys && !fits) {
    reply = requests::NotFreshReply(table->name(), api::NotFresh::COPY,
                                    "too many keys wait for their rows");
  } else {
    ++waiting_;
    Waiter waiter{++last_number_, entry.used + requests::kRelayWait_us, std::move(done)};
    if (fits && (has_keys || has_reads)) {
      Keyed keyed{std::move(waiter), OnlyKeysOf(request)};
      entry.keyed_bytes += keyed.request.ByteSizeLong();
      entry.keyed.emplace(last_number_, std::move(keyed));
    } else {
      entry.barriers.push_back(std::move(waiter));
    }
    if (!entry.polls.empty()) entry.heard = entry.used;
    return EndPolls(std::exchange(entry.polls, {}), entry, last_number_ - 1);
  }
  ++env_.metrics->barriers_failed[static_cast<size_t>(reply.not_fresh().reason())];
  std::move(done)(reply);
}

void Relay::Serve(Replica& replica, const api::RelayRequest& request, Micros wait, ReplyDone done) {
  const api::Table* table = Admit(replica, request.table(), done);
  if (table == nullptr) return;
  if (!table->fresh_pair().empty() && table->fresh_pair() != request.pair()) {
    return RefuseByState(
        replica,
        {api::CONDITION_FAILED, absl::StrCat("the pair ", table->fresh_pair(),
                                             " serves the fresh reads of table ", table->name())},
        std::move(done));
  }
  if (static_cast<size_t>(request.pass().aside_size()) > requests::kAsideHashesLimit ||
      request.fail().message().size() > requests::kNotFreshLimitBytes) {
    return Refuse(done, api::TOO_LARGE, "relay: the answer has too many hashes or words");
  }
  Table& entry = EntryOf(replica, *table);
  entry.heard = entry.used;
  if (!request.has_pass() && !request.has_fail()) {
    return Poll(entry, request, wait, std::move(done));
  }
  if (request.epoch() == epoch_) Answer(*table, entry, request);
  api::Reply reply;
  reply.mutable_relay()->set_epoch(epoch_);
  std::move(done)(reply);
}

void Relay::Poll(Table& entry, const api::RelayRequest& request, Micros wait, ReplyDone done) {
  const uint64_t seen = request.epoch() == epoch_ ? request.number() : 0;
  const bool news = (!entry.barriers.empty() && entry.barriers.back().number > seen) ||
                    entry.keyed.upper_bound(seen) != entry.keyed.end();
  Waiter poll{0, entry.used + wait, std::move(done)};
  std::vector<Waiter> ended;
  if (news || wait == 0) {
    ended.push_back(std::move(poll));
    return EndPolls(std::move(ended), entry, seen);
  }
  entry.polls.push_back(std::move(poll));
  if (entry.polls.size() <= kPollsLimit) return;
  ended.push_back(std::move(entry.polls.front()));
  entry.polls.erase(entry.polls.begin());
  EndPolls(std::move(ended), entry, last_number_);
}

void Relay::EndPolls(std::vector<Waiter> polls, const Table& entry, uint64_t seen) const {
  for (Waiter& poll : polls) {
    api::Reply reply;
    api::RelayResult& result = *reply.mutable_relay();
    result.set_epoch(epoch_);
    result.set_takes_keys(true);
    uint64_t highest = entry.barriers.empty() ? 0 : entry.barriers.back().number;
    bool by_key = highest <= seen;
    for (auto each = entry.keyed.upper_bound(seen); each != entry.keyed.end(); ++each) {
      const bool has_reads = each->second.request.keys().empty();
      by_key &= has_reads || each->second.request.by_key();
      api::RelayResult::Keyed& keyed = has_reads ? *result.add_with_reads() : *result.add_keyed();
      keyed.set_number(each->first);
      *keyed.mutable_request() = each->second.request;
      highest = std::max(highest, each->first);
    }
    if (highest > seen) result.set_number(highest);
    result.set_all_by_key(by_key && highest > seen);
    std::move(poll.done)(reply);
  }
}

void Relay::Answer(const api::Table& table, Table& entry, const api::RelayRequest& request) {
  api::Reply reply;
  if (request.has_fail()) {
    // A client would answer NO_BARRIER with another barrier.
    const api::NotFresh::Reason told = request.fail().reason();
    const bool known = api::NotFresh::Reason_IsValid(told) && told != api::NotFresh::NO_BARRIER;
    reply = requests::NotFreshReply(table.name(), known ? told : api::NotFresh::LAG,
                                    request.fail().message());
    reply.mutable_not_fresh()->set_takes_keys(request.fail().takes_keys());
  } else if (request.pass().space() != table.space()) {
    reply = requests::NotFreshReply(table.name(), api::NotFresh::COPY,
                                    "the table was replaced, and its rows are not copied yet");
  } else {
    // Each barrier gets a copy, so unknown fields of any size must stay out.
    reply.mutable_barrier()->set_space(table.space());
    *reply.mutable_barrier()->mutable_aside() = request.pass().aside();
    reply.mutable_barrier()->set_only_keys(!request.only().empty());
    if (request.pass().only_reads()) return PassReads(entry, request, reply);
  }
  std::vector<ReplyDone> ended;
  std::vector<uint64_t> with_keys(request.only().begin(), request.only().end());
  if (request.only().empty()) {
    ended = TakeBarriers(entry, request.number());
    for (const auto& [number, keyed] : entry.keyed) {
      if (number > request.number()) break;
      if (request.fail().takes_keys() && !keyed.request.keys().empty()) continue;
      if (request.has_pass() && keyed.request.needs_rows()) continue;
      // With `only_keys`, the daemon gives each range an answer of its own.
      if (!request.pass().only_keys() || !requests::NamesRange(keyed.request))
        with_keys.push_back(number);
    }
  }
  for (const uint64_t number : with_keys) TakeKeyed(entry, number, number, ended);
  EndBarriers(std::move(ended), reply);
}

void Relay::PassReads(Table& entry, const api::RelayRequest& request, const api::Reply& reply) {
  const std::set<uint64_t> open(request.pass().open().begin(), request.pass().open().end());
  for (const uint64_t number : request.only()) {
    const auto found = entry.keyed.find(number);
    if (found == entry.keyed.end() || found->second.request.reads().empty()) continue;
    api::Reply own = reply;
    own.mutable_barrier()->set_only_reads(true);
    for (const uint64_t hash : found->second.request.reads()) {
      if (open.contains(hash)) own.mutable_barrier()->add_open(hash);
    }
    std::vector<ReplyDone> ended;
    TakeKeyed(entry, number, number, ended);
    std::move(ended.front())(own);
  }
}

std::vector<ReplyDone> Relay::TakeBarriers(Table& entry, uint64_t up_to) {
  std::vector<ReplyDone> taken;
  while (!entry.barriers.empty() && entry.barriers.front().number <= up_to) {
    taken.push_back(std::move(entry.barriers.front().done));
    entry.barriers.pop_front();
  }
  waiting_ -= taken.size();
  return taken;
}

void Relay::TakeKeyed(Table& entry, uint64_t first, uint64_t last, std::vector<ReplyDone>& taken) {
  auto each = entry.keyed.lower_bound(first);
  for (; each != entry.keyed.end() && each->first <= last; each = entry.keyed.erase(each)) {
    entry.keyed_bytes -= each->second.request.ByteSizeLong();
    taken.push_back(std::move(each->second.waiter.done));
    --waiting_;
  }
}

void Relay::EndBarriers(std::vector<ReplyDone> barriers, const api::Reply& reply) const {
  if (reply.has_not_fresh()) {
    env_.metrics->barriers_failed[static_cast<size_t>(reply.not_fresh().reason())] +=
        barriers.size();
  }
  for (ReplyDone& done : barriers) {
    api::Reply own = reply;
    std::move(done)(own);
  }
}

void Relay::TickSoon() {
  if (std::exchange(ticking_, true)) return;
  env_.executor->At(env_.clock->Monotonic() + kRelayTick_us, lifetime_.Guard([this] { Tick(); }));
}

void Relay::Tick() {
  ticking_ = false;
  for (auto each = tables_.begin(); each != tables_.end();) {
    auto& [name, entry] = *each;
    const Replica* replica = shard_->Find(entry.group);
    const bool ours = replica != nullptr && replica->leader() && replica->machine() != nullptr &&
                      IsRelayOf(*replica, name);
    ours ? Expire(name, entry) : Dismiss(entry);
    const bool idle = entry.barriers.empty() && entry.keyed.empty() && entry.polls.empty();
    const bool forgotten = !ours || env_.clock->Monotonic() - entry.used > kRelayMemory_us;
    each = idle && forgotten ? tables_.erase(each) : std::next(each);
  }
  if (!tables_.empty()) TickSoon();
}

void Relay::Expire(const std::string& name, Table& entry) {
  const Micros now = env_.clock->Monotonic();
  uint64_t overdue = 0;
  for (const Waiter& barrier : entry.barriers) {
    if (barrier.until > now) break;
    overdue = barrier.number;
  }
  for (const auto& [number, keyed] : entry.keyed) {
    if (keyed.waiter.until > now) break;
    overdue = std::max(overdue, number);
  }
  if (overdue != 0) {
    const api::Reply reply =
        IsAbandoned(entry) ? requests::NotFreshReply(name, api::NotFresh::NO_DAEMON, kNoDaemon)
                           : requests::NotFreshReply(name, api::NotFresh::LAG,
                                                     "the daemon has not answered in time");
    std::vector<ReplyDone> late = TakeBarriers(entry, overdue);
    TakeKeyed(entry, 0, overdue, late);
    EndBarriers(std::move(late), reply);
  }
  std::vector<Waiter> ended;
  for (Waiter& poll : std::exchange(entry.polls, {})) {
    (poll.until > now ? entry.polls : ended).push_back(std::move(poll));
  }
  if (!ended.empty()) entry.heard = now;
  EndPolls(std::move(ended), entry, last_number_);
}

// Both sides ask again, and so find the new relay.
void Relay::Dismiss(Table& entry) {
  std::vector<ReplyDone> all = TakeBarriers(entry, UINT64_MAX);
  TakeKeyed(entry, 0, UINT64_MAX, all);
  for (Waiter& poll : std::exchange(entry.polls, {})) all.push_back(std::move(poll.done));
  for (ReplyDone& done : all) {
    const Replica* replica = shard_->Find(entry.group);
    if (replica != nullptr && replica->leader()) {
      replica->Refuse(api::WRONG_GROUP, "the table's relay has moved in a split", done);
    } else {
      redirects_->RefuseNotLeader(entry.group, done);
    }
  }
}

}  // namespace fastpath::node
