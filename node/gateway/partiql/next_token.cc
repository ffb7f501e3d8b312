#include "node/gateway/partiql/next_token.h"

#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/gateway/http/views.h"
#include "partition/model/encoded.h"
#include "partition/model/key.h"

namespace fastpath::node::gateway::partiql {
namespace {

constexpr size_t kCheckBytes = 16;

std::string CheckOf(std::string_view position, uint64_t fingerprint) {
  return absl::StrCat(absl::Hex(model::XxHash64(position, fingerprint), absl::kZeroPad16));
}

std::array<std::string*, 4> KeyPartsOf(Position& position) {
  return {position.after.mutable_partition(), position.after.mutable_sort(),
          position.index_after.mutable_partition(), position.index_after.mutable_sort()};
}

}  // namespace

uint64_t FingerprintOf(std::string_view text, const SelectPlan& plan) {
  // The migration of an index keeps the order of a query, but not that of a scan.
  const bool as_before = plan.index.former_space() != 0 && plan.method != SelectPlan::Method::kScan;
  const uint32_t index = as_before ? plan.index.former_space() : plan.index.space();
  uint64_t hash = model::XxHash64(text, uint64_t{plan.table.space()} << 32 | index);
  // Each parameter is in a filter or a column.
  hash = model::XxHash64(plan.filter.SerializeAsString(), hash);
  for (const auto& [name, path] : plan.selection.columns) {
    hash = model::XxHash64(path.SerializeAsString(), hash);
  }
  return model::XxHash64(plan.selection.filter.SerializeAsString(), hash);
}

std::string EncodeToken(Position position, uint64_t fingerprint) {
  std::string bytes;
  model::AppendLength(bytes, position.read);
  for (const std::string* part : KeyPartsOf(position)) {
    model::AppendLength(bytes, part->size());
    bytes += *part;
  }
  return absl::Base64Escape(CheckOf(bytes, fingerprint) + bytes);
}

std::optional<Position> DecodeToken(std::string_view token, uint64_t fingerprint) {
  std::string bytes;
  if (!absl::Base64Unescape(Absl(token), &bytes) || bytes.size() < kCheckBytes) return std::nullopt;
  std::string_view rest = std::string_view(bytes).substr(kCheckBytes);
  Position position;
  if (!bytes.starts_with(CheckOf(rest, fingerprint)) || !model::TakeLength(rest, position.read)) {
    return std::nullopt;
  }
  for (std::string* part : KeyPartsOf(position)) {
    std::string_view value;
    if (!model::TakeBytes(rest, value)) return std::nullopt;
    *part = value;
  }
  if (!rest.empty()) return std::nullopt;
  return position;
}

}  // namespace fastpath::node::gateway::partiql
