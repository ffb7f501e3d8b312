#include "client/hybrid/state/refill_requests.h"

#include <algorithm>
#include <utility>

#include "client/hybrid/state/records.h"
#include "partition/model/key.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kTakeRefillsLimit{1};  // The daemon's end waits for it.

}  // namespace

std::string MappedKey(const std::string& mapping, const client::Key& key) {
  std::string mapped = mapping + "/";
  model::AppendKeyPart(mapped, key.partition);
  if (key.sort) model::AppendKeyPart(mapped, *key.sort);
  return mapped;
}

std::optional<client::Key> KeyOfMapped(const Mapping& mapping, std::string_view mapped) {
  if (!mapped.starts_with(mapping.name + "/")) return std::nullopt;
  mapped.remove_prefix(mapping.name.size() + 1);
  client::Key key(mapping.into, nullptr);
  for (size_t i = 0; i < mapping.key.size(); ++i) {
    absl::StatusOr<client::Value> part = model::TakeKeyPart(mapped);
    if (!part.ok()) return std::nullopt;
    (i == 0 ? key.partition : key.sort.emplace()) = *std::move(part);
  }
  return mapped.empty() ? std::optional(std::move(key)) : std::nullopt;
}

bool HasRow(const BoundMapping& mapping, const client::Item& item) {
  const auto has = [&](const std::string& name) { return item.Find(name) != nullptr; };
  if (mapping.mapping().has_drafts()) return has(model::kRowAttribute);
  const std::string& mark = mapping.mapping().exists;
  return mark.empty() ? std::any_of(mapping.owned().begin(), mapping.owned().end(), has)
                      : has(mark);
}

RefillRequests::RefillRequests(client::Client& client, const std::string& pair)
    : client_(client), key_(kPairTable, pair + "/refills") {}

client::Operation<client::WriteAnswer> RefillRequests::Add(const std::string& mapping,
                                                           const client::Key& key,
                                                           client::Milliseconds deadline) const {
  return client_.Update(
      key_, client::Update().Add("keys", client::BinarySet({MappedKey(mapping, key)})),
      client::UpdateOptions(client::AttrNotExists("keys") || client::Size("keys") < kLimit)
          .Deadline(deadline));
}

std::vector<std::string> RefillRequests::Take() const {
  const auto there = client_.Get(key_, client::GetOptions().Deadline(kTakeRefillsLimit)).Wait();
  if (!there.ok() || !there->item) return {};
  const auto taken =
      client_.Delete(key_, client::DeleteOptions().ReturnOld().Deadline(kTakeRefillsLimit)).Wait();
  const client::Value* const keys = taken.ok() && taken->item ? taken->item->Find("keys") : nullptr;
  if (keys == nullptr || !keys->is(model::Type::kBinarySet)) return {};
  return keys->strings();
}

}  // namespace fastpath::hybrid
