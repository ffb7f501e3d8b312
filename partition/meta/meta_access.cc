#include "partition/meta/meta_access.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "partition/auth/keys.h"
#include "partition/auth/permit.h"
#include "partition/commands/command_version.h"
#include "storage/keys.h"

namespace fastpath::partition {
namespace {

// Never-change.
constexpr char kKeyringRow = 0x0B;
constexpr char kAccessKeyRow = 0x0C;
constexpr char kAuditRow = 0x0D;
constexpr char kAccessFormat = 1;

std::string AccessRowKey(char kind, const std::string& rest = "") {
  return storage::GroupKey(raft::kMetaGroup, storage::GroupRow::kMeta, kind + rest);
}

std::string AuditRowKey(const api::AuditEntry& entry) {
  std::string sequence;
  storage::PutBig64(sequence, entry.sequence());
  return AccessRowKey(kAuditRow, sequence);
}

std::string AccessRowValue(const google::protobuf::MessageLite& message) {
  return kAccessFormat + message.SerializeAsString();
}

absl::Status CreateKey(const api::AccessKey& asked, Stamp stamp, api::AccessKey& key) {
  api::AccessKey made = key;
  made.set_id(asked.id());
  made.set_secret(asked.secret());
  *made.mutable_rights() = asked.rights();
  made.set_expires(asked.expires());
  if (asked.budget().ByteSizeLong() != 0) *made.mutable_budget() = asked.budget();
  if (key.id().empty()) {
    key = std::move(made);
    key.set_created(stamp);
  } else if (made.SerializeAsString() != key.SerializeAsString()) {
    return absl::InvalidArgumentError(absl::StrCat("the access key ", key.id(), " exists already"));
  }
  return absl::OkStatus();
}

void ReplaceSecret(const api::KeysRequest::Replace& replace, Stamp stamp, api::AccessKey& key) {
  if (key.secret() == replace.secret()) return;
  const uint64_t kept_us = uint64_t{replace.keep_old_seconds()} * 1'000'000;
  key.set_old_secret(kept_us == 0 ? "" : key.secret());
  key.set_old_secret_expires(kept_us == 0 ? 0 : stamp + kept_us);
  key.set_secret(replace.secret());
  key.set_replaced(stamp);
}

void LimitBudget(const api::KeysRequest::Limit& limit, api::AccessKey& key) {
  if (limit.has_read_units()) key.mutable_budget()->set_read_units(limit.read_units());
  if (limit.has_write_units()) key.mutable_budget()->set_write_units(limit.write_units());
  if (key.budget().read_units() == 0 && key.budget().write_units() == 0) key.clear_budget();
}

// A key without an id stands for none, before and after.
absl::Status EditKey(const api::KeysRequest& request, Stamp stamp, uint32_t version,
                     api::AccessKey& key) {
  const std::string& id = auth::ChangedKey(request);
  absl::Status valid = id == auth::kNodeKey ? absl::OkStatus() : auth::CheckId(id);
  if (!valid.ok() || request.has_revoke()) {
    key.Clear();
    return valid;
  }
  const bool gets_rights = key.id().empty() || request.limit().has_rights();
  if (gets_rights && version >= kReplicateVersion) key.set_copying_needs_read(true);
  if (request.has_create()) {
    valid = CreateKey(request.create(), stamp, key);
  } else if (key.id().empty()) {
    return absl::InvalidArgumentError(absl::StrCat("there is no access key ", id));
  }
  if (request.limit().has_rights()) *key.mutable_rights() = request.limit().rights();
  if (request.limit().has_expires()) key.set_expires(request.limit().expires());
  LimitBudget(request.limit(), key);
  if (request.has_replace()) ReplaceSecret(request.replace(), stamp, key);
  valid.Update(auth::CheckSecret(key.secret()));
  valid.Update(auth::CheckRights(key.rights()));
  return valid;
}

bool HasLastingAdmin(const command::Keyring& keyring) {
  return std::any_of(keyring.keys().begin(), keyring.keys().end(), [](const api::AccessKey& key) {
    return key.rights().cluster() == api::Rights::ADMIN && key.expires() == 0;
  });
}

void NoteWhetherRevoked(const std::string& id, bool revoked, command::Keyring& keyring) {
  auto& ids = *keyring.mutable_revoked();
  ids.erase(std::remove(ids.begin(), ids.end(), id), ids.end());
  if (revoked) ids.Add(std::string(id));
  if (ids.size() > kAccessKeysLimit) ids.erase(ids.begin());
}

// Changes one key of `keyring`, and writes its row. False: it is as the request wants it.
absl::StatusOr<bool> ChangeKey(const api::KeysRequest& request, Stamp stamp, uint32_t version,
                               command::Keyring& keyring, storage::WriteBatch& batch) {
  const std::string& id = auth::ChangedKey(request);
  const bool needs_admin = keyring.required() && !request.force() && HasLastingAdmin(keyring);
  auto& keys = *keyring.mutable_keys();
  const auto known = std::find_if(keys.begin(), keys.end(),
                                  [&id](const api::AccessKey& key) { return key.id() == id; });
  api::AccessKey key = known == keys.end() ? api::AccessKey() : *known;
  const std::string before = key.SerializeAsString();
  if (absl::Status valid = EditKey(request, stamp, version, key); !valid.ok()) return valid;
  if (key.SerializeAsString() == before) return false;
  if (known != keys.end()) {
    keys.erase(known);
  } else if (keys.size() >= kAccessKeysLimit && id != auth::kNodeKey) {
    return absl::InvalidArgumentError(
        absl::StrCat("the cluster holds its limit of ", kAccessKeysLimit,
                     " access keys; temporary credentials have no limit"));
  }
  if (!request.has_revoke()) *keys.Add() = key;
  NoteWhetherRevoked(id, request.has_revoke(), keyring);
  if (needs_admin && !HasLastingAdmin(keyring)) {
    return absl::InvalidArgumentError(absl::StrCat(
        id, " is the last administrator's key without an end: create another one, or use force"));
  }
  std::sort(keys.pointer_begin(), keys.pointer_end(),
            [](const api::AccessKey* a, const api::AccessKey* b) { return a->id() < b->id(); });
  const std::string row = AccessRowKey(kAccessKeyRow, id);
  request.has_revoke() ? batch.Delete(row) : batch.Put(row, AccessRowValue(key));
  return true;
}

using AuditEntries = std::vector<const api::AuditEntry*>;  // By sequence.

// Before version 15, only a holder's name shows temporary credentials.
std::pair<std::string_view, bool> AuthorOf(const api::AuditEntry* entry) {
  return {entry->key(), entry->temporary() || !entry->holder().empty()};
}

std::string_view HolderOf(const api::AuditEntry* entry) { return entry->holder(); }

template <typename Name>
AuditEntries EntriesLike(const AuditEntries& entries, const api::AuditEntry* sample,
                         Name (*name_of)(const api::AuditEntry*)) {
  AuditEntries alike;
  std::copy_if(entries.begin(), entries.end(), std::back_inserter(alike),
               [&](const api::AuditEntry* entry) { return name_of(entry) == name_of(sample); });
  return alike;
}

// The oldest entry among those whose name is the most frequent.
template <typename Name>
const api::AuditEntry* OldestOfBusiest(const AuditEntries& entries,
                                       Name (*name_of)(const api::AuditEntry*)) {
  absl::flat_hash_map<Name, int> counts;
  int most = 0;
  for (const api::AuditEntry* entry : entries) most = std::max(most, ++counts[name_of(entry)]);
  return *std::find_if(entries.begin(), entries.end(), [&](const api::AuditEntry* entry) {
    return counts[name_of(entry)] == most;
  });
}

// The entry that makes room for the log's last one, or null. It is never the last one itself.
const api::AuditEntry* DisplacedEntry(const MetaAccess::AuditLog& log, uint32_t version) {
  AuditEntries of_subject;
  for (const auto& entry : log) {
    if (entry->subject() == log.back()->subject()) of_subject.push_back(entry.get());
  }
  if (std::ssize(of_subject) <= kAuditEntriesLimit) return nullptr;
  if (version < kAuditRoomVersion) return of_subject.front();
  AuditEntries of_author = EntriesLike(of_subject, of_subject.back(), AuthorOf);
  if (std::ssize(of_author) <= kAuditEntriesLimit) {
    if (std::ssize(of_subject) <= kAuditSubjectLimit) return nullptr;
    of_author = EntriesLike(of_subject, OldestOfBusiest(of_subject, AuthorOf), AuthorOf);
  }
  return OldestOfBusiest(of_author, HolderOf);
}

}  // namespace

absl::Status MetaAccess::Change(const api::KeysRequest& request, Stamp stamp, uint32_t version,
                                storage::WriteBatch& batch) {
  auto next = std::make_shared<command::Keyring>(*keyring_);
  if (request.has_require()) {
    if (next->required() == request.require()) return absl::OkStatus();
    next->set_required(request.require());
  } else {
    const absl::StatusOr<bool> changed = ChangeKey(request, stamp, version, *next, batch);
    if (!changed.ok() || !*changed) return changed.status();
  }
  next->set_version(next->version() + 1);
  command::Keyring head;
  head.set_version(next->version());
  head.set_required(next->required());
  *head.mutable_revoked() = next->revoked();
  batch.Put(AccessRowKey(kKeyringRow), AccessRowValue(head));
  keyring_ = std::move(next);
  return absl::OkStatus();
}

void MetaAccess::Record(api::AuditEntry entry, Stamp stamp, uint32_t version,
                        storage::WriteBatch& batch) {
  auto log = std::make_shared<AuditLog>(*audit_log_);
  entry.set_sequence(log->empty() ? 1 : log->back()->sequence() + 1);
  entry.set_time(stamp);
  log->push_back(std::make_shared<const api::AuditEntry>(std::move(entry)));
  if (const api::AuditEntry* displaced = DisplacedEntry(*log, version)) {
    batch.Delete(AuditRowKey(*displaced));
    log->erase(std::find_if(log->begin(), log->end(),
                            [displaced](const auto& kept) { return kept.get() == displaced; }));
  }
  batch.Put(AuditRowKey(*log->back()), AccessRowValue(*log->back()));
  audit_log_ = std::move(log);
}

bool MetaAccess::OwnsRow(std::string_view suffix) {
  return suffix[0] >= kKeyringRow && suffix[0] <= kAuditRow;
}

absl::Status MetaAccess::Restore(std::string_view suffix, std::string_view value) {
  google::protobuf::MessageLite* message = keyring_.get();
  if (suffix[0] == kAccessKeyRow) message = keyring_->add_keys();
  if (suffix[0] == kAuditRow) {
    auto entry = std::make_shared<api::AuditEntry>();
    message = entry.get();
    audit_log_->push_back(std::move(entry));
  }
  if (message->ParseFromArray(value.data(), static_cast<int>(value.size())))
    return absl::OkStatus();
  return absl::DataLossError("a row of the access keys or of the audit log does not parse");
}

}  // namespace fastpath::partition
