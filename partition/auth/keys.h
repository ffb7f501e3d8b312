// The access keys that one node accepts at one moment: the cluster's, and the administrators' of
// its configuration. The node and its gateway identify callers with it. Times are wall-clock
// microseconds. Pure and immutable, so threads may share it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "partition/auth/credentials.h"
#include "partition/auth/key_file.h"
#include "partition/auth/permit.h"
#include "partition/command.pb.h"

namespace fastpath::auth {

inline constexpr uint64_t kNoEnd = UINT64_MAX;
// For all wrong credentials, so that the sender does not learn which part was wrong.
inline constexpr char kNotAccepted[] = "the access key is missing, wrong, expired or revoked";

// The id of the key that the request changes; empty if there is none.
const std::string& ChangedKey(const api::KeysRequest& request);

// A caller that has proved its key.
struct Proven {
  api::Caller caller;
  Permit permit;
  uint64_t until = kNoEnd;  // The first end of its key, secret and token.
};

class Keys {
 public:
  Keys() = default;
  Keys(const command::Keyring& keyring, const AccessKeys& admin_keys, bool require);

  bool required() const { return required_; }
  bool Has(const std::string& id) const { return keys_.contains(id); }  // Or has revoked it.
  std::optional<Credentials> NodeKey() const;  // A cluster without keys has none.

  // `matches` checks the caller's proof against one secret. Every refusal calls it twice, also for
  // an unknown id.
  std::optional<Proven> Prove(const std::string& id, std::string_view token, uint64_t now,
                              absl::FunctionRef<bool(const std::string&)> matches) const;
  // The rights of a caller that a gateway has identified. Nothing: revoked or expired since.
  std::optional<Permit> PermitOf(const api::Caller& caller, uint64_t now) const;

 private:
  struct Secret {
    std::string text = "-";
    uint64_t until = 0;  // By default it is never valid.
  };
  struct Key {
    Secret current;
    Secret old;
    std::shared_ptr<const api::Rights> rights;
    bool configured = false;
    bool older = false;  // See Permit.
  };

  const Key& Find(const std::string& id) const;  // Or a key that is never valid.

  absl::flat_hash_map<std::string, Key> keys_;
  Key none_;
  bool required_ = false;
};

}  // namespace fastpath::auth
