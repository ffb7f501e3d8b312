// `cluster reconcile`: shows the rows in which a group's replicas differ, and has the others
// rebuilt from the one that the operator names. The cluster goes on with that if the command is
// interrupted.
#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/encoded_json.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/tools/backup/folder.h"
#include "client/tools/cli/cluster/digest.h"
#include "client/tools/cli/cluster/parts.h"
#include "client/tools/cli/cluster/view.h"
#include "partition/model/codec.h"

namespace fastpath::client::cli {
namespace {

constexpr std::chrono::milliseconds kReconcilePoll(250);
constexpr std::chrono::milliseconds kReconcilePatience(2000);
constexpr std::chrono::seconds kReconcileNote(10);
constexpr int kReconcileAttempts = 3;

struct ReconcileOptions {
  uint32_t group = 0;
  uint32_t from = 0;
  uint64_t limit = 20;
};

using ComparedRow = api::DigestResult::Row;

// One replica's rows at a digest point, in the order of their keys.
class ReplicaRows {
 public:
  ReplicaRows(Client& client, uint32_t group, uint32_t node, uint64_t index)
      : client_(client), node_(node) {
    request_.set_group(group);
    request_.set_index(index);
  }

  uint32_t node() const { return node_; }
  const ComparedRow* front() const { return page_.empty() ? nullptr : &page_.front(); }
  void Pop() { page_.pop_front(); }

  // Afterwards front() is null only at the end.
  Result<Nothing> Fill() {
    if (!page_.empty() || ended_) return Nothing();
    const Result<api::DigestResult> page = Read(next_, /*described=*/false);
    if (!page.ok()) return page.failure();
    page_.assign(page->rows().begin(), page->rows().end());
    ended_ = page_.empty();
    if (!ended_) next_ = page_.back().key() + '\0';
    return Nothing();
  }

  Result<api::DigestResult> Read(const std::string& from, bool described) {
    request_.mutable_rows()->set_from(from);
    request_.mutable_rows()->set_described(described);
    Result<api::DigestResult> page = client_.AskDigest(request_, node_, WalkOptions()).Wait();
    if (page.ok() && page->index() == 0) return page;
    Failure failure = page.ok()
                          ? Failure{Outcome::kRefused, api::UNIMPLEMENTED, "it needs an upgrade"}
                          : page.failure();
    failure.message = absl::StrCat("the replica on node ", node_, ": ", failure.message);
    return failure;
  }

 private:
  Client& client_;
  const uint32_t node_;
  api::DigestRequest request_;
  std::deque<ComparedRow> page_;
  std::string next_;
  bool ended_ = false;
};

// Each node's form of one row. Nothing: it lacks the row.
using RowForms = std::map<uint32_t, std::optional<ComparedRow>>;

bool IsItem(const ComparedRow& row) { return model::DecodeItem(row.item()).ok(); }

void WriteForms(const std::string& key, const std::string& kind, const RowForms& forms) {
  JsonWriter json;
  json.BeginObject().Name("kind").String(kind).Name("raw_key").String(absl::BytesToHexString(key));
  json.Name("replicas").BeginArray();
  for (const auto& [node, row] : forms) {
    json.BeginObject().Name("node").Number(node).Name("present").Bool(row.has_value());
    if (row) json.Name("hash").String(absl::StrCat(absl::Hex(row->hash(), absl::kZeroPad16)));
    if (row && row->version() != 0 && IsItem(*row)) {
      formats::WriteItem(json.Name("version").Number(row->version()).Name("item"), row->item());
    }
    json.EndObject();
  }
  PrintLine(json.EndArray().EndObject().text());
}

std::string FormInWords(const std::optional<ComparedRow>& row) {
  if (!row) return "absent";
  if (row->version() == 0 || !IsItem(*row)) {
    return absl::StrCat("hash ", absl::Hex(row->hash(), absl::kZeroPad16));
  }
  JsonWriter json;
  formats::WriteItem(json, row->item());
  return absl::StrCat("written ", backup::TimeText(row->version()), "  ", json.text());
}

Result<Nothing> ShowRow(const Context& context, std::vector<ReplicaRows>& replicas,
                        const std::string& key) {
  RowForms forms;
  std::string kind;
  for (ReplicaRows& replica : replicas) {
    const Result<api::DigestResult> found = replica.Read(key, /*described=*/true);
    if (!found.ok()) return found.failure();
    std::optional<ComparedRow>& form = forms[replica.node()];
    if (!found->rows().empty()) kind = form.emplace(found->rows(0)).kind();
  }
  if (context.json) {
    WriteForms(key, kind, forms);
    return Nothing();
  }
  PrintLine(absl::StrCat(kind, ", raw key ", absl::BytesToHexString(key)));
  for (const auto& [node, row] : forms)
    PrintLine(absl::StrCat("  node ", node, ": ", FormInWords(row)));
  return Nothing();
}

struct Differences {
  uint64_t compared = 0;
  uint64_t rows = 0;
  std::map<uint32_t, uint64_t> absent;  // By node.
};

Result<Differences> CompareRows(const Context& context, std::vector<ReplicaRows>& replicas,
                                uint64_t shown) {
  Differences found;
  auto note_at = std::chrono::steady_clock::now() + kReconcileNote;
  for (;; ++found.compared) {
    std::optional<std::string> key;
    for (ReplicaRows& replica : replicas) {
      if (const Result<Nothing> filled = replica.Fill(); !filled.ok()) return filled.failure();
      const ComparedRow* row = replica.front();
      if (row != nullptr && (!key || row->key() < *key)) key = row->key();
    }
    if (!key) return found;
    std::set<std::optional<uint64_t>> hashes;
    for (ReplicaRows& replica : replicas) {
      const bool has = replica.front() != nullptr && replica.front()->key() == *key;
      hashes.insert(has ? std::optional(replica.front()->hash()) : std::nullopt);
      found.absent[replica.node()] += has ? 0 : 1;
      if (has) replica.Pop();
    }
    if (hashes.size() > 1 && ++found.rows <= shown) {
      if (const auto row = ShowRow(context, replicas, *key); !row.ok()) return row.failure();
    }
    if (std::chrono::steady_clock::now() < note_at) continue;
    note_at += kReconcileNote;
    PrintNote(absl::StrCat(found.compared, " rows compared, ", found.rows, " differ"));
  }
}

// A group's voters, by node.
struct Voters {
  std::map<uint32_t, api::ReplicaStatus> running;
  std::set<uint32_t> down;
};

Result<Voters> LookAtVoters(Context& context, uint32_t id) {
  const Result<ClusterView> view = Look(context.client(), kReconcilePatience);
  if (!view.ok()) return view.failure();
  const auto group = std::ranges::find(view->map.groups(), id, &api::GroupDescriptor::group);
  if (group == view->map.groups().end()) {
    return Failure{Outcome::kRefused, api::INVALID,
                   absl::StrCat("there is no group ", id, "; see `cluster status`")};
  }
  Voters voters;
  for (const api::Member& voter : group->voters()) {
    const api::ReplicaStatus* replica = view->Replica(voter.node(), id);
    if (replica != nullptr && replica->failure().empty()) {
      voters.running[voter.node()] = *replica;
    } else {
      voters.down.insert(voter.node());
    }
  }
  return voters;
}

template <class Holds>
bool AnyVoter(const Voters& voters, Holds holds) {
  return std::ranges::any_of(voters.running,
                             [&](const auto& voter) { return holds(voter.second); });
}

Exit SayWhichAreLeftOut(const std::set<uint32_t>& nodes) {
  for (const uint32_t node : nodes) {
    PrintError(absl::StrCat("the replica on node ", node, " is down or unreadable, so it was not ",
                            "compared. To give up its rows, name another node with --from"));
  }
  return nodes.empty() ? kOk : kUnknown;
}

// Replicas keep the rows of a digest point only once they know that they differ.
void AwaitVerdict(Context& context, uint32_t group, uint64_t index) {
  const auto deadline = std::chrono::steady_clock::now() + context.timeout();
  const auto uninformed = [index](const auto& replica) { return replica.checked_index() < index; };
  while (std::chrono::steady_clock::now() < deadline) {
    const Result<Voters> voters = LookAtVoters(context, group);
    if (!voters.ok() || !AnyVoter(*voters, uninformed)) return;
    std::this_thread::sleep_for(kReconcilePoll);
  }
}

Exit ShowDifferences(Context& context, const ReconcileOptions& options, const Voters& voters) {
  api::GroupDescriptor readable;
  readable.set_group(options.group);
  readable.set_epoch(UINT64_MAX);  // These are compared, whatever the map says later.
  std::set<uint32_t> left_out = voters.down;
  for (const auto& [node, replica] : voters.running) {
    if (replica.unreadable()) {
      left_out.insert(node);
    } else {
      readable.add_voters()->set_node(node);
    }
  }
  const Exit if_equal = SayWhichAreLeftOut(left_out);
  if (readable.voters().empty()) return if_equal;
  const Result<GroupDigests> digests = DigestMembers(context.client(), readable);
  if (!digests.ok()) return Report(context, digests.failure());
  PrintDigest(context, options.group, *digests);
  if (digests->equal()) return if_equal;
  AwaitVerdict(context, options.group, digests->index);
  const auto point = context.client().BeginDigest(options.group, WalkOptions()).Wait();
  if (!point.ok()) return Report(context, point.failure());
  std::vector<ReplicaRows> replicas;
  for (const auto& [node, digest] : digests->by_node) {
    replicas.emplace_back(context.client(), options.group, node, point->index());
  }
  const Result<Differences> found = CompareRows(context, replicas, options.limit);
  if (!found.ok()) return Report(context, found.failure());
  std::string summary = absl::StrCat(found->rows, " of ", found->compared, " rows differ");
  for (const auto& [node, absent] : found->absent) {
    if (absent > 0) absl::StrAppend(&summary, "; node ", node, " lacks ", absent);
  }
  PrintError(absl::StrCat(summary, ". To keep one node's rows and replace the others', run this ",
                          "command with --from NODE"));
  return kRefused;
}

// True: the voters that answer agree. False: the order was lost, or did not work.
Result<bool> AwaitRebuild(Context& context, uint32_t group, uint64_t index) {
  using Status = api::ReplicaStatus;
  auto active_at = std::chrono::steady_clock::now();
  for (auto note_at = active_at + kReconcileNote;; std::this_thread::sleep_for(kReconcilePoll)) {
    const auto looked_at = std::chrono::steady_clock::now();  // A node that is down delays a look.
    const Result<Voters> voters = LookAtVoters(context, group);
    if (!voters.ok()) return voters.failure();
    const auto unsettled = [index](const Status& replica) {
      return replica.checked_index() < index || replica.doubt() != Status::NO_DOUBT;
    };
    if (!voters->running.empty() && !AnyVoter(*voters, unsettled)) return true;
    const auto now = std::chrono::steady_clock::now();
    const auto works = [](const Status& replica) {
      return replica.checking() || replica.doubt() == Status::OVERRULED;
    };
    if (AnyVoter(*voters, works)) active_at = now;
    if (looked_at >= active_at + kReconcilePatience) return false;
    if (now < note_at) continue;
    note_at += kReconcileNote;
    PrintNote("the replicas are still being compared or rebuilt; see `cluster status`");
  }
}

Exit RebuildFrom(Context& context, const ReconcileOptions& options, const Voters& voters) {
  const auto source = voters.running.find(options.from);
  if (source == voters.running.end() || source->second.unreadable()) {
    PrintError(absl::StrCat("node ", options.from, " has no readable voter of group ",
                            options.group, "; see `cluster status`"));
    return kRefused;
  }
  api::DigestRequest order;
  order.set_group(options.group);
  order.set_source_node(options.from);
  for (int attempt = 0; attempt < kReconcileAttempts; ++attempt) {
    const auto point = context.client().AskDigest(order, /*node=*/0, WalkOptions()).Wait();
    if (!point.ok()) return Report(context, point.failure());
    if (point->source_node() != options.from) {
      PrintError("the group's leader runs an older program. Finish the upgrade first");
      return kRefused;
    }
    const Result<bool> rebuilt = AwaitRebuild(context, options.group, point->index());
    if (!rebuilt.ok()) return Report(context, rebuilt.failure());
    if (!*rebuilt) continue;
    for (const uint32_t node : voters.down) {
      PrintNote(
          absl::StrCat("node ", node, " is down. If it differs, it is rebuilt on its return"));
    }
    PrintLine(context.json ? "{\"reconciled\":true}"
                           : absl::StrCat("the running replicas of group ", options.group,
                                          " have the rows of node ", options.from));
    return kOk;
  }
  PrintError("the replicas still differ; see `cluster status`");
  return kUnknown;
}

Exit Reconcile(Context& context, const ReconcileOptions& options) {
  const Result<Voters> voters = LookAtVoters(context, options.group);
  if (!voters.ok()) return Report(context, voters.failure());
  return (options.from == 0 ? ShowDifferences : RebuildFrom)(context, options, *voters);
}

}  // namespace

void AddReconcile(CLI::App& cluster, Context& context, Exit& exit) {
  auto options = std::make_shared<ReconcileOptions>();
  CLI::App* command = cluster.add_subcommand(
      "reconcile", "Show the rows in which a group's replicas differ; --from makes them equal");
  command->add_option("group", options->group, "The group's id, as cluster status shows it")
      ->required();
  command
      ->add_option("--from", options->from,
                   "Keep this node's rows, and replace those of the replicas that differ")
      ->check(CLI::Range(uint32_t{1}, UINT32_MAX).description(""));
  command->add_option("--limit", options->limit, "Show at most this many rows (default: 20)");
  command->callback([&context, &exit, options] { exit = Reconcile(context, *options); });
}

}  // namespace fastpath::client::cli
