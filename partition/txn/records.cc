#include "partition/txn/records.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/rows/require.h"
#include "partition/txn/locks.h"
#include "partition/txn/tokens.h"
#include "raft/codec.h"

namespace fastpath::partition {

namespace {

constexpr char kRecordFormat = 1;       // Never-change.
constexpr char kTimedRecordFormat = 2;  // Never-change.
constexpr char kRecord = 'R';
constexpr char kToken = 'T';
constexpr char kRevoked = 'V';
constexpr size_t kBucketBytes = 2;
constexpr size_t kFingerprintBytes = 8;

std::string RecordRowKey(storage::Bucket place, char kind, std::string_view name) {
  std::string rest(1, kind);
  rest += name;
  return storage::TransactionKey(place, rest);
}

std::string Head(command::TransactState state, char format = kRecordFormat) {
  std::string value(1, format);
  value.push_back(static_cast<char>(state));
  return value;
}

absl::StatusOr<command::TransactState> TakeHead(std::string_view& value,
                                                char format = kRecordFormat) {
  if (value.size() < 2 || value[0] != format || value[1] <= command::NO_TRANSACTION ||
      value[1] > command::ABORTED) {
    return absl::DataLossError("transaction row of an unknown format or state");
  }
  const auto state = static_cast<command::TransactState>(value[1]);
  value.remove_prefix(2);
  return state;
}

std::string Encode(const TransactRecord& record) {
  const bool timed = record.restore_time != 0;
  std::string value = Head(record.state, timed ? kTimedRecordFormat : kRecordFormat);
  if (timed) {
    raft::PutVarint(value, record.restore_time);
  }
  raft::PutVarint(value, record.stamp);
  raft::PutVarint(value, record.token.size());
  value += record.token;
  for (storage::Bucket bucket : record.elsewhere) {
    storage::PutBig16(value, bucket);
  }
  return value;
}

absl::StatusOr<TransactRecord> DecodeRecord(std::string_view value) {
  const bool timed = value.starts_with(kTimedRecordFormat);
  absl::StatusOr<command::TransactState> state =
      TakeHead(value, timed ? kTimedRecordFormat : kRecordFormat);
  if (!state.ok()) {
    return state.status();
  }
  TransactRecord record{.state = *state};
  uint64_t token_bytes = 0;
  if ((timed && !raft::TakeVarint(value, record.restore_time)) ||
      !raft::TakeVarint(value, record.stamp) || !raft::TakeVarint(value, token_bytes) ||
      token_bytes > value.size() || (value.size() - token_bytes) % kBucketBytes != 0) {
    return absl::DataLossError("transaction record cut short");
  }
  record.token = value.substr(0, token_bytes);
  value.remove_prefix(token_bytes);
  for (; !value.empty(); value.remove_prefix(kBucketBytes)) {
    record.elsewhere.push_back(
        static_cast<storage::Bucket>(storage::GetBig(value.substr(0, kBucketBytes))));
  }
  return record;
}

std::string Encode(const TransactToken& token) {
  std::string value = Head(token.state);
  raft::PutVarint(value, token.expires);
  value += token.id;
  storage::PutBig64(value, token.fingerprint);
  return value;
}

absl::StatusOr<TransactToken> DecodeToken(std::string_view value) {
  absl::StatusOr<command::TransactState> state = TakeHead(value);
  if (!state.ok()) {
    return state.status();
  }
  TransactToken token{.state = *state};
  if (!raft::TakeVarint(value, token.expires) ||
      value.size() != kTransactIdBytes + kFingerprintBytes) {
    return absl::DataLossError("transaction token cut short");
  }
  token.id = value.substr(0, kTransactIdBytes);
  token.fingerprint = storage::GetBig(value.substr(kTransactIdBytes));
  return token;
}

}  // namespace

const TransactRecord* TransactTable::Find(const std::string& id) const {
  auto found = records_.find(id);
  return found == records_.end() ? nullptr : &found->second;
}

const TransactToken* TransactTable::FindToken(const std::string& token, Stamp stamp) const {
  auto found = tokens_.find(token);
  return found == tokens_.end() || found->second.expires < stamp ? nullptr : &found->second;
}

void TransactTable::Put(const std::string& id, TransactRecord record, storage::WriteBatch& batch) {
  batch.PutNew(RecordRowKey(record.place, kRecord, id), Encode(record));
  bool inserted = records_.emplace(id, std::move(record)).second;
  Require(inserted, "a transaction begins once");
}

void TransactTable::Decide(const std::string& id, command::TransactState state, Stamp restore_time,
                           storage::WriteBatch& batch) {
  TransactRecord& record = records_.at(id);
  record.state = state;
  record.restore_time = restore_time;
  batch.Put(RecordRowKey(record.place, kRecord, id), Encode(record));
}

void TransactTable::AddElsewhere(const std::string& id, const std::vector<storage::Bucket>& buckets,
                                 storage::WriteBatch& batch) {
  TransactRecord& record = records_.at(id);
  absl::btree_set<storage::Bucket> all(record.elsewhere.begin(), record.elsewhere.end());
  all.insert(buckets.begin(), buckets.end());
  record.elsewhere.assign(all.begin(), all.end());
  batch.Put(RecordRowKey(record.place, kRecord, id), Encode(record));
}

void TransactTable::Forget(const std::string& id, storage::WriteBatch& batch) {
  auto found = records_.find(id);
  batch.Delete(RecordRowKey(found->second.place, kRecord, id));
  records_.erase(found);
}

void TransactTable::Insert(const std::string& token, TransactToken entry) {
  tokens_by_expiry_.emplace(entry.expires, token);
  tokens_.emplace(token, std::move(entry));
}

void TransactTable::PutToken(const std::string& token, TransactToken entry,
                             storage::WriteBatch& batch) {
  DropToken(token, batch);
  batch.Put(RecordRowKey(entry.place, kToken, token), Encode(entry));
  Insert(token, std::move(entry));
}

void TransactTable::DropToken(const std::string& token, storage::WriteBatch& batch) {
  auto found = tokens_.find(token);
  if (found == tokens_.end()) {
    return;
  }
  batch.Delete(RecordRowKey(found->second.place, kToken, token));
  tokens_by_expiry_.erase({found->second.expires, token});
  tokens_.erase(found);
}

bool TransactTable::Revoked(storage::Bucket place, const std::string& token, Stamp claim,
                            Stamp stamp) const {
  if (claim + kClaimLife < stamp) {
    return true;
  }
  if (revoked_.empty()) {
    return false;
  }
  auto found = revoked_.find(RecordRowKey(place, kRevoked, token));
  return found != revoked_.end() && found->second >= claim;
}

bool TransactTable::Revoke(storage::Bucket place, const std::string& token, Stamp claim,
                           Stamp stamp, KeyShare share, storage::WriteBatch& batch) {
  if (Revoked(place, token, claim, stamp)) {
    return true;
  }
  const std::string key = RecordRowKey(place, kRevoked, token);
  auto found = revoked_.find(key);
  if (found == revoked_.end() && revoked_.size() >= share.Scale(kRevokedLimit)) {
    return false;
  }
  if (found != revoked_.end()) {
    revoked_by_claim_.erase({found->second, key});
  }
  revoked_[key] = claim;
  revoked_by_claim_.emplace(claim, key);
  std::string value(1, kRecordFormat);
  raft::PutVarint(value, claim);
  batch.Put(key, std::move(value));
  return true;
}

void TransactTable::SweepRevoked(Stamp stamp, storage::WriteBatch& batch) {
  for (int sweeps = 0; sweeps < kTokenSweepsPerCommand && !revoked_by_claim_.empty(); ++sweeps) {
    const auto [claim, key] = *revoked_by_claim_.begin();
    if (claim + kClaimLife >= stamp) {
      return;
    }
    batch.Delete(key);
    revoked_.erase(key);
    revoked_by_claim_.erase(revoked_by_claim_.begin());
  }
}

void TransactTable::Sweep(Stamp stamp, storage::WriteBatch& batch) {
  SweepRevoked(stamp, batch);
  for (int sweeps = 0; sweeps < kTokenSweepsPerCommand && !tokens_by_expiry_.empty(); ++sweeps) {
    const auto [expires, token] = *tokens_by_expiry_.begin();
    if (expires >= stamp) {
      return;
    }
    DropToken(token, batch);
  }
}

absl::Status TransactTable::Restore(std::string_view row_key, std::string_view value) {
  constexpr size_t kPrefix = 3;  // Kind and bucket.
  if (row_key.size() <= kPrefix + 1) {
    return absl::DataLossError("not a transaction's key");
  }
  const auto place = static_cast<storage::Bucket>(storage::GetBig(row_key.substr(1, 2)));
  const std::string name(row_key.substr(kPrefix + 1));
  if (row_key[kPrefix] == kRecord && name.size() == kTransactIdBytes) {
    absl::StatusOr<TransactRecord> record = DecodeRecord(value);
    if (!record.ok()) {
      return record.status();
    }
    record->place = place;
    records_.emplace(name, *std::move(record));
    return absl::OkStatus();
  }
  if (row_key[kPrefix] == kRevoked) {
    Stamp claim = 0;
    if (value.empty() || value[0] != kRecordFormat) {
      return absl::DataLossError("revoked claim in an unknown format");
    }
    value.remove_prefix(1);
    if (!raft::TakeVarint(value, claim)) {
      return absl::DataLossError("revoked claim cut short");
    }
    revoked_by_claim_.emplace(claim, row_key);
    revoked_.emplace(row_key, claim);
    return absl::OkStatus();
  }
  if (row_key[kPrefix] != kToken) {
    return absl::DataLossError("a transaction's row of an unknown kind");
  }
  absl::StatusOr<TransactToken> token = DecodeToken(value);
  if (!token.ok()) {
    return token.status();
  }
  token->place = place;
  Insert(name, *std::move(token));
  return absl::OkStatus();
}

}  // namespace fastpath::partition
