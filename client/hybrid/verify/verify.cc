#include "client/hybrid/verify/verify.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/times.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kManySuspects = 1000;
constexpr double kSegmentLimit = 1'000'000;  // Of a scan.

absl::StatusOr<BindingPtr> BindTable(Postgres& postgres, const Mapping& mapping,
                                     const SourceTable& table) {
  const absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  absl::StatusOr<BoundMapping> bound = Bind(mapping, table.relation, *types);
  if (!bound.ok()) return bound.status();
  return std::make_shared<const Binding>(Binding{*std::move(bound), table.relation});
}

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

}  // namespace

absl::Status Verifier::WithWork(const Mapping& mapping, Tell tell, VerifyTotals& totals,
                                absl::FunctionRef<absl::Status(Work&)> compare) {
  absl::StatusOr<Postgres> rows = Postgres::Connect(options_.postgres);
  if (!rows.ok()) return rows.status();
  absl::StatusOr<Postgres> looks = Postgres::Connect(options_.postgres);
  if (!looks.ok()) return looks.status();
  if (absl::Status status = NotePosition(*rows, totals); !status.ok()) return status;
  absl::StatusOr<MappingSource> source = ReadSource(*rows, mapping);
  if (!source.ok()) return source.status();
  if (absl::Status status = ReadInOrder(*rows); !status.ok()) return status;
  const absl::StatusOr<BindingPtr> binding = BindTable(*rows, mapping, source->rows);
  if (!binding.ok()) return binding.status();
  const KeyReader keys(*binding);
  const RowReader reader(*binding, keys);
  VerifyJudge judge({options_.postgres, options_.repair}, client_, records_, *binding, reader,
                    tell);
  ItemOrigin origin(client_, *binding);
  Work work{*std::move(rows),
            *std::move(looks),
            std::move(source->rows),
            *binding,
            &reader,
            &judge,
            &origin,
            {}};
  absl::Status status = compare(work);
  totals.undecided += judge.undecided();
  return status;
}

absl::Status Verifier::Run(const Mapping& mapping, VerifyReport& report, VerifyTotals& totals) {
  const auto tell = [&](const Finding& finding) { report.Tell(mapping, finding); };
  return WithWork(mapping, tell, totals, [&](Work& work) {
    const uint64_t others = report.left();
    const uint64_t drifts = report.drifts();
    absl::Status status = work.judge->CheckCopy();
    if (status.ok()) status = CompareRows(work, totals);
    if (status.ok()) status = CompareItems(work);
    if (status.ok()) status = SettleSome(work, 1);
    return status.ok()
               ? Note(mapping, work.judge->copy(), report.left() - others, report.drifts() > drifts)
               : status;
  });
}

absl::Status Verifier::RunKeys(const Mapping& mapping, const std::vector<client::Item>& keys,
                               Tell tell, VerifyTotals& totals) {
  return WithWork(mapping, tell, totals, [&](Work& work) {
    work.suspects = RowKeysOf(*work.reader, keys);
    totals.rows += work.suspects.size();
    const absl::Status status = work.judge->CheckCopy();
    return status.ok() ? SettleSome(work, 1) : status;
  });
}

absl::Status Verifier::RunKeysBehind(Mapping mapping, const std::vector<client::Item>& keys,
                                     Tell tell, VerifyTotals& totals) {
  mapping.exists.clear();  // Programs that write items need not set the mark.
  return WithWork(mapping, tell, totals, [&](Work& work) {
    std::vector<RowKey> known = RowKeysOf(*work.reader, keys);
    totals.rows += known.size();
    return work.judge->SettleBehind(work.looks, std::move(known));
  });
}

absl::Status Verifier::RunAtRest(const Mapping& mapping, Tell tell, VerifyTotals& totals) {
  return WithWork(mapping, tell, totals, [&](Work& work) {
    work.at_rest = &tell;
    const absl::Status status = CompareRows(work, totals);
    return status.ok() ? CompareItems(work) : status;
  });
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
  if (work.suspects.size() < many) return absl::OkStatus();
  return work.judge->Settle(work.looks, std::exchange(work.suspects, {}));
}

absl::Status Verifier::Throttle(const Work& work) const {
  const auto stopped = [&] { return options_.postgres.stop != nullptr && *options_.postgres.stop; };
  const uint64_t rate = options_.rows_per_second;
  const auto due =
      work.begun + std::chrono::microseconds(rate == 0 ? 0 : 1'000'000 * work.seen / rate);
  while (!stopped() && Clock::now() < due) {
    std::this_thread::sleep_for(std::min<Clock::duration>(kSlice, due - Clock::now()));
  }
  return stopped() ? absl::CancelledError("the program is shutting down") : absl::OkStatus();
}

// ------------------------------------------------------------- from rows to items

absl::Status Verifier::CompareRows(Work& work, VerifyTotals& totals) {
  RowPages pages(work.rows, work.table, *work.reader, options_.sample);
  while (true) {
    absl::StatusOr<std::vector<FoundRow>> piece = pages.Next();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) return absl::OkStatus();
    totals.rows += piece->size();
    work.seen += piece->size();
    totals.unfit +=
        static_cast<uint64_t>(std::erase_if(*piece, [](const FoundRow& row) { return !row.fits; }));
    absl::Status status = ComparePiece(work, *std::move(piece));
    if (status.ok()) status = SettleSome(work, kManySuspects);
    if (status.ok()) status = Throttle(work);
    if (!status.ok()) return status;
  }
}

absl::Status Verifier::ComparePiece(Work& work, std::vector<FoundRow> rows) {
  // In a table without a unique key, several rows may share an item, which is read once.
  absl::flat_hash_set<std::string> seen;
  std::erase_if(rows,
                [&](const FoundRow& row) { return !seen.insert(KeyBytes(row.item.key)).second; });
  std::vector<RowKey> keys;
  for (FoundRow& row : rows) keys.push_back({row.item.key, std::move(row.columns)});
  if (keys.empty()) return absl::OkStatus();
  const auto items = ReadItems(client_, keys);
  if (!items.ok()) return items.status();
  const BoundMapping& mapping = work.binding->mapping;
  for (size_t i = 0; i < rows.size(); ++i) {
    const std::optional<client::Item>& item = (*items)[i].item;
    std::vector<Difference> differences =
        Compare(mapping.mapping(), mapping.owned(), &rows[i].item, item ? &*item : nullptr, NowS());
    if (differences.empty()) continue;
    if (work.at_rest != nullptr) {
      (*work.at_rest)({keys[i].item, std::move(differences)});
    } else {
      work.suspects.push_back(std::move(keys[i]));
    }
  }
  return absl::OkStatus();
}

// ------------------------------------------------------------- from items to rows

absl::Status Verifier::CompareItems(Work& work) {
  const BoundMapping& mapping = work.binding->mapping;
  const auto segments =
      static_cast<uint32_t>(std::clamp(std::round(1 / options_.sample.part), 1.0, kSegmentLimit));
  const auto segment = static_cast<uint32_t>(options_.sample.seed % segments);
  client::Pages pages(client_, mapping.mapping().into,
                      client::ScanOptions().Segment(segment, segments));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", mapping.mapping().into));
    std::vector<RowKey> keys;
    for (const client::Item& item : page->items) {
      if (!HasPartOfRow(mapping.mapping(), mapping.owned(), item)) continue;
      std::optional<RowKey> key = work.reader->keys().Read(item);
      if (key) keys.push_back(*std::move(key));
      if (keys.size() < client::kBatchGetLimit) continue;
      absl::Status status = AddWithoutRow(work, std::exchange(keys, {}));
      if (!status.ok()) return status;
    }
    work.seen += page->items.size();
    absl::Status status = AddWithoutRow(work, std::move(keys));
    if (status.ok()) status = SettleSome(work, kManySuspects);
    if (status.ok()) status = Throttle(work);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Verifier::AddWithoutRow(Work& work, std::vector<RowKey> keys) {
  const absl::StatusOr<FoundRows> rows = work.reader->Find(work.looks, keys);
  if (!rows.ok()) return rows.status();
  std::erase_if(keys, [&](const RowKey& key) { return rows->contains(KeyBytes(key.item)); });
  if (work.at_rest != nullptr) {
    const Difference extra{Difference::Kind::kExtra};
    for (const RowKey& key : keys) (*work.at_rest)({key.item, {extra}});
    return absl::OkStatus();
  }
  absl::StatusOr<std::vector<RowKey>> written = work.origin->Written(std::move(keys));
  if (!written.ok()) return written.status();
  std::move(written->begin(), written->end(), std::back_inserter(work.suspects));
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
