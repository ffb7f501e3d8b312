// The pages that a link reads from another region, and its stored position. No page makes the link
// look fresher than the present. Admitted states merge into a state that other regions admit too.
//
//   input := u8(size) position (u8(size) api.ReadStatesResult)*
#include <map>
#include <string>
#include <vector>

#include "google/protobuf/stubs/logging.h"
#include "node/regions/shard_cursor.h"
#include "partition/regions/hashed_page.h"
#include "partition/regions/merge.h"
#include "partition/state/merge_admission.h"
#include "tests/fuzz/fuzz.h"

namespace fastpath::fuzz {
namespace {

namespace regions = partition::regions;

constexpr storage::BucketRange kEveryBucket{0, 65535};
constexpr uint32_t kGlobalSpace = 7;
constexpr uint32_t kPeerRegion = 2;
constexpr Micros kServedAt = 1'000'000;

partition::GroupState GroupWithGlobalTable() {
  api::GroupDescriptor descriptor;
  descriptor.set_group(1);
  descriptor.set_last_bucket(kEveryBucket.last);
  api::Table table;
  table.set_space(kGlobalSpace);
  table.mutable_partition_key()->set_name("pk");
  table.mutable_partition_key()->set_type(api::S);
  partition::GroupState group;
  group.catalog = partition::Catalog(descriptor, /*version=*/19);
  group.catalog.Take({.put = table});
  group.links[kGlobalSpace].add_links()->set_region(kPeerRegion);
  return group;
}

bool Admits(const api::ItemState& sent) {
  static const partition::GroupState group = GroupWithGlobalTable();
  command::Merge merge;
  merge.set_space(kGlobalSpace);
  merge.set_region(kPeerRegion);
  merge.mutable_buckets()->set_last(kEveryBucket.last);
  merge.set_sender_stamp(UINT64_MAX);
  *merge.add_states() = sent;
  std::vector<std::string> keys;
  return !partition::CheckMerge(group, merge, &keys);
}

void MergeInto(regions::State& local, api::ItemState sent) {
  const regions::State remote{sent.item(), regions::DecodeClock(sent.clock()).value()};
  FUZZ_CHECK(regions::EncodeClock(remote.clock) == sent.clock());
  local = regions::Merge(local, remote).state;
  sent.set_item(local.item);
  sent.set_clock(regions::EncodeClock(local.clock));
  FUZZ_CHECK(Admits(sent));
}

void CheckHashes(api::ReadStatesResult page) {
  page.clear_hashed();
  api::ReadStatesResult own = page;
  regions::HashPage(own);
  regions::HashPage(page, regions::DigestOfPage(own));
  FUZZ_CHECK(page.same() && page.states().empty());
}

void Advance(node::ShardCursor& cursor, const api::ReadStatesResult& page) {
  api::ReadStatesRequest request;
  cursor.Fill({{2, 0, 32767}, {3, 32768, 65535}}, request);
  cursor.Take(page, {.monotonic = kServedAt, .log_time = page.stamp()});
  FUZZ_CHECK(cursor.fresh_at() <= kServedAt);
  if (cursor.finished()) cursor = cursor.Successors().front();
  const std::vector stored = {cursor.position()};
  FUZZ_CHECK(node::DecodeLinkPosition(node::EncodeLinkPosition(stored), {0, 0}) == stored);
}

void CheckPages(std::string_view in) {
  auto stored = node::DecodeLinkPosition(TakeUpTo(in, TakeByte(in)), kEveryBucket);
  if (stored.empty()) stored.push_back({.shard = {1, kEveryBucket.first, kEveryBucket.last}});
  node::ShardCursor cursor(stored.front(), 0);
  std::map<std::string, regions::State> items;
  while (!in.empty()) {
    api::ReadStatesResult page;
    if (!page.ParseFromString(std::string(TakeUpTo(in, TakeByte(in))))) return;
    Advance(cursor, page);
    CheckHashes(page);
    for (const api::ItemState& sent : page.states()) {
      if (Admits(sent)) MergeInto(items[sent.key().partition()], sent);
    }
  }
}

}  // namespace
}  // namespace fastpath::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const google::protobuf::LogSilencer quiet;
  fastpath::fuzz::CheckPages(fastpath::fuzz::AsText(data, size));
  return 0;
}
