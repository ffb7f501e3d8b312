#include "node/recover/survivors.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/environment/identity.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node::recover {

absl::Status Survivors::Add(const std::string& folder, std::unique_ptr<debug::StoreReader> store) {
  stores_.push_back(std::move(store));
  auto opened = stores_.back()->OpenEngine();
  if (absl::IsNotFound(opened.status())) {
    return absl::NotFoundError(absl::StrCat(
        opened.status().message(),
        ". The log has only the latest writes, so recover also needs the folder `engine`. Put it "
        "beside `log`, name another survivor, or follow \"Lost everything\" in RUNBOOK.md"));
  }
  if (!opened.ok()) return opened.status();
  storage::Engine& engine = *engines_.emplace_back(*std::move(opened));
  if (absl::Status same = CheckCluster(folder, engine); !same.ok()) return same;
  debug::Options options;
  options.replay = options.past_commit = true;
  options.ends = limits_.ends;
  if (limits_.suspects.contains(cluster_id_)) options.suspects = &limits_.suspects.at(cluster_id_);
  const auto groups = debug::LoadGroups(*stores_.back(), &engine, options);
  if (!groups.ok()) {
    return absl::DataLossError(absl::StrCat(folder, ": ", groups.status().message()));
  }
  for (const debug::GroupState& group : *groups) {
    const absl::Status status =
        group.machine.ok() ? Offer(group, folder, engine) : group.machine.status();
    if (status.ok()) continue;
    std::optional<uint32_t> id;
    if (group.machine.ok()) id = GroupIdOf((*group.machine)->descriptor());
    const std::string why =
        absl::StrCat(folder, ", ", GroupInWords(group.group, id), ": ", status.message());
    if (!absl::IsDataLoss(status)) return absl::UnavailableError(why);
    debug::PrintDamage(why);
  }
  return absl::OkStatus();
}

absl::Status Survivors::CheckCluster(const std::string& folder, storage::Engine& engine) {
  absl::StatusOr<std::optional<Identity>> identity;
  LoadIdentity(&engine, [&](auto loaded) { identity = std::move(loaded); });
  if (!identity.ok()) return identity.status();
  const std::string cluster = identity->value_or(Identity()).cluster_id;
  if (cluster.empty()) {
    return absl::FailedPreconditionError(
        folder +
        " has no identity. Leave it out, or put its engine back. The engine is lost or lacks rows, "
        "or the node never joined a cluster");
  }
  if (cluster_id_.empty()) cluster_id_ = cluster;
  if (cluster == cluster_id_) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(folder, " belongs to cluster ", Hex(cluster),
                                                    ", the folders before it to ",
                                                    Hex(cluster_id_)));
}

absl::Status Survivors::Offer(const debug::GroupState& group, const std::string& folder,
                              storage::Engine& engine) {
  absl::StatusOr<Remnant> remnant = LoadRemnant(group.group, folder, engine);
  if (!remnant.ok()) return remnant.status();
  const raft::Index applied = remnant->state.applied.index;
  if (limits_.ends.contains(group.group) && applied > limits_.ends.at(group.group)) {
    return absl::OutOfRangeError(
        absl::StrCat("it has applied entry ", applied, ", and --until cannot undo that"));
  }
  if (group.poisoned) poisoned_.emplace(group.group, applied + 1);
  dropped_[group.group] = std::max(dropped_[group.group], group.entries_left);
  if (group.born_in_replay) {
    born_in_replay_.push_back(*std::move(remnant));
  } else {
    KeepIfNewer(*std::move(remnant));
  }
  return absl::OkStatus();
}

// The rule of Raft's elections: the log with the higher last term wins, and then the longer one.
void Survivors::KeepIfNewer(Remnant remnant) {
  const auto end = [](const Remnant& of) {
    return std::pair(of.state.applied.term, of.state.applied.index);
  };
  const raft::GroupId group = remnant.state.catalog.group();
  const auto known = newest_.find(group);
  if (known == newest_.end()) {
    newest_.emplace(group, std::move(remnant));
    return;
  }
  if (end(known->second) < end(remnant)) std::swap(known->second, remnant);
  if (remnant.state.catalog.lineage().splits() < known->second.state.catalog.lineage().splits()) {
    spares_.push_back(std::move(remnant));
  }
}

// A Split in a log may never have been committed. Its child counts only if the parent's newest
// replica has the same Split, and no surviving child is as new. Without that Split it is a spare.
Remnants& Survivors::newest() {
  for (Remnant& child : std::exchange(born_in_replay_, {})) {
    const partition::Lineage::Split& birth = *child.state.catalog.lineage().Beginning(0);
    const auto parent = newest_.find(NumberOfId(birth.id()));
    const partition::Lineage::Split* split =
        parent == newest_.end()
            ? nullptr
            : parent->second.state.catalog.lineage().Ending(SplitsOfId(birth.id()));
    if (split != nullptr && split->stamp() == birth.stamp()) {
      KeepIfNewer(std::move(child));
    } else {
      spares_.push_back(std::move(child));
    }
  }
  return newest_;
}

absl::StatusOr<Remnant> LoadRemnant(raft::GroupId group, const std::string& folder,
                                    storage::Engine& engine) {
  absl::StatusOr<partition::GroupState> state;
  partition::LoadGroupState(group, &engine, [&](auto loaded) { state = std::move(loaded); });
  if (!state.ok()) return state.status();
  return Remnant{folder, &engine, *std::move(state)};
}

absl::StatusOr<std::vector<storage::KeyValue>> TakeRows(storage::Engine& engine,
                                                        storage::KeyRange& range) {
  absl::StatusOr<storage::ScanResult> page;
  engine.Scan(range, {}, [&](auto found) { page = std::move(found); });
  if (!page.ok()) return page.status();
  if (!page->rows.empty()) range.begin = page->rows.back().first + '\0';
  return std::move(page->rows);
}

}  // namespace fastpath::node::recover
