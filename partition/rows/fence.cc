#include "partition/rows/fence.h"

#include <algorithm>
#include <cstdint>

#include "partition/model/project.h"
#include "partition/rows/require.h"
#include "raft/codec.h"
#include "storage/keys.h"

namespace fastpath::partition {

namespace {

constexpr char kFenceFormat = 1;  // Never-change, as is the flag.
constexpr uint8_t kGoneFlag = 1;
static_assert(model::kPositionLimitBytes <= UINT8_MAX);

void AppendPosition(std::string& out, std::string_view position) {
  Require(position.size() <= model::kPositionLimitBytes, "a position within its limit");
  out.push_back(static_cast<char>(position.size()));
  out.append(position);
}

bool TakePosition(std::string_view& in, std::string& position) {
  const size_t size = in.empty() ? SIZE_MAX : static_cast<uint8_t>(in[0]);
  if (size > model::kPositionLimitBytes || in.size() < 1 + size) {
    return false;
  }
  position = in.substr(1, size);
  in.remove_prefix(1 + size);
  return true;
}

bool TakeLeft(std::string_view& in, Fence::Left& left) {
  uint64_t size = 0;
  if (!raft::TakeVarint(in, size) || size > in.size()) {
    return false;
  }
  left.name = in.substr(0, size);
  in.remove_prefix(size);
  return TakePosition(in, left.position);
}

}  // namespace

const Fence::Left* Fence::Find(std::string_view name) const {
  const auto found =
      std::lower_bound(left.begin(), left.end(), name,
                       [](const Left& one, std::string_view wanted) { return one.name < wanted; });
  return found == left.end() || found->name != name ? nullptr : &*found;
}

std::string EncodeFence(const Fence& fence) {
  std::string out(1, kFenceFormat);
  out.push_back(fence.gone ? kGoneFlag : 0);
  AppendPosition(out, fence.position);
  for (const Fence::Left& left : fence.left) {
    raft::PutVarint(out, left.name.size());
    out += left.name;
    AppendPosition(out, left.position);
  }
  return out;
}

absl::StatusOr<Fence> DecodeFence(std::string_view bytes) {
  constexpr size_t kHeadBytes = 2;
  if (bytes.size() < kHeadBytes || bytes[0] != kFenceFormat ||
      (static_cast<uint8_t>(bytes[1]) & ~kGoneFlag) != 0) {
    return absl::DataLossError("a fence of an unknown format");
  }
  Fence fence;
  fence.gone = bytes[1] != 0;
  bytes.remove_prefix(kHeadBytes);
  if (!TakePosition(bytes, fence.position) || fence.position.empty()) {
    return absl::DataLossError("a fence without its position");
  }
  while (!bytes.empty()) {
    Fence::Left left;
    if (!TakeLeft(bytes, left) || (!fence.left.empty() && left.name <= fence.left.back().name)) {
      return absl::DataLossError("a fence with a malformed attribute");
    }
    fence.left.push_back(std::move(left));
  }
  return fence;
}

std::string FenceKey(const api::Table& table, const model::EncodedKey& key,
                     std::string_view source) {
  Require(table.fence_space() != 0, "a table that takes projected rows");
  return storage::DataKey(table.fence_space(), key.hash, key.partition,
                          std::string(key.sort).append(source));
}

std::string_view SourceOfFence(const api::Table& table, std::string_view data_key) {
  const std::optional<storage::DataKeyParts> parts = storage::ParseDataKey(data_key);
  if (!parts.has_value() || table.fence_space() == 0 || parts->space != table.fence_space()) {
    return {};
  }
  std::string_view rest = parts->keys;
  if (!model::TakeKeyPart(rest).ok() ||
      (!table.sort_key().name().empty() && !model::TakeKeyPart(rest).ok())) {
    return {};
  }
  return rest;
}

std::string_view FloorOf(const api::Table& table, std::string_view source) {
  const auto floor =
      std::partition_point(table.floors().begin(), table.floors().end(),
                           [&](const api::Floor& each) { return each.source() < source; });
  if (floor == table.floors().end() || floor->source() != source) return {};
  return floor->position();
}

bool Forgotten(const Fence& fence, std::string_view floor) {
  return fence.gone && fence.position <= floor;
}

}  // namespace fastpath::partition
