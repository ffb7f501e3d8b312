#include "node/access/key_store.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/audit.h"
#include "node/shard/shard.h"
#include "partition/meta/meta_access.h"

namespace fastpath::node {
namespace {

constexpr Micros kMissedChangesWait_us = 3'000'000;
constexpr Micros kStoreRetry_us = 500'000;

std::string KeyringKey() { return storage::StoreKey("keyring"); }  // Never-change.

std::shared_ptr<const auth::Keys> KeysOfKeyring(const command::Keyring& keyring,
                                                const NodeOptions& options) {
  return std::make_shared<const auth::Keys>(keyring, options.admin_keys, options.require_keys);
}

}  // namespace

KeyStore::KeyStore(const Environment& environment, const Shard* shard,
                   std::function<void()> changed)
    : env_(environment),
      shard_(shard),
      changed_(std::move(changed)),
      keys_(KeysOfKeyring({}, *environment.options)) {}

void KeyStore::Put(const command::Keyring& keyring, storage::WriteBatch& batch) {
  if (keyring.version() != 0) batch.Put(KeyringKey(), keyring.SerializeAsString());
}

void KeyStore::Load(std::function<void(absl::Status)> done) {
  auto loaded = [this, done = std::move(done)](absl::StatusOr<std::optional<std::string>> row) {
    if (!row.ok()) return done(row.status());
    if (!keyring_.ParseFromString(row->value_or(""))) {
      return done(absl::DataLossError("the stored access keys do not parse"));
    }
    stored_version_ = keyring_.version();
    keys_ = KeysOfKeyring(keyring_, *env_.options);
    done(absl::OkStatus());
  };
  env_.engine->Get(KeyringKey(), lifetime_.Guard(std::move(loaded)));
}

void KeyStore::Start() {
  started_ = env_.clock->Monotonic();
  Tick();
  changed_();
}

void KeyStore::Tick() {
  ticked_ = env_.clock->Monotonic();
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta != nullptr && meta->machine() != nullptr) Take(meta->machine()->access().keyring());
  if (keyring_.version() == 0 || ticked_ - started_ >= kMissedChangesWait_us) ready_ = true;
  if (stored_version_ < keyring_.version() && !storing_ && ticked_ >= store_after_) Store();
}

void KeyStore::Answered(const peer::ReportResult& result) {
  Take(result.keyring());
  ready_ = true;
}

void KeyStore::Take(const command::Keyring& keyring) {
  if (keyring.version() <= keyring_.version()) return;
  keyring_ = keyring;
  keys_ = KeysOfKeyring(keyring_, *env_.options);
  changed_();
}

void KeyStore::Store() {
  storing_ = true;
  storage::WriteBatch batch;
  Put(keyring_, batch);
  auto written = [this, version = keyring_.version()](const absl::Status& status) {
    if (!status.ok()) return Stored(version, status);
    env_.engine->Flush(lifetime_.Guard(std::bind_front(&KeyStore::Stored, this, version)));
  };
  env_.engine->Write(std::move(batch), lifetime_.Guard(written));
}

void KeyStore::Stored(uint64_t version, const absl::Status& status) {
  storing_ = false;
  if (!status.ok()) {
    env_.failing->Failed("access_keys", FailingJobs::kNoGroup, status.message());
    store_after_ = ticked_ + kStoreRetry_us;
    return;
  }
  stored_version_ = version;
  changed_();
}

// One request a tick is enough, and the others then cost a comparison.
void KeyStore::SawKeyless(const std::string& address, const std::string& key) {
  if (std::exchange(keyless_at_, ticked_) == ticked_) return;
  keyless_sender_ = key.empty()
                        ? absl::StrCat("a client without a key, from ", address)
                        : absl::StrCat("the key ", Printable(key), " of a gateway's configuration");
}

void KeyStore::Fill(peer::AccessNews& news) const {
  news.set_known_version(keyring_.version());
  news.set_stored_version(stored_version_);
  news.set_requires_keys(env_.options->require_keys);
  if (keyless_sender_.empty()) return;
  api::KeysResult::Keyless& keyless = *news.mutable_keyless();
  keyless.set_node(env_.identity->node);
  keyless.set_ago_ms(static_cast<uint64_t>(ticked_ - keyless_at_) / 1000);
  keyless.set_sender(keyless_sender_);
}

}  // namespace fastpath::node
