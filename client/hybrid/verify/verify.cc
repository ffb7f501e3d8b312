#include "client/hybrid/verify/verify.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/rows/memory.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "client/hybrid/verify/view.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/throttle.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kManySuspects = 1000;
constexpr double kSegmentLimit = 1'000'000;  // Of a scan.
constexpr size_t kPieceBytes = 4u << 20;     // The last row may exceed it.
constexpr size_t kToldKeysLimit = 100'000;
constexpr int kFruitlessAttemptsLimit = 20;
constexpr std::chrono::milliseconds kSlowRead{20};  // For a hundred rows.

absl::Status NotePosition(Postgres& postgres, VerifyTotals& totals) {
  if (totals.through != 0) return absl::OkStatus();
  const absl::StatusOr<Rows> now =
      postgres.Query("SELECT pg_catalog.pg_current_wal_lsn()", "read the end of the server's log");
  if (!now.ok()) return now.status();
  const absl::StatusOr<Lsn> position = ParseLsn(now->text(0, 0));
  if (position.ok()) totals.through = *position;
  return position.status();
}

std::vector<RowKey> RowKeysOf(const RowReader& reader, const std::vector<client::Item>& items) {
  std::vector<RowKey> keys;
  for (const client::Item& item : items) {
    if (std::optional<RowKey> key = reader.keys().Read(item)) keys.push_back(*std::move(key));
  }
  return keys;
}

// Saved keys and places mean the same as long as this text is the same.
std::string OrderOf(const SourceTable& table, const KeyReader& keys, const TableView& view) {
  std::string order = absl::StrCat(table.relation.id, table.key.empty() ? view.files : "");
  for (const std::vector<size_t>* columns : {&table.key, &keys.columns()}) {
    for (const size_t place : *columns) {
      const Column& column = table.relation.columns[place];
      absl::StrAppend(&order, " ", column.name, " ", column.type);
    }
    order += ";";
  }
  return absl::StrCat(model::XxHash64(order, 0));
}

struct RowPiece {
  std::vector<FoundRow> rows;
  std::vector<UnfitRow> unfit;

  size_t size() const { return rows.size() + unfit.size(); }
};

// Reads as many rows as one request for items takes, or up to the end of the page.
absl::StatusOr<RowPiece> ReadPiece(const Postgres& postgres, TablePages& pages,
                                   const RowReader& reader) {
  RowPiece piece;
  size_t bytes = 0;
  while (piece.size() < client::kBatchGetLimit && bytes < kPieceBytes) {
    const absl::StatusOr<std::optional<Rows>> next = pages.Next();
    if (!next.ok()) return next.status();
    if (!*next) break;
    absl::StatusOr<std::optional<FoundRow>> row = reader.Read(**next, 0);
    if (!row.ok()) return row.status();
    if (*row && (*row)->fits) {
      bytes += MemoryOfItem((*row)->item.values);
      piece.rows.push_back(**std::move(row));
    } else {
      piece.unfit.push_back(reader.Unfit(postgres, **next, 0));
    }
  }
  return piece;
}

// Begins all reads at once. Large items can take longer than one deadline together, so the failed
// reads are repeated for as long as others succeed.
absl::Status ReadEach(size_t count,
                      absl::FunctionRef<PendingIfKept<client::GetAnswer>(size_t)> begin) {
  std::vector<size_t> left(count);
  std::iota(left.begin(), left.end(), 0);
  while (true) {
    std::vector<PendingIfKept<client::GetAnswer>> reads;
    std::ranges::transform(left, std::back_inserter(reads), begin);
    std::vector<size_t> failed;
    absl::Status status;
    for (size_t i = 0; i < reads.size(); ++i) {
      const auto answer = reads[i].get();
      if (!answer) continue;
      status.Update(ToStatus(answer->failure(), "read items"));
      failed.push_back(left[i]);
    }
    if (failed.empty() || failed.size() == left.size()) return status;
    left = std::move(failed);
  }
}

}  // namespace

absl::StatusOr<BindingPtr> BindTable(Postgres& postgres, client::Client& client,
                                     const Mapping& mapping, const SourceTable& table) {
  const absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  if (absl::Status secret = CheckNoRenamedSecret(postgres, client, mapping); !secret.ok())
    return secret;
  const absl::StatusOr<Mapping> excused = WithDroppedColumns(postgres, client, mapping);
  if (!excused.ok()) return excused.status();
  absl::StatusOr<BoundMapping> bound = Bind(*excused, table.relation, *types);
  if (!bound.ok()) return bound.status();
  return std::make_shared<const Binding>(Binding{*std::move(bound), table.relation});
}

client::ScanOptions ScanOfSample(const Sample& sample, size_t page_items) {
  const auto segments =
      static_cast<uint32_t>(std::clamp(std::round(1 / sample.part), 1.0, kSegmentLimit));
  client::ScanOptions scan;
  scan.Segment(static_cast<uint32_t>(sample.seed % segments), segments)
      .Limit(static_cast<uint32_t>(page_items));
  return scan;
}

struct Verifier::Pass {
  const Mapping& mapping;
  Tell tell;
  VerifyTotals& totals;
  bool repair = false;
  bool at_rest = false;  // Every difference is told at once.
  bool row_ids = false;  // As VerifyJudgeOptions'.
  Clock::time_point until = Clock::time_point::max();
  MappingRecord copy = {};
  VerifyPlace place = {};
  // Both lie before `place`, and are not judged yet.
  std::vector<RowKey> suspects = {};
  std::vector<UnfitRow> unfit = {};
  size_t suspects_bytes = 0;                // The judge reads their rows and items together.
  absl::flat_hash_set<uint64_t> told = {};  // Hashes of keys.
  uint64_t unfit_rows = 0;
  uint64_t items = 0;                     // Read so far.
  std::optional<uint64_t> strays = {};    // As for VerifyReport. Nothing: they are not counted.
  std::optional<Throttle> throttle = {};  // Persist makes it.
  VerifyCost cost = {};

  // A second attempt may judge a key again, and a shared key is found through each of its rows.
  void TellOnce(const Finding& finding) {
    if (told.insert(model::XxHash64(KeyBytes(finding.item), 0)).second) tell(finding);
  }
  void NoteRead(Clock::time_point asked) {
    if (const auto took = Clock::now() - asked; took > kSlowRead) cost.slow += took;
  }
  // Every pass makes some progress, however long it took to begin.
  bool over() const { return cost.seen > 0 && Clock::now() >= until; }
};

struct Verifier::Work {
  Pass& pass;
  const TableView& view;
  const SourceTable& table;
  const BoundMapping& mapping;
  const RowReader& reader;
  VerifyJudge& judge;
  ItemOrigin origin;
  // The keys of the current page whose items are the mapping's even without a fence.
  absl::flat_hash_set<std::string> claimed = {};
  std::optional<bool> shared = {};  // Another pair writes the table. Nothing: not asked yet.
};

absl::Status Verifier::Connect() {
  if (links_ != nullptr) return absl::OkStatus();
  absl::StatusOr<Postgres> rows = Postgres::Connect(options_.postgres);
  if (!rows.ok()) return rows.status();
  absl::StatusOr<Postgres> looks = Postgres::Connect(options_.postgres);
  if (!looks.ok()) return looks.status();
  if (absl::Status status = ReadInOrder(*rows); !status.ok()) return status;
  links_ = std::make_unique<Links>(options_.postgres, *std::move(rows), *std::move(looks));
  return absl::OkStatus();
}

absl::Status Verifier::Attempt(Pass& pass, Comparison compare, bool& again) {
  Postgres& looks = links_->looks;
  if (absl::Status status = NotePosition(looks, pass.totals); !status.ok()) return status;
  const absl::StatusOr<TableView> view = ReadView(looks, pass.mapping);
  if (!view.ok()) return view.status();
  const auto failed = [&](absl::Status status) {
    const bool connected = absl::IsFailedPrecondition(status) || absl::IsDataLoss(status);
    again |= absl::IsAborted(connected ? CheckView(looks, pass.mapping, *view) : status);
    return status;
  };
  const absl::StatusOr<MappingSource> source = ReadSource(looks, pass.mapping);
  if (!source.ok()) return failed(source.status());
  // The daemon may not have noticed a new column yet, and a repair would copy it.
  if (absl::Status secret = CheckNoEmbeddedSecret(looks, pass.mapping, *source); !secret.ok())
    return failed(secret);
  const absl::StatusOr<BindingPtr> binding = BindTable(looks, client_, pass.mapping, source->rows);
  if (!binding.ok()) return failed(binding.status());
  pass.cost.table_rows = source->rows.rows;
  const KeyReader keys(*binding);
  if (std::string order = OrderOf(source->rows, keys, *view); order != pass.place.order) {
    pass.place = {.order = std::move(order)};
    pass.suspects.clear();
    pass.unfit.clear();
    pass.unfit_rows = 0;
  }
  const RowReader reader(*binding, keys);
  VerifyJudge judge({options_.postgres, pass.repair, *view, pass.row_ids, options_.remove_unknown},
                    client_, records_, *binding, reader, pass.copy,
                    [&pass](const Finding& finding) { pass.TellOnce(finding); });
  Work work{
      pass, *view, source->rows, (*binding)->mapping, reader, judge, {client_, pass.mapping.name}};
  const absl::Status status = compare(work);
  pass.totals.undecided += judge.undecided();
  pass.cost.paused += judge.paused();
  again = judge.gave_way();
  return status.ok() ? status : failed(status);
}

absl::Status Verifier::Persist(Pass& pass, Comparison compare) {
  pass.throttle.emplace(options_.rows_per_second, /*burst=*/Clock::duration::max());
  for (int fruitless = 1;; ++fruitless) {
    if (absl::Status status = Connect(); !status.ok()) return status;
    const uint64_t seen = pass.cost.seen;
    const std::string order = pass.place.order;
    bool again = false;
    absl::Status status = Attempt(pass, compare, again);
    if (status.ok()) return status;
    again |= links_->rows_way.gave_way() || links_->looks_way.gave_way();
    Disconnect();
    if (!again || absl::IsCancelled(status)) return status;
    if (pass.cost.seen > seen && pass.place.order == order) fruitless = 0;
    if (fruitless == kFruitlessAttemptsLimit) {
      return absl::UnavailableError(
          absl::StrCat("the tables of mapping ", pass.mapping.name,
                       " are locked or altered again and again: verify it later"));
    }
    if (!SleepFor(kSlice, options_.postgres.stop_token)) return StoppedError();
  }
}

absl::Status Verifier::CompareAll(Work& work) {
  absl::Status status = work.pass.at_rest ? absl::OkStatus() : work.judge.CheckCopy();
  if (status.ok()) status = SettleSome(work, 1);  // Those of an earlier attempt.
  if (status.ok() && !work.pass.place.rows_done) status = CompareRows(work);
  if (status.ok() && work.pass.place.rows_done) status = CompareItems(work);
  return status.ok() ? SettleSome(work, 1) : status;
}

absl::Status Verifier::Run(const Mapping& mapping, VerifyReport& report, VerifyTotals& totals) {
  const auto tell = [&](const Finding& finding) { report.Tell(mapping, finding); };
  const uint64_t others = report.left();
  const uint64_t drifts = report.drifts();
  Pass pass{.mapping = mapping,
            .tell = tell,
            .totals = totals,
            .repair = options_.repair,
            .row_ids = true,
            .strays = 0};
  const absl::Status status = Persist(pass, [&](Work& work) { return CompareAll(work); });
  totals.rows += pass.place.rows;
  totals.unfit += pass.unfit_rows;
  report.TellUnknown(mapping);
  if (!status.ok()) return status;
  if (pass.strays > 0u) VerifyReport::TellStrays(mapping, pass.strays.value_or(0));
  return Note(mapping, pass.copy, report.left() - others, report.drifts() > drifts);
}

absl::Status Verifier::RunTurn(const Mapping& mapping, VerifyTurn& turn, Tell tell) {
  VerifyTotals totals;
  Pass pass{.mapping = mapping,
            .tell = tell,
            .totals = totals,
            .repair = turn.repair,
            .row_ids = true,
            .until = Clock::now() + turn.length,
            .copy = turn.copy,
            .place = turn.place};
  absl::Status status = Persist(pass, [&](Work& work) { return CompareAll(work); });
  turn.cost = pass.cost;
  if (status.ok()) turn.place = std::move(pass.place);
  return status;
}

absl::Status Verifier::RunKeys(const Mapping& mapping, const std::vector<client::Item>& keys,
                               Tell tell, VerifyTotals& totals) {
  const uint64_t before = totals.rows;
  Pass pass{.mapping = mapping, .tell = tell, .totals = totals, .repair = options_.repair};
  return Persist(pass, [&](Work& work) {
    pass.suspects = RowKeysOf(work.reader, keys);
    totals.rows = before + pass.suspects.size();
    const absl::Status status = work.judge.CheckCopy();
    return status.ok() ? SettleSome(work, 1) : status;
  });
}

absl::Status Verifier::RunKeysBehind(Mapping mapping, const std::vector<client::Item>& keys,
                                     Tell tell, VerifyTotals& totals) {
  mapping.exists.clear();  // Programs that write items need not set the mark.
  const VerifyTotals before = totals;
  Pass pass{.mapping = mapping, .tell = tell, .totals = totals};
  return Persist(pass, [&](Work& work) {
    std::vector<RowKey> known = RowKeysOf(work.reader, keys);
    totals.rows = before.rows + known.size();
    totals.undecided = before.undecided;
    return work.judge.SettleBehind(links_->looks, std::move(known));
  });
}

absl::Status Verifier::RunAtRest(const Mapping& mapping, Tell tell, VerifyTotals& totals) {
  Pass pass{.mapping = mapping, .tell = tell, .totals = totals, .at_rest = true};
  absl::Status status = Persist(pass, [&](Work& work) { return CompareAll(work); });
  totals.rows += pass.place.rows;
  totals.unfit += pass.unfit_rows;
  return status;
}

absl::Status Verifier::Note(const Mapping& mapping, const MappingRecord& copy, uint64_t differences,
                            bool drifted) {
  const bool all = options_.sample.part == 1;
  if (!all && differences == 0) return absl::OkStatus();
  if (all) {
    return records_.SaveVerified(mapping.name, copy.run, static_cast<uint64_t>(NowS()), differences,
                                 drifted);
  }
  return records_.SaveVerified(mapping.name, copy.run, copy.verified_s,
                               std::max(differences, copy.differences), drifted || copy.drifted);
}

absl::Status Verifier::SettleSome(Work& work, size_t many) {
  Pass& pass = work.pass;
  if (pass.suspects.size() + pass.unfit.size() < many && pass.suspects_bytes < kBatchMemoryBytes)
    return absl::OkStatus();
  absl::Status status = work.judge.Settle(links_->looks, pass.suspects);
  if (!status.ok()) return status;
  pass.suspects.clear();
  pass.suspects_bytes = 0;
  status = work.judge.SettleUnfit(links_->looks, pass.unfit);
  if (!status.ok()) return status;
  pass.unfit.clear();
  if (pass.told.size() > kToldKeysLimit) pass.told.clear();
  return status;
}

absl::Status Verifier::TellAtRest(Work& work, const std::vector<Finding>& findings) {
  if (findings.empty()) return absl::OkStatus();
  absl::Status status = CheckView(links_->looks, work.pass.mapping, work.view);
  if (!status.ok()) return status;
  if (work.pass.told.size() > kToldKeysLimit) work.pass.told.clear();
  for (const Finding& finding : findings) work.pass.TellOnce(finding);
  return status;
}

size_t Verifier::PageSize(size_t limit) const {
  return options_.rows_per_second == 0 ? limit : std::min<size_t>(limit, options_.rows_per_second);
}

absl::Status Verifier::EndPiece(Work& work, size_t rows, bool in_page) {
  work.pass.cost.seen += rows;
  const Clock::time_point due = work.pass.throttle->Charge(rows);
  if (absl::Status status = SettleSome(work, kManySuspects); !status.ok()) return status;
  if (in_page && work.pass.until != Clock::time_point::max()) return absl::OkStatus();
  work.pass.cost.paused += std::max(due - Clock::now(), Clock::duration::zero());
  return SleepUntil(due, options_.postgres.stop_token) ? absl::OkStatus() : StoppedError();
}

// ------------------------------------------------------------- from rows to items

absl::Status Verifier::CompareRows(Work& work) {
  Pass& pass = work.pass;
  TablePages pages(links_->rows, work.table, work.reader, pass.place.last, options_.sample,
                   PageSize(TablePages::kPageRows));
  while (!pages.done() && (pages.in_page() || !pass.over())) {
    const auto asked = Clock::now();
    absl::StatusOr<RowPiece> piece = ReadPiece(links_->rows, pages, work.reader);
    if (!piece.ok()) return piece.status();
    pass.NoteRead(asked);
    const size_t size = piece->size();
    absl::Status status = ComparePiece(work, std::move(piece->rows));
    if (!status.ok()) return status;
    pass.unfit_rows += piece->unfit.size();
    if (!pass.at_rest)
      std::move(piece->unfit.begin(), piece->unfit.end(), std::back_inserter(pass.unfit));
    pass.place.rows += size;
    pass.place.last = pages.last();
    pass.place.rows_done = pages.done();
    ProgressLines::Offer(absl::StrCat(pass.mapping.name, ": ", pass.place.rows, " rows are read"));
    status = EndPiece(work, size, pages.in_page());
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// An item may be far larger than its row, so only its differences are kept.
absl::Status Verifier::ComparePiece(Work& work, std::vector<FoundRow> rows) {
  struct Seen {
    std::vector<Difference> differences;
    size_t bytes = 0;
  };
  Pass& pass = work.pass;
  std::vector<Seen> seen(rows.size());
  absl::Status status = ReadEach(rows.size(), [&](size_t i) {
    const auto compare = [&, i](const client::GetAnswer& got) {
      seen[i].differences = Compare(work.mapping.mapping(), work.mapping.owned(), &rows[i].item,
                                    got.item ? &*got.item : nullptr, NowS());
      const bool other_id =
          pass.row_ids && got.item && CompareRowId(work.mapping.mapping(), rows[i].item, *got.item);
      if ((seen[i].differences.empty() && !other_id) || pass.at_rest) return false;
      seen[i] = {{}, MemoryOfItem(rows[i].item.values) + (got.item ? MemoryOfItem(*got.item) : 0)};
      return false;
    };
    return Launch(client_.Get(rows[i].item.key, client::GetOptions().NoFresh()), compare);
  });
  std::vector<Finding> findings;
  for (size_t i = 0; i < rows.size() && status.ok(); ++i) {
    if (!seen[i].differences.empty())
      findings.push_back({rows[i].item.key, std::move(seen[i].differences)});
    if (seen[i].bytes == 0) continue;
    pass.suspects.push_back({rows[i].item.key, std::move(rows[i].columns)});
    pass.suspects_bytes += seen[i].bytes;
    if (pass.suspects_bytes >= kBatchMemoryBytes) status = SettleSome(work, 1);
  }
  return status.ok() ? TellAtRest(work, findings) : status;
}

// ------------------------------------------------------------- from items to rows

absl::Status Verifier::CompareItems(Work& work) {
  Pass& pass = work.pass;
  client::ScanOptions scan = ScanOfSample(options_.sample, PageSize(client::kBatchGetLimit));
  while (!pass.place.done && !pass.over()) {
    client::Result<client::Page> page =
        client_.Scan(pass.mapping.into, scan.StartAfter(pass.place.last_item)).Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", pass.mapping.into));
    std::vector<RowKey> keys;
    work.claimed.clear();
    for (const client::Item& item : page->items) {
      if (!HasPartOfRow(pass.mapping, work.mapping.owned(), item)) continue;
      std::optional<RowKey> key = work.reader.keys().Read(item);
      if (!key) continue;
      if (ClaimsRow(pass.mapping, work.mapping.owned(), item))
        work.claimed.insert(KeyBytes(key->item));
      keys.push_back(*std::move(key));
    }
    const size_t suspects = pass.suspects.size();
    absl::Status status = AddWithoutRow(work, std::move(keys));
    if (!status.ok()) return status;
    if (pass.suspects.size() > suspects) {
      for (const client::Item& item : page->items) pass.suspects_bytes += MemoryOfItem(item);
    }
    pass.place.last_item = page->last_key;
    pass.place.done = !page->last_key;
    work.pass.items += page->items.size();
    ProgressLines::Offer(absl::StrCat(work.pass.mapping.name, ": all rows and ", work.pass.items,
                                      " items are read"));
    status = EndPiece(work, page->items.size());
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Verifier::AddWithoutRow(Work& work, std::vector<RowKey> keys) {
  const auto asked = Clock::now();
  const absl::StatusOr<FoundRows> rows = work.reader.Find(links_->looks, keys, /*values=*/false);
  if (!rows.ok()) return rows.status();
  work.pass.NoteRead(asked);
  std::vector<RowKey> shared;
  std::vector<RowKey> gone;
  for (RowKey& key : keys) {
    const auto row = rows->find(KeyBytes(key.item));
    if (row == rows->end()) {
      gone.push_back(std::move(key));
    } else if (row->second.shared) {
      shared.push_back(std::move(key));
    }
  }
  if (work.pass.at_rest) {
    std::vector<Finding> findings;
    for (const RowKey& key : gone) findings.push_back({key.item, {{Difference::Kind::kExtra}}});
    for (const RowKey& key : shared) findings.push_back({key.item, {{Difference::Kind::kShared}}});
    return TellAtRest(work, findings);
  }
  std::move(shared.begin(), shared.end(), std::back_inserter(work.pass.suspects));
  return AddOwn(work, std::move(gone));
}

absl::Status Verifier::AddOwn(Work& work, std::vector<RowKey> keys) {
  std::vector<client::Key> items;
  for (const RowKey& key : keys) items.push_back(key.item);
  const absl::StatusOr<std::vector<FenceFacts>> fences = work.origin.Fences(items);
  if (!fences.ok()) return fences.status();
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!(*fences)[i].exists) {
      if (!work.reader.keys().IsOfRow(keys[i])) continue;
      const bool claimed = work.claimed.contains(KeyBytes(items[i]));
      if (!claimed && !work.pass.strays) continue;
      if (!work.shared) {
        const absl::StatusOr<bool> shared = OtherPairWrites(records_, work.pass.mapping.into);
        if (!shared.ok()) return shared.status();
        work.shared = *shared;
      }
      if (*work.shared) continue;
      if (!claimed) {
        ++*work.pass.strays;
        continue;
      }
    }
    work.pass.suspects.push_back(std::move(keys[i]));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
