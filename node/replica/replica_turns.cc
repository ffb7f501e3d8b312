// Requests that wait for their turn at items which transactions hold (node/replica/item_queue.h).
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/refusal.h"
#include "node/replica/replica.h"
#include "partition/apply/write.h"
#include "partition/commands/command_traits.h"
#include "partition/state/admission.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

using Turn = ItemQueue::Turn;

// Adds nothing for a write that apply will refuse.
void AddItemOf(const partition::Catalog& catalog, const command::Write& write,
               std::vector<std::string>& items) {
  const api::Table* table = catalog.FindSpace(write.space());
  if (table == nullptr) return;
  const absl::StatusOr<model::EncodedKey> key = partition::KeyOfWrite(*table, write);
  if (key.ok())
    items.push_back(storage::DataKey(table->space(), key->hash, key->partition, key->sort));
}

void AddItemsOf(const partition::Catalog& catalog, const command::Transact& step, bool checks,
                std::vector<std::string>& items) {
  for (const command::Write& write :
       step.has_begin() ? step.begin().writes() : step.prepare().writes()) {
    if (write.has_check() == checks) AddItemOf(catalog, write, items);
  }
}

std::vector<std::string> ItemsOf(const partition::StateMachine& machine,
                                 const api::TransactGetRequest& request) {
  std::vector<std::string> items;
  for (const api::TransactGetItem& item : request.items()) {
    const api::Table* table = machine.FindTable(item.table());
    if (table == nullptr) continue;
    const absl::StatusOr<model::EncodedKey> key = model::EncodeKey(*table, item.key());
    if (!key.ok()) continue;
    items.push_back(storage::DataKey(table->space(), key->hash, key->partition, key->sort));
  }
  return items;
}

std::vector<std::string> ItemsOfStep(const Replica& replica, const command::Transact& step) {
  std::vector<std::string> items;
  if (!replica.serving()) return items;
  for (const bool checks : {true, false}) {
    AddItemsOf(replica.machine()->state().catalog, step, checks, items);
  }
  return items;
}

bool InMemory(storage::Engine& engine, const std::vector<std::string>& items) {
  return std::ranges::all_of(
      items, [&](const std::string& item) { return engine.Peek(item, [](std::string_view) {}); });
}

}  // namespace

ItemQueue::Hooks Replica::QueueHooks() {
  return {.locks = [this]() -> const partition::LockTable& { return machine_->state().locks; },
          .last_index = [this] { return raft().last_index(); },
          .dirty = hooks_.dirty,
          .ask =
              [this](const partition::Lock& lock, const Rank& waiter) {
                hooks_.ask({.id = lock.id, .place = lock.place}, waiter);
              },
          .waited = hooks_.waited};
}

// A write that waits. It is admitted again in its turn.
struct Replica::HeldWrite {
  api::WriteRequest request;
  auth::SessionIds ids;
  storage::SpaceId space = 0;  // The table by which its rights were judged.
  uint64_t revision = 0;       // That table's, which decided whether the answer awaits indexes.
  ReplyDone done;
};

std::unique_ptr<Replica::HeldWrite> Replica::Hold(const api::WriteRequest& request,
                                                  const auth::SessionIds& ids,
                                                  const command::Write& write,
                                                  ReplyDone& done) const {
  const uint64_t revision = machine_->FindTable(request.table())->revision();
  return std::make_unique<HeldWrite>(
      HeldWrite{request, ids, write.space(), revision, std::move(done)});
}

// A leader proposes only what it can apply itself, so a bad row never stalls all replicas.
bool Replica::ReadsItemFirst(const api::WriteRequest& request, const auth::SessionIds& ids,
                             const command::Write& write, ReplyDone& done) {
  if (!partition::AsksForItem(*machine_->FindTable(request.table()), write)) return false;
  std::vector<std::string> items;
  AddItemOf(machine_->state().catalog, write, items);
  if (InMemory(*env_.engine, items)) return false;
  auto read = [this, held = Hold(request, ids, write, done)](const auto& row) {
    absl::IsDataLoss(row.status()) ? ReadFailed(row.status(), held->done) : WriteInTurn(*held);
  };
  env_.engine->Get(std::move(items[0]), lifetime_.Guard(std::move(read)));
  return true;
}

bool Replica::WaitsForItem(const api::WriteRequest& request, const auth::SessionIds& ids,
                           const command::Write& write, ReplyDone& done) {
  const partition::GroupState& state = machine_->state();
  if (queue_.idle() && state.locks.empty()) return false;
  std::vector<std::string> items;
  AddItemOf(state.catalog, write, items);
  if (items.empty() || (!queue_.Knows(items[0]) && state.locks.Find(items[0]) == nullptr)) {
    return false;
  }
  if (queue_.waiting() >= queue_.waiters_limit()) {
    ++env_.metrics->item_waits_missed;
    Refuse(api::CONFLICT, "a transaction holds the item, and too many writes wait", done);
    return true;
  }
  auto held = Hold(request, ids, write, done);
  // Shared locks overlap, so no release would let it pass the older ones.
  const partition::Lock* lock = state.locks.Find(items[0]);
  const partition::Stamp since = lock != nullptr && lock->shared() ? 0 : clock_.MedianWall();
  queue_.Enter({.rank = {since, absl::StrCat("write ", ++last_waiter_)},
                .items = std::move(items),
                .bytes = request.ByteSizeLong(),
                .until = env_.clock->Monotonic() + kItemWaitLimit_us},
               [this, held = std::move(held)](Turn) { WriteInTurn(*held); });
  return true;
}

// If the item is still held, apply refuses the write, unless it is a repeat with a recorded answer.
void Replica::WriteInTurn(HeldWrite& held) {
  if (RefusedUnlessServing(held.done)) return;
  command::Command command;
  auto refusal = machine_->Admit(held.request, command.mutable_write());
  if (!refusal && command.write().space() != held.space) {
    refusal = {api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(held.request.table())};
  }
  if (!refusal && machine_->FindTable(held.request.table())->revision() != held.revision) {
    refusal = {api::NOT_READY, "the table has changed while the write waited"};
  }
  if (refusal) return RefuseByState(*this, *refusal, std::move(held.done));
  BindWrite(held.ids, *command.mutable_write()->mutable_session());
  ProposeWrite(&command, std::move(held.done));
}

bool Replica::NeedsTurn(const command::Transact& step) const {
  return MustQueue(step) || !InMemory(*env_.engine, ItemsOfStep(*this, step));
}

bool Replica::MustQueue(const command::Transact& step) const {
  if (!serving() || !(step.has_begin() || step.has_prepare())) return false;
  return partition::TakesLocks(step) || !queue_.idle() || !machine_->state().locks.empty();
}

// A step reads its items first, as a write does.
void Replica::ProposeInTurn(command::Command command, partition::Stamp since, Micros until,
                            ProposedDone done) {
  std::vector<std::string> items = ItemsOfStep(*this, command.transact());
  if (InMemory(*env_.engine, items))
    return AwaitTurn(std::move(command), since, until, std::move(done));
  auto read = [this, command = std::move(command), since, until, term = raft().term(),
               splits = lineage().splits(), done = std::move(done)](const auto& rows) mutable {
    FoundDamaged(rows.status());
    if (absl::IsDataLoss(rows.status())) {
      return std::move(done)({.code = api::NOT_READY, .message = WhyShunned()});
    }
    if (!serving() || raft().term() != term || lineage().splits() != splits) {
      return std::move(done)({.code = api::NOT_READY, .message = "the leader has changed"});
    }
    AwaitTurn(std::move(command), since, until, std::move(done));
  };
  env_.engine->MultiGet(std::move(items), lifetime_.Guard(std::move(read)));
}

void Replica::AwaitTurn(command::Command command, partition::Stamp since, Micros until,
                        ProposedDone done) {
  const command::Transact& transact = command.transact();
  if (!MustQueue(transact)) return Propose(&command, std::move(done));
  const bool locks = partition::TakesLocks(transact);
  ItemQueue::Request request{.rank = {since, transact.id()},
                             .use = locks ? ItemQueue::Use::kLock : ItemQueue::Use::kWrite,
                             .bytes = command.ByteSizeLong(),
                             .until = until};
  AddItemsOf(machine_->state().catalog, transact, /*checks=*/true, request.items);
  request.checks = request.items.size();
  AddItemsOf(machine_->state().catalog, transact, /*checks=*/false, request.items);
  std::vector<std::string> claimed = locks ? request.items : std::vector<std::string>();
  auto go = [this, command = std::move(command), claimed = std::move(claimed),
             checks = request.checks, done = std::move(done)](Turn turn) mutable {
    if (turn == Turn::kRepeated || turn == Turn::kWithdrawn) {
      return std::move(done)({.code = api::OVERLOADED,
                              .message = "the step was repeated or aborted while it waited",
                              .lasting = turn == Turn::kWithdrawn});
    }
    if (turn == Turn::kMissed || claimed.empty()) return Propose(&command, std::move(done));
    Propose(&command, [this, claimed = std::move(claimed), checks,
                       done = std::move(done)](const Proposed& proposed) mutable {
      queue_.Unclaim(std::move(claimed), /*applied=*/proposed.code == api::OK, checks);
      std::move(done)(proposed);
    });
  };
  queue_.Enter(std::move(request), std::move(go));
}

void Replica::Reserve(const command::Transact& commit, partition::Stamp since, Micros until) {
  if (!queue_.crowded()) return;
  ItemQueue::Request request{.rank = {since, commit.id()}, .until = until};
  AddItemsOf(machine_->state().catalog, commit, /*checks=*/false, request.items);
  queue_.Reserve(std::move(request));
}

// Call it when the step has become the log's last entry.
void Replica::NoteEndOfLocks(const command::Transact& transact) {
  if (!transact.has_decide() && !transact.has_resolve()) return;
  queue_.Releasing(transact.id());
  if (transact.has_resolve()) queue_.Withdraw(transact.id());
}

void Replica::ObserveInTurn(std::shared_ptr<Observation> observation, Rank rank, Micros until,
                            Micros read_us, ReplyDone done) {
  ItemQueue::Request request{.rank = std::move(rank),
                             .use = ItemQueue::Use::kRead,
                             .items = ItemsOf(*machine_, observation->request),
                             .bytes = observation->request.ByteSizeLong(),
                             .until = until,
                             .read_us = read_us};
  queue_.Enter(std::move(request),
               [this, observation = std::move(observation), done = std::move(done)](Turn) mutable {
                 reads_.Observe(std::move(observation), std::move(done));
               });
}

}  // namespace fastpath::node
