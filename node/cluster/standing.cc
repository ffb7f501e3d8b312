#include "node/cluster/standing.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"
#include "partition/protocol/broken_links.h"
#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

constexpr Micros kReminderPause_us = 1'000'000;
constexpr int kRemindedNodes = 3;  // Besides the original.
constexpr char kDuplicateAdvice[] = "See 'A node runs twice' in the runbook (RUNBOOK.md)";
constexpr char kForeignAdvice[] = "See 'Another cluster calls' in the runbook (RUNBOOK.md)";

}  // namespace

Standing::Standing(const Environment& environment, const Shard* shard, const Directory* directory,
                   std::function<void(const std::string&)> changed)
    : env_(environment), shard_(shard), directory_(directory), changed_(std::move(changed)) {}

// Only a serving leader has applied its whole log. Any other replica may lack tables.
Standing::Contents Standing::ClusterContents() const {
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta == nullptr || meta->machine() == nullptr) return Contents::kUnknown;
  const api::Map& map = meta->machine()->map();
  if (map.nodes_size() > 1 || map.tables_size() > 0) return Contents::kSomething;
  return meta->serving() ? Contents::kNothing : Contents::kUnknown;
}

void Standing::Tick() {
  links_.Tick();
  const Micros now = env_.clock->Monotonic();
  const State before = state_;
  state_.duplicate = env_.transport->withdrawn();
  if (state_.duplicate) RemindOthers();
  state_.duplicate_calls = env_.transport->duplicate_calls().Lasting(now);
  state_.foreign_calls = env_.transport->foreign_calls().Lasting(now);
  // The end of the calls changes nothing: the other cluster may only be down.
  const Contents contents = ClusterContents();
  if (contents == Contents::kNothing && state_.foreign_calls) state_.misplaced = true;
  if (contents == Contents::kSomething) state_.misplaced = false;

  if (state_.duplicate_calls && !before.duplicate_calls) {
    spdlog::error("duplicate_calls reason=\"this node {}\"", DuplicateWarning());
  }
  if (state_.foreign_calls && !before.foreign_calls) {
    spdlog::error("another_cluster_calls reason=\"this node {}\"", ForeignWarning());
  }
  if (state_.duplicate == before.duplicate && state_.misplaced == before.misplaced) return;
  stopped_ = WhyStopped();
  if (!stopped_.empty()) spdlog::critical("stopped_serving reason=\"{}\"", stopped_);
  if (changed_) changed_(stopped_);
}

// Nobody may be watching a duplicate. So it keeps calling some nodes, which then warn of it.
void Standing::RemindOthers() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_reminder_) return;
  next_reminder_ = now + kReminderPause_us;
  const api::Map& map = directory_->Base();
  int others = 0;
  for (const api::Node& node : map.nodes()) {
    if (partition::IsReplaced(map, node)) continue;
    if (node.id() == env_.identity->node || others++ < kRemindedNodes) {
      env_.transport->Knock(node.peer_address(), [] {});
    }
  }
}

std::string Standing::WhyStopped() const {
  if (state_.duplicate) {
    return absl::StrCat("this process does not serve: ", env_.transport->why_withdrawn(),
                        ". Stop this process, and do not start its folder again. ",
                        kDuplicateAdvice);
  }
  if (!state_.misplaced) return "";
  return absl::StrCat(
      "this node does not serve: it has made a new, empty cluster at the address of a node of "
      "another cluster, ",
      env_.transport->foreign_calls().caller(),
      ". If it has lost its disk, stop it, empty its data folder, which has no table, and start it "
      "with --seed and the peer addresses of that cluster. ",
      kForeignAdvice);
}

std::string_view Standing::Refusal() const {
  if (!stopped_.empty()) return stopped_;
  // One table or one more node would keep this cluster serving for good.
  const auto& calls = env_.transport->foreign_calls();
  if (calls.any() && calls.Recent(env_.clock->Monotonic()) &&
      ClusterContents() == Contents::kNothing) {
    return "another cluster has just called this new, empty one; the node waits for more calls";
  }
  return {};
}

std::string Standing::DuplicateWarning() const {
  return absl::StrCat("refuses a second process that runs on a copied data folder as ",
                      env_.transport->duplicate_calls().caller(), ". ", kDuplicateAdvice);
}

std::string Standing::ForeignWarning() const {
  return absl::StrCat("keeps being called by another cluster, ",
                      env_.transport->foreign_calls().caller(), ". ", kForeignAdvice);
}

void Standing::Describe(api::StatusResult& status) const {
  if (!stopped_.empty()) {
    for (api::ReplicaStatus& replica : *status.mutable_replicas()) {
      if (replica.failure().empty()) replica.set_failure("its node does not serve");
    }
    return status.add_warnings(absl::StrCat("says that ", stopped_));
  }
  if (state_.duplicate_calls) status.add_warnings(DuplicateWarning());
  if (state_.foreign_calls) status.add_warnings(ForeignWarning());
  for (const auto& [node, unheard] : links_.Unheard()) {
    if (unheard) status.add_warnings(partition::BrokenLinkWarning(node));
  }
}

}  // namespace fastpath::node
