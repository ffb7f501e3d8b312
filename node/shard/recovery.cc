// Shard::Recover: makes replicas from what the engine and the log hold.
#include <spdlog/spdlog.h>

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/shard/shard.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "partition/protocol/group_id.h"
#include "partition/state/group_state.h"
#include "raft/codec.h"
#include "storage/applied_rows.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

using storage::AppliedRow;

// The term the log has at `index`; 0 if it has none.
raft::Term TermAt(const storage::RaftLog::Recovered& log, raft::Index index) {
  if (index == log.start.index) return log.start.term;
  if (index < log.start.index || index > log.last()) return 0;
  for (const raft::StoredRun& run : log.stored) {
    if (index <= run.last) return run.term;
  }
  return log.entries[index - log.entries.front().index].term;
}

raft::ReplicaId MemberOn(const raft::Configuration& configuration, raft::NodeId node) {
  for (const auto* list :
       {&configuration.voters, &configuration.outgoing, &configuration.learners}) {
    for (const raft::Member& member : *list) {
      if (member.node == node) return member.replica;
    }
  }
  return 0;
}

// This node's replica id: by the applied configuration, or else by one in the
// log that is not applied yet.
raft::ReplicaId OwnReplica(const AppliedRow& applied, const storage::RaftLog::Recovered& log,
                           raft::NodeId node) {
  if (const raft::ReplicaId id = MemberOn(applied.configuration, node)) return id;
  for (auto entry = log.entries.rbegin(); entry != log.entries.rend(); ++entry) {
    if (entry->kind != raft::EntryKind::kConfiguration) continue;
    const auto configuration = raft::DecodeConfiguration(*entry->payload);
    if (!configuration.ok()) continue;
    if (const raft::ReplicaId id = MemberOn(*configuration, node)) return id;
  }
  return 0;
}

// DataLoss: entries between state and log are missing. `discard`: the log does
// not continue the state, because a crash came after a snapshot was installed
// and before the log was reset.
absl::StatusOr<raft::InitialState> Join(const AppliedRow& applied, storage::RaftLog::Recovered log,
                                        bool& discard) {
  raft::InitialState initial;
  initial.hard_state = log.hard_state;
  initial.applied = applied.index;
  initial.end_in_doubt = log.end_in_doubt;
  discard = TermAt(log, applied.index) != applied.term;
  if (discard && applied.index < log.start.index) {
    return absl::DataLossError(absl::StrCat("the log starts after ", log.start.index,
                                            " but the state ends at ", applied.index));
  }
  if (discard) {
    initial.snapshot = {applied.index, applied.term, applied.configuration};
    initial.hard_state.commit = applied.index;
    initial.hard_state.term = std::max(initial.hard_state.term, applied.term);
    return initial;
  }
  // Configurations in the log override this one; the last of them up to `applied` is equal to it.
  initial.snapshot = {log.start.index, log.start.term, applied.configuration};
  initial.stored = std::move(log.stored);
  initial.entries = std::move(log.entries);
  initial.hard_state.commit = std::max(initial.hard_state.commit, applied.index);
  initial.hard_state.term = std::max(initial.hard_state.term, applied.term);
  return initial;
}

// Until the group's version rises, the last release may have run on these rows since they were
// checked. It would have left no trace of its installs. Doubts stay.
void ForgetLastCheck(peer::StoredCheck& check) {
  if (check.verdict().checked_at() == 0) return;
  check.mutable_verdict()->clear_checked_at();
  check.mutable_verdict()->clear_build();
  check.mutable_condition()->set_unchecked(true);
}

}  // namespace

// Steps: the rows of destroyed replicas and of checks, applied rows, one group at a time, and the
// buckets of refused groups.
struct Shard::Recovery : std::enable_shared_from_this<Shard::Recovery> {
  Recovery(Shard* shard_in, Recovered log_in, std::function<void(absl::Status)> done_in)
      : shard(shard_in), env(shard_in->env_), log(std::move(log_in)), done(std::move(done_in)) {}

  // A group's state, as far as its catalog tells.
  struct Known {
    api::GroupDescriptor self;
    Footprint rows;
  };

  template <typename F>
  auto Guard(F f) {  // Ends with the shard; keeps the recovery alive.
    return shard->lifetime_.Guard(
        [self = shared_from_this(), f = std::move(f)](auto&&... args) mutable {
          f(std::forward<decltype(args)>(args)...);
        });
  }

  // Continues with the next group. Posted, since an engine may answer inline: the stack must not
  // grow with the number of groups.
  template <typename F>
  void GoOn(F f) {
    env.executor->Post(Guard(std::move(f)));
  }

  void ReadDestroyed() {
    const storage::KeyRange range{storage::StoreKey("destroyed/"), storage::StoreKey("destroyed0")};
    env.engine->Scan(range, {.limit_rows = 100'000, .limit_bytes = 16u << 20},
                     Guard([this](absl::StatusOr<storage::ScanResult> rows) {
                       if (!rows.ok()) return done(rows.status());
                       for (const auto& [key, value] : rows->rows) {
                         const auto group = static_cast<raft::GroupId>(
                             storage::GetBig(std::string_view(key).substr(key.size() - 4)));
                         shard->destroyed_[group] = DecodeDestroyed(value);
                       }
                       ReadChecks();
                     }));
  }

  void ReadChecks() {
    env.engine->Scan(StoredCheckKeys(), {.limit_rows = 100'000, .limit_bytes = 16u << 20},
                     Guard([this](absl::StatusOr<storage::ScanResult> rows) {
                       if (!rows.ok()) return done(rows.status());
                       for (const auto& [key, value] : rows->rows) {
                         if (checks[key].ParseFromString(value)) continue;
                         return done(absl::DataLossError("the row of a check does not parse"));
                       }
                       ReadGroups();
                     }));
  }

  void ReadGroups() {
    storage::ReadAppliedRows(env.engine, Guard([this](absl::StatusOr<storage::AppliedRows> rows) {
                               if (!rows.ok()) return done(rows.status());
                               for (auto& [group, row] : *rows) {
                                 if (row.ok()) {
                                   groups.emplace_back(group, *std::move(row));
                                 } else {
                                   Refuse(group, std::string(row.status().message()));
                                 }
                               }
                               LoadNext();
                             }));
  }

  void Refuse(raft::GroupId group, const std::string& why,
              std::optional<uint32_t> shown = std::nullopt) {
    spdlog::error("replica_refused {} reason=\"{}\"", GroupInLog(group, shown), why);
    shard->refused_[group] = why;
    log.erase(group);
  }

  void LoadNext() {
    if (next == groups.size()) return ReadRefusedFrom(0);
    const auto& [group, applied] = groups[next];
    auto slot = std::make_shared<Replica::Slot>();
    Replica::LoadMachine(
        group, env.engine, slot, Guard([this, slot](Replica::Machine machine) {
          const auto& [group, applied] = groups[next];
          if (absl::IsDataLoss(machine.status()) && applied.configuration.voters.size() > 1) {
            return LoadCatalog(machine.status());
          }
          if (!machine.ok()) return Started(machine.status(), std::nullopt);
          const Known known{(*machine)->descriptor(), Footprint::Of(**machine)};
          Started(StartGroup({.machine = *std::move(machine)}, known, slot), GroupIdOf(known.self));
        }));
  }

  // The catalog tells which rows a repair must replace.
  void LoadCatalog(const absl::Status& damage) {
    auto loaded = [this, damage](absl::StatusOr<partition::GroupState> state) {
      if (!state.ok()) return Started(damage, std::nullopt);
      const partition::Catalog& catalog = state->catalog;
      const Known known{catalog.Descriptor(state->applied.configuration),
                        {catalog.buckets(), catalog.spaces()}};
      const absl::Status started = StartGroup({.unloaded = known.rows}, known, nullptr);
      if (Replica* replica = shard->Find(catalog.group())) replica->FoundDamaged(damage);
      Started(started, GroupIdOf(known.self));
    };
    partition::LoadGroupCatalog(groups[next].first, env.engine, Guard(std::move(loaded)));
  }

  void Started(const absl::Status& started, std::optional<uint32_t> shown) {
    const raft::GroupId group = groups[next++].first;
    if (absl::IsDataLoss(started)) {
      Refuse(group, std::string(started.message()), shown);
    } else if (!started.ok()) {
      return done(started);
    }
    GoOn([this] { LoadNext(); });
  }

  absl::Status StartGroup(Replica::Start start, const Known& known,
                          std::shared_ptr<Replica::Slot> slot) {
    const auto& [group, applied] = groups[next];
    auto node = log.extract(group);
    storage::RaftLog::Recovered found;
    if (!node.empty()) found = std::move(node.mapped());
    const raft::ReplicaId id = OwnReplica(applied, found, env.identity->node);
    if (id == 0) return EraseRemoved(group, applied, known);
    // The replica was removed before its parent split here, and the node ended before it was
    // erased.
    if (const auto gone = shard->destroyed_.find(group);
        gone != shard->destroyed_.end() && id <= gone->second) {
      shard->Erase(group, gone->second, known.rows, GroupIdOf(known.self));
      return absl::OkStatus();
    }
    const bool fresh = found.hard_state == raft::HardState{};  // Never voted, never led.
    bool discard = false;
    auto initial = Join(applied, std::move(found), discard);
    // Only a new cluster and a split make states that no leader has sent.
    const bool newborn = applied.index == partition::kBirthIndex && known.self.born_from() != 0;
    if (fresh && !newborn && applied.configuration.voters.size() > 1) {
      initial = absl::DataLossError("the engine has a state, but the log has nothing");
    }
    if (!initial.ok()) {
      shard->outdated_.insert(group);
      shard->unused_rows_[group] = known.rows;
      return initial.status();
    }
    if (discard) {
      env.log->Write({.group = group,
                      .hard_state = initial->hard_state,
                      .reset = raft::LogWrite::Position{applied.index, applied.term}},
                     Guard([this](absl::Status status) {
                       if (!status.ok()) shard->hooks_.node_failed(std::move(status));
                     }));
    }
    start.group = group;
    start.id = id;
    start.initial = *std::move(initial);
    start.fresh = fresh;
    start.check = std::move(checks[StoredCheckKey(group)]);
    if (start.machine != nullptr && start.machine->version() < partition::kCommandVersion) {
      ForgetLastCheck(start.check);
    }
    shard->StartReplica(std::move(start), std::move(slot));
    return absl::OkStatus();
  }

  // The replica applied its own removal, and the node ended before it was destroyed. Its id is not
  // known any more, but that of the voter that replaced it is higher.
  absl::Status EraseRemoved(raft::GroupId group, const AppliedRow& applied, const Known& known) {
    raft::ReplicaId newest = 0;
    for (const raft::Member& voter : applied.configuration.voters) {
      newest = std::max(newest, voter.replica);
    }
    if (newest == 0) return absl::DataLossError("the group's state names no voter");
    shard->Erase(group, newest, known.rows, GroupIdOf(known.self));
    return absl::OkStatus();
  }

  // No other group may be installed in these buckets: that could mend the damaged row, and the next
  // start would find two groups there. A group without a readable descriptor never starts again.
  void ReadRefusedFrom(raft::GroupId first) {
    const auto refused = shard->refused_.lower_bound(first);
    if (refused == shard->refused_.end()) return Finish();
    const raft::GroupId group = refused->first;
    env.engine->Get(storage::GroupKey(group, storage::GroupRow::kDescriptor),
                    Guard([this, group](const absl::StatusOr<std::optional<std::string>>& row) {
                      partition::Catalog catalog(group);
                      if (row.ok() && row->has_value() && catalog.RestoreDescriptor(**row).ok()) {
                        shard->unused_rows_[group].buckets = catalog.buckets();
                      }
                      GoOn([this, group] { ReadRefusedFrom(group + 1); });
                    }));
  }

  void Finish() {
    for (const auto& [group, recovered] : std::exchange(log, {})) {
      const bool destroyed = shard->destroyed_.contains(group);
      if (recovered.last() == 0) {
        if (!destroyed) shard->unborn_[group] = recovered.hard_state;
        continue;
      }
      // After a destruction, the node may only have ended before the log had forgotten the replica.
      shard->outdated_.insert(group);
      if (!destroyed) Refuse(group, "the log has entries, but the engine has no state");
    }
    done(absl::OkStatus());
  }

  Shard* shard;
  const Environment& env;
  Recovered log;
  std::function<void(absl::Status)> done;
  std::vector<std::pair<raft::GroupId, AppliedRow>> groups;
  std::map<std::string, peer::StoredCheck> checks;  // By their keys.
  size_t next = 0;
};

void Shard::Recover(Recovered log, std::function<void(absl::Status)> done) {
  std::make_shared<Recovery>(this, std::move(log), std::move(done))->ReadDestroyed();
}

}  // namespace fastpath::node
