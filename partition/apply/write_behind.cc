#include "partition/apply/write_behind.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/limits.h"
#include "partition/model/changes.h"
#include "partition/state/admission.h"

namespace fastpath::partition {
namespace {

// Replaces the row, whose content is `known`, by `now`; null removes it.
void SetOwedRow(const GroupState& state, Chunk& chunk, Cell& row, const api::Owed& known,
                const api::Owed* now, Stamp version) {
  Tally& tally = chunk.ChangeTally(state, storage::ParseDataKey(row.key())->space);
  if (row.present()) {
    --tally.rows;
    tally.bytes -= row.key().size() + row.Encoded().size();
    tally.aside -= known.refusal().empty() ? 0 : 1;
  }
  if (now == nullptr) return row.Remove();
  row.ReplaceOwned(now->SerializeAsString(), {version, 0});
  ++tally.rows;
  tally.bytes += row.key().size() + row.Encoded().size();
  tally.aside += now->refusal().empty() ? 0 : 1;
  chunk.NoteWork(row.bytes(), nullptr);
}

absl::Status TakeReceipt(const GroupState& state, Chunk& chunk, const api::Receipt& receipt,
                         Cell& row) {
  const absl::StatusOr<api::Owed> known = DecodeOwed(row.Encoded());
  if (!known.ok()) return known.status();
  const Stamp version = row.header().version;
  const bool accepted = receipt.refusal().empty();
  if (receipt.version() == version && accepted) {
    SetOwedRow(state, chunk, row, *known, nullptr, version);
    return absl::OkStatus();
  }
  api::Owed now = *known;
  if (receipt.version() == version) {
    now.set_refusal(receipt.refusal());
  } else if (accepted && known->since() <= receipt.version() && receipt.version() < version) {
    now.set_since(receipt.version() + 1);
  } else {
    return absl::OkStatus();
  }
  SetOwedRow(state, chunk, row, *known, &now, version);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<api::Owed>> TryOwing(const GroupState& state, const Chunk& chunk,
                                                  const api::Table& table, Stamp stamp, Cell& item,
                                                  Cell& after, Cell& row,
                                                  command::Outcome& outcome) {
  std::optional<api::Owed> change =
      OwedBy(table.write_behind(), item.EncodedAt(stamp), after.EncodedIfPresent());
  if (!change.has_value()) return change;
  const bool full = chunk.TallyNow(state, table.write_behind().space()).bytes >=
                    OwedLimitBytes(table, state.catalog.buckets());
  const std::string_view stored = row.EncodedIfPresent();
  if (!full && stored.size() + change->ByteSizeLong() <= kOwedRowLimitBytes) return change;
  const absl::StatusOr<api::Owed> known = DecodeOwed(stored);
  if (!known.ok()) return known.status();
  const size_t bytes = MergedOwed(*known, *change, stamp).ByteSizeLong();
  if (bytes > stored.size() && (full || (row.present() && bytes > kOwedRowLimitBytes))) {
    outcome.Clear();
    Refuse(outcome, api::BACKLOG_FULL,
           absl::StrCat("table ", table.name(),
                        " holds its limit of changes that are not written behind yet"));
  }
  return change;
}

absl::Status Owe(const GroupState& state, Chunk& chunk, api::Owed change, Stamp stamp, Cell& row) {
  const absl::StatusOr<api::Owed> known = DecodeOwed(row.EncodedIfPresent());
  if (!known.ok()) return known.status();
  const api::Owed now = MergedOwed(*known, std::move(change), stamp);
  SetOwedRow(state, chunk, row, *known, &now, stamp);
  return absl::OkStatus();
}

absl::Status RestoreOwed(const GroupState& state, Chunk& chunk, api::Owed saved, Cell& row) {
  const absl::StatusOr<api::Owed> known = DecodeOwed(row.EncodedIfPresent());
  if (!known.ok()) return known.status();
  const Stamp version = saved.version();
  saved.clear_key();
  saved.clear_version();
  SetOwedRow(state, chunk, row, *known, &saved, version);
  return absl::OkStatus();
}

std::optional<Refusal> AdmitReceipts(const Catalog& catalog, const api::SettleOwedRequest& request,
                                     command::Command* out) {
  const api::Table* table = nullptr;
  if (auto refusal = FindActiveTable(catalog, request.table(), &table)) return refusal;
  if (!table->has_write_behind()) {
    return Refusal{api::INVALID, absl::StrCat("table ", table->name(), " does not write behind")};
  }
  if (static_cast<uint32_t>(request.receipts_size()) > model::kChangePageRows) {
    return Refusal{api::INVALID, absl::StrCat("more than ", model::kChangePageRows, " receipts")};
  }
  for (int i = 0; i < request.receipts_size(); ++i) {
    const api::Receipt& receipt = request.receipts(i);
    model::EncodedKey key;
    if (auto refusal = LocateKey(catalog, *table, receipt.key(), &key)) {
      return Refusal{api::INVALID, absl::StrCat("receipt ", i, ": ", refusal->message)};
    }
    if (receipt.refusal().size() > model::kRefusalLimitBytes) {
      return Refusal{api::INVALID, absl::StrCat("receipt ", i, ": its refusal is too long")};
    }
  }
  out->mutable_settle_owed()->set_space(table->space());
  *out->mutable_settle_owed()->mutable_receipts() = request.receipts();
  return std::nullopt;
}

void LocateReceipts(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  step.table = state.catalog.FindSpace(step.command->settle_owed().space());
  if (step.table == nullptr || !step.table->has_write_behind()) return;
  for (const api::Receipt& receipt : step.command->settle_owed().receipts()) {
    model::EncodedKey key;
    const bool here = !LocateKey(state.catalog, *step.table, receipt.key(), &key).has_value();
    step.named.push_back(here ? chunk.overlay.Touch(OwedKey(*step.table, key)) : nullptr);
  }
}

absl::Status EvaluateReceipts(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  for (size_t i = 0; i < step.named.size(); ++i) {
    Cell* row = step.named[i];
    if (row == nullptr || !row->present()) continue;
    const api::Receipt& receipt = step.command->settle_owed().receipts(static_cast<int>(i));
    if (absl::Status taken = TakeReceipt(state, chunk, receipt, *row); !taken.ok()) return taken;
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
