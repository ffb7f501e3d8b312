// The rows of transactions' tokens, since command version 6 (partition/txn/DESIGN.md "Tokens").
//
//   key   := token key (storage/keys.h): generation, bucket, token
//   token := u8(format = 1) u8(kind) varint(expires) fingerprint:u64be rest
//   rest  := place:u16be varint(claim)   kind 1, claimed: for one entry at another place
//          | id:24                       kind 2, begun: over several groups
//          |                             kind 3, done: committed here, in one entry
//   count := u8(format = 1) varint(generation) varint(now) varint(before)
//
// Never-change. Kind 1 is stored in the token's home group. Kinds 2 and 3 are stored there, or in
// the group where the claimed transaction committed. A begun transaction counts as committed unless
// its record (txn/records.h) says otherwise, because an abort drops the token's row.
//
// Tokens are too many to drop one by one. Those written within twelve minutes form a generation,
// which is dropped when the one after the next begins. No token lasts longer than twelve minutes,
// so it is in the current generation or the previous one. Tokens are counted by a sample.
//
// Threads: the owner's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "partition/protocol/key_share.h"
#include "partition/rows/asked_rows.h"
#include "partition/rows/value_header.h"
#include "partition/txn/records.h"
#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::partition {

// Part of command version 6: replicas must agree on these constants.
// A Begin can use a claim for this long, measured between the stamps of the two groups.
inline constexpr Stamp kClaimLife = 60 * kMicrosPerSecond;
// A claim's row outlasts its transaction's ten minutes, even if the groups' log times differ.
inline constexpr Stamp kClaimKept = kTokenLife + 2 * kClaimLife;
inline constexpr Stamp kTokenGeneration = kClaimKept;
// Per group, over two generations. This is three times as many as three nodes on two processors
// commit in 24 minutes.
inline constexpr uint64_t kTokenRowsLimit = 100'000'000;
inline constexpr uint64_t kTokensPerCounted = 1024;
inline constexpr int kClaimsLimit = 1024;  // Per command.

static_assert(kTokenLife <= kTokenGeneration && kClaimKept <= kTokenGeneration);

inline uint64_t GenerationOf(Stamp stamp) { return stamp / kTokenGeneration; }

struct TokenRow {
  enum class Kind : uint8_t { kClaimed = 1, kBegun = 2, kDone = 3 };
  Kind kind = Kind::kDone;
  Stamp expires = 0;
  uint64_t fingerprint = 0;
  storage::Bucket place = 0;  // For kClaimed, as is `claim`.
  Stamp claim = 0;
  std::string id;  // kBegun.
};
std::string EncodeTokenRow(const TokenRow& row);
// DataLoss: not a token's row.
absl::StatusOr<TokenRow> DecodeTokenRow(std::string_view value);

// The token rows that a chunk of commands reads, with its changes to them.
class TokenRows {
 public:
  explicit TokenRows(AskedRows* asked) : asked_(*asked) {}

  // Requests the rows that Find will need for a command with this stamp.
  void Ask(storage::Bucket bucket, std::string_view token, Stamp stamp);
  // Only in the generation of this stamp.
  void AskOne(storage::Bucket bucket, std::string_view token, Stamp stamp);

  // Requires an earlier Ask. Nullopt: the token is absent or has expired.
  absl::StatusOr<std::optional<TokenRow>> Find(storage::Bucket bucket, std::string_view token,
                                               Stamp stamp) const;
  void Put(storage::Bucket bucket, std::string_view token, Stamp stamp, const TokenRow& row,
           storage::WriteBatch& batch);
  // Drops the row written at `stamp` if it still belongs to `id`. The row must have been requested.
  absl::Status DropBegun(storage::Bucket bucket, std::string_view token, Stamp stamp,
                         std::string_view id, storage::WriteBatch& batch);

 private:
  AskedRows& asked_;
};

// Estimates the number of a group's tokens. One in 1,024 is counted, chosen by its hash.
class TokenCount {
 public:
  bool Full(Stamp stamp, uint32_t version, KeyShare share) const;
  // At a split, lowers the count as the limit falls.
  void Divide(raft::GroupId group, KeyShare whole, KeyShare half, storage::WriteBatch& batch);
  // Call this for every token that is put.
  void Note(raft::GroupId group, std::string_view token, Stamp stamp, storage::WriteBatch& batch);
  // Writes the count, also for another group.
  void Put(raft::GroupId group, storage::WriteBatch& batch) const;
  absl::Status Restore(std::string_view value);

 private:
  void MoveTo(uint64_t generation);

  uint64_t generation_ = 0;
  uint64_t now_ = 0;
  uint64_t before_ = 0;
};

}  // namespace fastpath::partition
