// A home group's transaction records and their tokens (partition/txn/DESIGN.md "Transactions").
//
//   key     := transaction key (storage/keys.h): bucket, then 'R' id:24, 'T' token or 'V' token
//   record  := u8(format = 1) u8(state) rest
//            | u8(format = 2) u8(COMMITTED) varint(restore time) rest    since command version 18
//   rest    := varint(stamp) varint(size) token elsewhere:u16be*
//   token   := u8(format = 1) u8(state) varint(expires) id:24 fingerprint:u64be
//   revoked := u8(format = 1) varint(claim)
//
// Never-change. A record exists from Begin until Forget, which follows the Resolve in every group
// of `elsewhere`. So a lock without a record may be dropped, unless its Commit is still to come. A
// PENDING or COMMITTED token stays until `expires`, ten minutes after its Begin. An abort drops it
// at once. Only Begins before command version 6 write such tokens; see txn/tokens.h.
//
// A revoked claim is remembered while a Begin could still come with it.
//
// The table in memory is a function of the rows. It may be ahead of the engine by the batch under
// way, which is already committed in the log.
//
// Threads: the owner's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "partition/command.pb.h"
#include "partition/protocol/key_share.h"
#include "partition/rows/value_header.h"
#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::partition {

// Part of command version 4: replicas must agree on them.
inline constexpr size_t kTransactRecordLimit = 10'000;  // Per group.
inline constexpr size_t kTokenLimit = 100'000;          // Per group.
inline constexpr Stamp kTokenLife = 600 * kMicrosPerSecond;
inline constexpr int kTokenSweepsPerCommand = 16;
inline constexpr size_t kRevokedLimit = 100'000;  // Per group; since version 6.

struct TransactRecord {
  storage::Bucket place = 0;
  command::TransactState state = command::PENDING;
  Stamp stamp = 0;  // The stamp of the Begin.
  std::string token;
  std::vector<storage::Bucket> elsewhere;  // The buckets of items in other groups, ascending.
  Stamp restore_time = 0;                  // 0 unless it was committed, since command version 18.
};

struct TransactToken {
  storage::Bucket place = 0;
  command::TransactState state = command::PENDING;
  Stamp expires = 0;
  std::string id;
  uint64_t fingerprint = 0;
};

class TransactTable {
 public:
  const TransactRecord* Find(const std::string& id) const;  // Null: none.
  const absl::btree_map<std::string, TransactRecord>& records() const { return records_; }
  // As of `stamp`: null if there is none, or its ten minutes are over.
  const TransactToken* FindToken(const std::string& token, Stamp stamp) const;
  size_t tokens() const { return tokens_.size(); }

  // These change the table and add the rows to `batch`. Put requires a new transaction; PutToken
  // may replace a token.
  void Put(const std::string& id, TransactRecord record, storage::WriteBatch& batch);
  void Decide(const std::string& id, command::TransactState state, Stamp restore_time,
              storage::WriteBatch& batch);
  void AddElsewhere(const std::string& id, const std::vector<storage::Bucket>& buckets,
                    storage::WriteBatch& batch);
  void Forget(const std::string& id, storage::WriteBatch& batch);
  void PutToken(const std::string& token, TransactToken entry, storage::WriteBatch& batch);
  void DropToken(const std::string& token, storage::WriteBatch& batch);
  // Whether a Begin at `place` that relies on this claim comes too late, at `stamp`.
  bool Revoked(storage::Bucket place, const std::string& token, Stamp claim, Stamp stamp) const;
  // Revokes this claim and all earlier ones on the token. False: the limit is reached.
  bool Revoke(storage::Bucket place, const std::string& token, Stamp claim, Stamp stamp,
              KeyShare share, storage::WriteBatch& batch);
  // Drops some of the tokens and revoked claims whose time has passed; once per command.
  void Sweep(Stamp stamp, storage::WriteBatch& batch);

  // Restores a row from the engine. DataLoss: neither record nor token.
  absl::Status Restore(std::string_view row_key, std::string_view value);

 private:
  void Insert(const std::string& token, TransactToken entry);
  void SweepRevoked(Stamp stamp, storage::WriteBatch& batch);

  absl::btree_map<std::string, TransactRecord> records_;
  absl::btree_map<std::string, TransactToken> tokens_;
  absl::btree_set<std::tuple<Stamp, std::string>> tokens_by_expiry_;
  absl::btree_map<std::string, Stamp> revoked_;  // Claims by the keys of their rows.
  absl::btree_set<std::tuple<Stamp, std::string>> revoked_by_claim_;
};

}  // namespace fastpath::partition
