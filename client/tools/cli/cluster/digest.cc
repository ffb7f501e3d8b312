// `cluster digest`.
#include "client/tools/cli/cluster/digest.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/tools/cli/cluster/parts.h"

namespace fastpath::client::cli {
namespace {

// The timeout starts again as long as the replica reads on.
Result<api::DigestResult> AwaitDigest(Client& client, uint32_t group, uint32_t node,
                                      uint64_t index) {
  for (std::string progress;;) {
    Result<api::DigestResult> one = client.ReplicaDigest(group, node, index, WalkOptions()).Wait();
    if (one.ok() || !absl::StrContains(one.message(), "its digest has read")) return one;
    const std::string said(one.message().substr(one.message().find("its digest has read")));
    if (std::exchange(progress, said) == said) return one;
    PrintNote(absl::StrCat("group ", group, " on node ", node, ": ", said));
  }
}

Result<GroupDigests> DigestAtNewIndex(Client& client, const api::GroupDescriptor& group) {
  Result<api::DigestResult> begun = client.BeginDigest(group.group(), WalkOptions()).Wait();
  if (!begun.ok()) return begun.failure();
  GroupDigests digests{.index = begun->index()};
  for (const api::Member& voter : group.voters()) {
    Result<api::DigestResult> one = AwaitDigest(client, group.group(), voter.node(), digests.index);
    if (!one.ok()) {
      Failure failure = one.failure();
      failure.message = absl::StrCat("group ", group.group(), "'s replica on node ", voter.node(),
                                     ": ", failure.message);
      return failure;
    }
    digests.by_node[voter.node()] = one->digest();
  }
  return digests;
}

// A replica never gets a digest if a snapshot or a restart takes it past the index, or if later
// digests or an erasure end it. Its refusal is that of a slow replica, so only the timeout tells.
Result<GroupDigests> DigestGroup(Client& client, const api::GroupDescriptor& group) {
  const auto is_missing = [](const Result<GroupDigests>& digests) {
    return !digests.ok() && absl::StrContains(digests.message(), "no digest at that index");
  };
  Result<GroupDigests> digests = DigestAtNewIndex(client, group);
  if (is_missing(digests)) digests = DigestAtNewIndex(client, group);
  if (!is_missing(digests)) return digests;
  Failure failure = digests.failure();
  failure.message += ". A node that is behind needs a longer --timeout";
  return failure;
}

// A digest names no buckets. But an id has the same ones for ever.
Covered CoveredByDigest(const GroupRange& range) {
  api::BucketRange buckets;
  buckets.set_first(range.first);
  buckets.set_last(range.last);
  return buckets;
}

// A group that fails is reported, and the others are still compared.
Exit Digest(Context& context) {
  BlockingWalk walk(context.client());
  bool equal = true;
  Exit worst = kOk;
  // False: the group has split.
  const auto compare = [&](uint32_t id) {
    const auto& groups = walk.map().groups();
    const auto group = std::ranges::find(groups, id, &api::GroupDescriptor::group);
    if (group == groups.end()) return true;
    const Result<GroupDigests> digests = DigestMembers(context.client(), *group);
    if (digests.code() == api::GROUP_SPLIT) return false;
    if (digests.ok()) {
      PrintDigest(context, id, *digests);
      equal = equal && digests->equal();
    } else {
      worst = Report(context, digests.failure());
    }
    return true;
  };
  std::optional<WalkStep> step = walk.Next();
  compare(kMetaGroup);  // It owns no bucket, so the walk does not visit it.
  for (; step; step = walk.Next()) {
    if (compare(step->range.group)) {
      walk.Advance(*step, CoveredByDigest(step->range));
    } else {
      walk.Refused(*step, {Outcome::kRefused, api::GROUP_SPLIT, ""});
    }
  }
  if (walk.failure()) worst = Report(context, *walk.failure());
  if (!equal) PrintError("replicas differ; `fastpath cluster reconcile GROUP` shows how");
  return equal ? worst : kRefused;
}

}  // namespace

// A replica may have moved since `group` was fetched. Its node then refuses, and the group's
// present members are compared instead.
Result<GroupDigests> DigestMembers(Client& client, api::GroupDescriptor group) {
  constexpr int kMovesLimit = 5;
  Result<GroupDigests> digests = DigestGroup(client, group);
  for (int moves = 0; moves < kMovesLimit && !digests.ok(); ++moves) {
    const Result<api::Map> map = client.ClusterMap(WalkOptions()).Wait();
    if (!map.ok()) break;
    const auto now = std::ranges::find(map->groups(), group.group(), &api::GroupDescriptor::group);
    if (now == map->groups().end() || now->epoch() <= group.epoch()) break;
    group = *now;
    digests = DigestGroup(client, group);
  }
  return digests;
}

void PrintDigest(const Context& context, uint32_t group, const GroupDigests& digests) {
  if (context.json) {
    JsonWriter json;
    json.BeginObject().Name("group").Number(group).Name("index").Number(digests.index);
    json.Name("equal").Bool(digests.equal()).Name("digests").BeginObject();
    for (const auto& [node, digest] : digests.by_node) {
      json.Name(std::to_string(node)).String(absl::StrFormat("%016x", digest));
    }
    PrintLine(json.EndObject().EndObject().text());
    return;
  }
  std::string line = absl::StrCat("group ", group, " at ", digests.index, ":");
  for (const auto& [node, digest] : digests.by_node) {
    absl::StrAppend(&line, "  node ", node, " ", absl::StrFormat("%016x", digest));
  }
  digests.equal() ? PrintLine(line + "  ", "equal") : PrintLine(line + "  DIFFER");
}

void AddDigest(CLI::App& cluster, Context& context, Exit& exit) {
  cluster
      .add_subcommand("digest",
                      "Compare every group's replicas at one index; exit code 1 if any differ")
      ->callback([&] { exit = Digest(context); });
}

}  // namespace fastpath::client::cli
