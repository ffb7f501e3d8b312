#include "partition/apply/write_behind.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/limits.h"
#include "partition/model/changes.h"
#include "partition/model/row_id.h"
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
  auto& ended = *now.mutable_ended();
  const auto later = [&](const api::Owed::Ended& each) { return each.at() > receipt.version(); };
  if (receipt.version() <= version) ended.erase(ended.begin(), std::ranges::find_if(ended, later));
  if (receipt.version() == version) {
    now.set_refusal(receipt.refusal());
  } else if (accepted && known->since() <= receipt.version() && receipt.version() < version) {
    now.set_since(receipt.version() + 1);
  } else if (now.ended_size() == known->ended_size()) {
    return absl::OkStatus();
  }
  SetOwedRow(state, chunk, row, *known, &now, version);
  return absl::OkStatus();
}

// The top-level attributes that the write names, even if they stay as they are. A put names all
// drafts of a row.
model::AttributeNames AssignedBy(const api::Table& table, const command::Write* write,
                                 std::string_view before) {
  model::AttributeNames names;
  if (!model::KeepsRowIds(table) || model::RowIdOf(before).row.empty()) return names;
  if (write == nullptr || !write->has_update())
    return model::NamesOf(table.write_behind().attributes());
  const auto add = [&](const api::Path& path) { names.push_back(path.steps(0).name()); };
  const api::UpdateTree& update = write->update().update();
  std::ranges::for_each(update.set(), add, &api::SetAction::path);
  std::ranges::for_each(update.remove(), add);
  std::ranges::for_each(update.add(), add, &api::ValueAction::path);
  std::ranges::for_each(update.delete_(), add, &api::ValueAction::path);
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

}  // namespace

std::optional<api::Owed> OwedByWrite(const api::Table& table, const command::Write* write,
                                     Stamp stamp, Cell& item, Cell& after) {
  if (!after.changed()) return std::nullopt;
  const std::string_view before = item.EncodedAt(stamp);
  return OwedBy(table.write_behind(), before, after.EncodedIfPresent(),
                AssignedBy(table, write, before));
}

absl::Status CheckRoomToOwe(const GroupState& state, const Chunk& chunk, const api::Table& table,
                            Stamp stamp, const api::Owed& change, bool projected, Cell& row,
                            command::Outcome& outcome) {
  const uint64_t factor = projected ? 2 : 1;
  const size_t row_limit = factor * kOwedRowLimitBytes;
  const bool full = chunk.TallyNow(state, table.write_behind().space()).bytes >=
                    factor * OwedLimitBytes(table, state.catalog.buckets());
  const std::string_view stored = row.EncodedIfPresent();
  if (!full && stored.size() + change.ByteSizeLong() <= row_limit) return absl::OkStatus();
  const absl::StatusOr<api::Owed> known = DecodeOwed(stored);
  if (!known.ok()) return known.status();
  // It only moves values within the row.
  if (change.ended_size() == 1 && change.ended(0).pending()) return absl::OkStatus();
  const size_t bytes = MergedOwed(*known, change, stamp).ByteSizeLong();
  if (bytes > stored.size() && (full || (row.present() && bytes > row_limit))) {
    outcome.Clear();
    Refuse(outcome, api::BACKLOG_FULL,
           absl::StrCat("table ", table.name(),
                        " holds its limit of changes that are not written behind yet"));
  }
  return absl::OkStatus();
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
