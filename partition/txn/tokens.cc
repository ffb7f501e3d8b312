#include "partition/txn/tokens.h"

#include <algorithm>
#include <utility>

#include "partition/commands/command_version.h"
#include "partition/model/key.h"
#include "partition/rows/require.h"
#include "partition/sessions/pace.h"
#include "partition/txn/locks.h"
#include "raft/codec.h"

namespace fastpath::partition {

namespace {

constexpr char kTokenFormat = 1;  // Never-change.

absl::Status BadToken() {
  return absl::DataLossError("token row cut short, or of an unknown kind");
}

}  // namespace

std::string EncodeTokenRow(const TokenRow& row) {
  std::string value(1, kTokenFormat);
  value.reserve(1 + 1 + 9 + 8 + kTransactIdBytes);
  value.push_back(static_cast<char>(row.kind));
  raft::PutVarint(value, row.expires);
  storage::PutBig64(value, row.fingerprint);
  if (row.kind == TokenRow::Kind::kClaimed) {
    storage::PutBig16(value, row.place);
    raft::PutVarint(value, row.claim);
  }
  value += row.id;
  return value;
}

absl::StatusOr<TokenRow> DecodeTokenRow(std::string_view value) {
  constexpr size_t kFingerprintBytes = 8;
  constexpr size_t kPlaceBytes = 2;
  if (value.size() < 2 || value[0] != kTokenFormat) {
    return BadToken();
  }
  TokenRow row;
  row.kind = static_cast<TokenRow::Kind>(value[1]);
  value.remove_prefix(2);
  if (!raft::TakeVarint(value, row.expires) || value.size() < kFingerprintBytes) {
    return BadToken();
  }
  row.fingerprint = storage::GetBig(value.substr(0, kFingerprintBytes));
  value.remove_prefix(kFingerprintBytes);
  switch (row.kind) {
    case TokenRow::Kind::kClaimed:
      if (value.size() < kPlaceBytes) {
        return BadToken();
      }
      row.place = static_cast<storage::Bucket>(storage::GetBig(value.substr(0, kPlaceBytes)));
      value.remove_prefix(kPlaceBytes);
      if (!raft::TakeVarint(value, row.claim) || !value.empty()) {
        return BadToken();
      }
      return row;
    case TokenRow::Kind::kBegun:
      row.id = value;
      return value.size() == kTransactIdBytes ? absl::StatusOr<TokenRow>(std::move(row))
                                              : BadToken();
    case TokenRow::Kind::kDone:
      return value.empty() ? absl::StatusOr<TokenRow>(std::move(row)) : BadToken();
  }
  return BadToken();
}

void TokenRows::Ask(storage::Bucket bucket, std::string_view token, Stamp stamp) {
  AskOne(bucket, token, stamp);
  if (stamp >= kTokenGeneration) {
    AskOne(bucket, token, stamp - kTokenGeneration);
  }
}

void TokenRows::AskOne(storage::Bucket bucket, std::string_view token, Stamp stamp) {
  asked_.Ask(storage::TokenKey(GenerationOf(stamp), bucket, token));
}

// Looks in the newer generation first, because a row there replaces the older one.
absl::StatusOr<std::optional<TokenRow>> TokenRows::Find(storage::Bucket bucket,
                                                        std::string_view token, Stamp stamp) const {
  for (const Stamp at : {stamp, stamp - std::min(stamp, kTokenGeneration)}) {
    const AskedRows::Row* row = asked_.Find(storage::TokenKey(GenerationOf(at), bucket, token));
    Require(row != nullptr, "a token that is looked for was asked for");
    if (!row->value.has_value()) {
      continue;
    }
    absl::StatusOr<TokenRow> decoded = DecodeTokenRow(*row->value);
    if (!decoded.ok()) {
      return decoded.status();
    }
    if (decoded->expires >= stamp) {
      return std::optional(*std::move(decoded));
    }
  }
  return std::optional<TokenRow>();
}

void TokenRows::Put(storage::Bucket bucket, std::string_view token, Stamp stamp,
                    const TokenRow& row, storage::WriteBatch& batch) {
  std::string key = storage::TokenKey(GenerationOf(stamp), bucket, token);
  std::string value = EncodeTokenRow(row);
  if (AskedRows::Row* asked = asked_.Find(key); asked != nullptr) {
    asked->value = value;
  }
  batch.Put(std::move(key), std::move(value));
}

absl::Status TokenRows::DropBegun(storage::Bucket bucket, std::string_view token, Stamp stamp,
                                  std::string_view id, storage::WriteBatch& batch) {
  AskedRows::Row* row = asked_.Find(storage::TokenKey(GenerationOf(stamp), bucket, token));
  Require(row != nullptr, "a token that is dropped was asked for");
  if (!row->value.has_value()) {
    return absl::OkStatus();
  }
  absl::StatusOr<TokenRow> decoded = DecodeTokenRow(*row->value);
  if (decoded.ok() && decoded->id == id) {
    row->value.reset();
    batch.Delete(row->key);
  }
  return decoded.status();
}

void TokenCount::MoveTo(uint64_t generation) {
  if (generation != generation_) {
    before_ = generation == generation_ + 1 ? now_ : 0;
    now_ = 0;
    generation_ = generation;
  }
}

bool TokenCount::Full(Stamp stamp, uint32_t version, KeyShare share) const {
  TokenCount as_of = *this;
  as_of.MoveTo(GenerationOf(stamp));
  if (version >= kPaceVersion) {
    return as_of.now_ * kTokensPerCounted >= PacedAllowance(share.Scale(kTokenRowsLimit / 2),
                                                            stamp % kTokenGeneration,
                                                            kTokenGeneration);
  }
  return (as_of.now_ + as_of.before_) * kTokensPerCounted >= kTokenRowsLimit;
}

void TokenCount::Divide(raft::GroupId group, KeyShare whole, KeyShare half,
                        storage::WriteBatch& batch) {
  if (now_ == 0) {
    return;  // No token was counted in the last generation, and only that one is paced.
  }
  now_ = half.Inherit(now_, whole);
  Put(group, batch);
}

void TokenCount::Note(raft::GroupId group, std::string_view token, Stamp stamp,
                      storage::WriteBatch& batch) {
  if (model::TokenHash(token) % kTokensPerCounted != 0) {
    return;
  }
  MoveTo(GenerationOf(stamp));
  ++now_;
  Put(group, batch);
}

void TokenCount::Put(raft::GroupId group, storage::WriteBatch& batch) const {
  std::string value(1, kTokenFormat);
  raft::PutVarint(value, generation_);
  raft::PutVarint(value, now_);
  raft::PutVarint(value, before_);
  batch.Put(storage::GroupKey(group, storage::GroupRow::kTokens), std::move(value));
}

absl::Status TokenCount::Restore(std::string_view value) {
  if (value.empty() || value[0] != kTokenFormat) {
    return absl::DataLossError("count of tokens in an unknown format");
  }
  value.remove_prefix(1);
  if (!raft::TakeVarint(value, generation_) || !raft::TakeVarint(value, now_) ||
      !raft::TakeVarint(value, before_)) {
    return absl::DataLossError("count of tokens cut short");
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
