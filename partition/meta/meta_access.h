// The access keys and the audit log, a part of the meta group's state (meta.h). Their rows:
//
//   keyring := 0x0B                u8(format = 1) command.Keyring, without its keys
//   key     := 0x0C id             u8(format = 1) api.AccessKey
//   audit   := 0x0D sequence:u64be u8(format = 1) api.AuditEntry
//
// Never-change. Value type. Copies share their contents, because every command copies Meta.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "partition/command.pb.h"
#include "partition/rows/value_header.h"
#include "storage/engine.h"

namespace fastpath::partition {

// Both are part of command version 11.
inline constexpr int kAccessKeysLimit = 1000;
// Of each subject, so that many changes of tables cannot push out a change of keys. Since version
// 15 also of each author: a key is one author, and all its temporary credentials are another.
inline constexpr int kAuditEntriesLimit = 3000;
// Part of command version 15: the entries of one subject, by all authors.
inline constexpr int kAuditSubjectLimit = 20'000;

class MetaAccess {
 public:
  using AuditLog = std::vector<std::shared_ptr<const api::AuditEntry>>;  // By sequence.

  const command::Keyring& keyring() const { return *keyring_; }
  const AuditLog& audit_log() const { return *audit_log_; }

  // An error, or a change that has been made already, writes nothing.
  absl::Status Change(const api::KeysRequest& request, Stamp stamp, uint32_t version,
                      storage::WriteBatch& batch);
  // `version` is the command's.
  void Record(api::AuditEntry entry, Stamp stamp, uint32_t version, storage::WriteBatch& batch);

  static bool OwnsRow(std::string_view suffix);
  // `value` is without its format. Rows come in key order, before any copy is made.
  absl::Status Restore(std::string_view suffix, std::string_view value);

 private:
  std::shared_ptr<command::Keyring> keyring_ = std::make_shared<command::Keyring>();
  std::shared_ptr<AuditLog> audit_log_ = std::make_shared<AuditLog>();
};

}  // namespace fastpath::partition
