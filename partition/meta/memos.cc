#include "partition/meta/memos.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/commands/limits.h"
#include "storage/keys.h"

namespace fastpath::partition {
namespace {

constexpr char kMemoRow = 0x11;
constexpr char kMemoFormat = 1;

std::string KeyOfMemo(const api::Memo& memo) {
  return storage::GroupKey(raft::kMetaGroup, storage::GroupRow::kMeta, kMemoRow + memo.name());
}

size_t BytesOfMemo(const api::Memo& memo) { return memo.name().size() + memo.value().size(); }

}  // namespace

const api::Memo& Memos::Get(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? api::Memo::default_instance() : *found->second;
}

api::MemosResult Memos::Read(const api::MemosRequest& request) const {
  api::MemosResult result;
  for (const auto& entry : by_name_) {
    const auto fits = [&](const std::string& prefix) { return entry.first.starts_with(prefix); };
    if (std::ranges::any_of(request.prefixes(), fits)) *result.add_memos() = *entry.second;
  }
  return result;
}

void Memos::Set(api::Memo memo, uint64_t index, storage::WriteBatch& batch,
                command::Outcome& outcome) {
  const api::Memo& old = Get(memo.name());
  if (memo.name().empty() || memo.name().size() > kMemoNameLimitBytes ||
      memo.value().size() > kMemoLimitBytes) {
    Refuse(outcome, api::INVALID,
           absl::StrCat("a memo has a name of 1 to ", kMemoNameLimitBytes,
                        " bytes, and a value of at most ", kMemoLimitBytes));
    return;
  }
  if (old.serial() != memo.serial()) {
    Refuse(outcome, api::CONDITION_FAILED, "the memo " + memo.name() + " has changed");
    return;
  }
  const size_t others_bytes = bytes_ - BytesOfMemo(old);
  const bool too_many = old.serial() == 0 && by_name_.size() >= kMemosLimit;
  if (!memo.value().empty() && (too_many || others_bytes + BytesOfMemo(memo) > kMemosLimitBytes)) {
    Refuse(outcome, api::TOO_LARGE,
           absl::StrCat("the cluster keeps at most ", kMemosLimit, " memos, with ",
                        kMemosLimitBytes, " bytes"));
    return;
  }
  bytes_ = others_bytes;
  by_name_.erase(memo.name());
  if (memo.value().empty()) return batch.Delete(KeyOfMemo(memo));
  memo.set_serial(index);
  batch.Put(KeyOfMemo(memo), kMemoFormat + memo.SerializeAsString());
  Insert(std::move(memo));
}

void Memos::DeleteRows(storage::WriteBatch& batch) const {
  for (const auto& [name, memo] : by_name_) batch.Delete(KeyOfMemo(*memo));
}

bool Memos::OwnsRow(std::string_view suffix) { return suffix.starts_with(kMemoRow); }

absl::Status Memos::Restore(std::string_view value) {
  api::Memo memo;
  if (!memo.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
    return absl::DataLossError("a memo's row does not parse");
  }
  Insert(std::move(memo));
  return absl::OkStatus();
}

void Memos::Insert(api::Memo memo) {
  bytes_ += BytesOfMemo(memo);
  const auto kept = std::make_shared<const api::Memo>(std::move(memo));
  by_name_.emplace(kept->name(), kept);
}

}  // namespace fastpath::partition
