#include "partition/auth/keys.h"

#include <algorithm>
#include <utility>

namespace fastpath::auth {

const std::string& ChangedKey(const api::KeysRequest& request) {
  if (request.has_create()) return request.create().id();
  if (request.has_limit()) return request.limit().id();
  return request.has_replace() ? request.replace().id() : request.revoke();
}

Keys::Keys(const command::Keyring& keyring, const AccessKeys& admin_keys, bool require)
    : required_(require || keyring.required()) {
  for (const std::string& id : keyring.revoked()) keys_.try_emplace(id);
  for (const api::AccessKey& key : keyring.keys()) {
    const uint64_t until = key.expires() == 0 ? kNoEnd : key.expires();
    Key& known = keys_[key.id()];
    known.current = {key.secret(), until};
    if (!key.old_secret().empty()) {
      known.old = {key.old_secret(), std::min(until, key.old_secret_expires())};
    }
    known.rights = std::make_shared<const api::Rights>(key.rights());
    known.older = !key.copying_needs_read();
  }
  for (const auto& [id, secret] : admin_keys) {
    keys_[id] = {.current = {secret, kNoEnd}, .configured = true};
  }
}

const Keys::Key& Keys::Find(const std::string& id) const {
  const auto found = keys_.find(id);
  return found == keys_.end() ? none_ : found->second;
}

std::optional<Credentials> Keys::NodeKey() const {
  if (!Has(kNodeKey)) return std::nullopt;
  return Credentials{.id = kNodeKey, .secret = Find(kNodeKey).current.text};
}

std::optional<Proven> Keys::Prove(const std::string& id, std::string_view token, uint64_t now,
                                  absl::FunctionRef<bool(const std::string&)> matches) const {
  const Key& key = Find(id);
  for (const Secret* secret : {&key.current, &key.old}) {
    const bool right =
        token.empty() ? matches(secret->text) : matches(TemporarySecret(secret->text, token));
    if (!right || now >= secret->until) continue;
    Proven proven{.until = secret->until};
    proven.caller.set_key(id);
    proven.caller.set_all_rights(key.configured);
    if (!token.empty()) {
      // A malformed token has the end 0.
      *proven.caller.mutable_temporary() = ParseToken(token).value_or(api::Temporary());
      proven.until = std::min(proven.until, proven.caller.temporary().expires());
    }
    if (std::optional<Permit> permit = PermitOf(proven.caller, now)) {
      proven.permit = *std::move(permit);
      return proven;
    }
  }
  return std::nullopt;
}

std::optional<Permit> Keys::PermitOf(const api::Caller& caller, uint64_t now) const {
  std::shared_ptr<const api::Rights> limit;
  if (caller.has_temporary()) {
    if (now >= caller.temporary().expires()) return std::nullopt;
    limit = std::make_shared<const api::Rights>(caller.temporary().rights());
  }
  if (caller.all_rights()) return limit == nullptr ? Permit::All() : Permit(std::move(limit));
  const Key& key = Find(caller.key());
  if (now >= key.current.until) return std::nullopt;
  return Permit(key.rights, std::move(limit), key.older);
}

}  // namespace fastpath::auth
