#include "client/hybrid/write_behind/tainted_items.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/draft_rules.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {
namespace {

absl::Status OverwriteDraft(client::Client& client, const Mapping& mapping, const BusyItem& item,
                            const std::string& name) {
  const client::Value* const read = item.drafts.Find(name);
  const client::Value* const owed = item.held.values.Find(name);
  const client::Value* const old = owed != nullptr ? owed : read;
  const bool removed = std::ranges::count(item.held.removed, name) > 0;
  if (old == nullptr && !removed) return absl::OkStatus();
  const client::Path path{client::Path::Step(name)};
  client::Condition unchanged = removed ? client::AttrNotExists(path) : client::Attr(path) == *old;
  if (!removed && read == nullptr) unchanged = std::move(unchanged) || client::AttrNotExists(path);
  const client::Path key{client::Path::Step(mapping.key.front().attribute)};
  const client::Value* const column = item.columns.Find(name);
  client::Update update;
  column == nullptr ? update.Remove(path) : update.Set(path, *column);
  const auto saved =
      client.Update(item.held.key, update, client::AttrExists(key) && std::move(unchanged)).Wait();
  if (saved.ok() || saved.code() == api::CONDITION_FAILED) return absl::OkStatus();
  return ToStatus(saved.failure(), "replace the draft of a deleted row");
}

// The owed row of an expired item keeps values that no removal reaches.
bool OwesExpiredValue(const BusyItem& item, const client::OwedRow& now) {
  for (const auto& [name, value] : item.held.values) {
    const client::Value* const owed = now.values.Find(name);
    if (item.drafts.Find(name) == nullptr && owed != nullptr && *owed == value) return true;
  }
  return false;
}

}  // namespace

absl::StatusOr<std::vector<bool>> FindTainted(client::Client& client, const Mapping& mapping,
                                              const std::vector<const Seeds::Request*>& requests) {
  std::vector<bool> tainted;
  std::vector<size_t> stale;
  std::vector<client::Key> keys;
  for (const Seeds::Request* const request : requests) {
    tainted.push_back(request->cause.deletion != nullptr && mapping.EndsDrafts());
    if (!tainted.back() || !request->gone || !request->cause.stale) continue;
    stale.push_back(tainted.size() - 1);
    keys.push_back(request->key);
  }
  if (stale.empty()) return tainted;
  const absl::StatusOr<std::vector<FenceFacts>> fences = ProbeFences(client, mapping.name, keys);
  if (!fences.ok()) return fences.status();
  const absl::StatusOr<std::optional<PairRecord>> pair = Records(client, mapping.pair).ReadPair();
  if (!pair.ok()) return pair.status();
  for (size_t i = 0; i < stale.size(); ++i) {
    tainted[stale[i]] = IsStillTainted(*requests[stale[i]]->cause.deletion, (*fences)[i].cut == 0,
                                       *pair ? (*pair)->reach : 0);
  }
  return tainted;
}

absl::StatusOr<bool> OverwriteTainted(client::Client& client, Postgres& postgres,
                                      const Mapping& mapping, const BusyItem& item) {
  for (const AttributeRule& rule : mapping.write_behind) {
    if (absl::Status status = OverwriteDraft(client, mapping, item, rule.attribute); !status.ok())
      return status;
  }
  const auto owed = client.GetOwed(item.held.key).Wait();
  if (!owed.ok()) return ToStatus(owed.failure(), "read an owed row");
  if (!*owed) return true;
  if (OwesExpiredValue(item, **owed)) return false;
  const client::OwedRow earlier{.key = item.held.key, .version = (*owed)->version - 1};
  absl::Status status = postgres.Query("BEGIN", "settle drafts").status();
  if (status.ok()) status = LockVersions(postgres, {&earlier}, IfLocked::kWait).status();
  if (status.ok()) status = RaiseVersions(postgres, {&earlier});
  if (status.ok()) status = postgres.Query("COMMIT", "settle drafts").status();
  if (!status.ok()) return status;
  return true;
}

}  // namespace fastpath::hybrid
