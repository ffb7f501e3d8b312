#include "client/hybrid/sql/comparison.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/sql/copies.h"
#include "client/hybrid/sql/row.h"
#include "client/hybrid/sql/sieve.h"
#include "client/hybrid/sql/upkeep.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/hex.h"

namespace fastpath::hybrid {
namespace {

constexpr int kSqlSuspectsLimit = 1000;
constexpr size_t kSqlSuspectsAtOnce = 50;  // Each may have an item of 400 KB.
constexpr int kSqlRechecks = 3;

client::Value KeyValueOfText(const api::KeyAttribute& attribute, std::string_view shown) {
  std::string text(shown);
  if (attribute.type() == api::N) {
    return client::Value::Num(model::Number::Parse(text).value_or(model::Number()));
  }
  if (attribute.type() == api::S) return client::Value::String(std::move(text));
  std::string bytes;
  absl::Base64Unescape(text, &bytes);
  return client::Value::Binary(std::move(bytes));
}

class SqlComparer {
 public:
  SqlComparer(Postgres& postgres, client::Client& client, api::Table table, SqlChoice choice,
              const SqlComparisonOptions& options)
      : postgres_(postgres),
        client_(client),
        table_(std::move(table)),
        options_(options),
        sieve_(std::move(choice), secrets_) {}

  absl::StatusOr<SqlComparison> Run() {
    auto scan = client::ScanOptions().Segment(options_.segment, options_.segments);
    scan.Limit(static_cast<uint32_t>(options_.rows_per_second));
    const auto began = std::chrono::steady_clock::now();
    uint64_t scanned = 0;
    do {
      client::Result<client::Page> page = client_.Scan(table_.name(), scan).Wait();
      if (!page.ok()) return ToStatus(page.failure(), "scan the table " + table_.name());
      scanned += page->items.size();
      sieve_.Sift(table_, page->items);
      if (absl::Status compared = ComparePage(*page); !compared.ok()) return compared;
      ProgressLines::Offer(absl::StrCat(table_.name(), ": ", scanned, " items are read"));
      scan.StartAfter(page->last_key);
      const uint64_t rate = options_.rows_per_second;
      const std::chrono::milliseconds due(rate == 0 ? 0 : 1000 * scanned / rate);
      if (!SleepUntil(began + due, options_.stop)) return StoppedError();
    } while (scan.start_after && !has_enough());
    if (absl::Status judged = JudgeSuspects(); !judged.ok()) return judged;
    return std::move(found_);
  }

 private:
  struct Suspect {
    client::Key key;
    std::optional<uint64_t> version = {};  // Its item had this one at the first look.
    bool changed = false;
  };

  bool has_enough() const { return found_.differing.size() >= kSqlDifferencesLimit; }

  absl::StatusOr<Rows> Ask(const std::string& sql) {
    return postgres_.Query(sql, "compare the copy of " + table_.name());
  }

  // Selects the batch's rows that the table lacks, or has with other values.
  std::string UnequalRows(const std::string& present) const {
    return absl::StrCat("SELECT encode(id, 'hex'), pk, sk FROM (", present, ") AS wanted WHERE (",
                        "SELECT (pk, sk, item) IS NOT DISTINCT FROM (wanted.pk, wanted.sk, ",
                        "wanted.item) FROM ", RowsOf(table_.name()),
                        " WHERE id = wanted.id) IS NOT TRUE");
  }

  // An expired item keeps its row until it is purged.
  std::string IsUnexpired() const {
    if (table_.ttl_attribute().empty()) return "true";
    return absl::StrCat("(fastpath_sql.number(item->", postgres_.Quote(table_.ttl_attribute()),
                        ") + ", table_.ttl_grace_s(),
                        " < extract(epoch FROM clock_timestamp()) + 1) IS NOT TRUE");
  }

  absl::Status ComparePage(const client::Page& page) {
    RowBatch batch;
    std::map<std::string, client::Key> keys;
    for (const client::Item& item : page.items) {
      const client::Key key = KeyOfScanned(table_, item);
      batch.Add(key, &item);
      keys.emplace(RowIdOf(key), key);
    }
    found_.items += page.items.size();
    if (!keys.empty()) {
      const absl::StatusOr<Rows> unequal = Ask(UnequalRows(batch.Present()));
      if (!unequal.ok()) return unequal.status();
      for (int row = 0; row < unequal->size(); ++row) {
        const std::string id = IdIn(*unequal, row);
        suspects_.emplace(id, Suspect{keys.at(id)});
      }
    }
    // A segment's bounds are not known, so only its items tell them.
    const bool whole = options_.segments == 1;
    if (!whole && keys.empty()) return absl::OkStatus();
    if (!whole && compared_to_.empty()) compared_to_ = keys.begin()->first;
    std::optional<std::string> last;
    if (page.last_key) last = RowIdOf(*page.last_key);
    if (!last && !whole) last = keys.rbegin()->first;
    return FindExtraRows(keys, last);
  }

  // Goes through the rows up to the id `last`, or to the end.
  absl::Status FindExtraRows(const std::map<std::string, client::Key>& scanned,
                             const std::optional<std::string>& last) {
    for (bool more = true; more && !has_enough();) {
      const absl::StatusOr<Rows> rows =
          Ask(absl::StrCat("SELECT encode(id, 'hex'), pk, sk, ", IsUnexpired(), " FROM ",
                           RowsOf(table_.name()), " WHERE id > ", ByteaLiteral(compared_to_),
                           last ? " AND id <= " + ByteaLiteral(*last) : "", " ORDER BY id LIMIT ",
                           kSqlSuspectsLimit));
      if (!rows.ok()) return rows.status();
      for (int row = 0; row < rows->size(); ++row) {
        compared_to_ = IdIn(*rows, row);
        if (scanned.contains(compared_to_) || !rows->truth(row, 3)) continue;
        suspects_.emplace(compared_to_, Suspect{KeyIn(*rows, row)});
      }
      more = rows->size() == kSqlSuspectsLimit;
      if (suspects_.size() < kSqlSuspectsLimit) continue;
      if (absl::Status judged = JudgeSuspects(); !judged.ok()) return judged;
    }
    return absl::OkStatus();
  }

  static std::string IdIn(const Rows& rows, int row) {
    return model::BytesOfHex(std::string(rows.text(row, 0)));
  }

  client::Key KeyIn(const Rows& rows, int row) const {
    if (auto whole = KeyOfRowId(table_.name(), IdIn(rows, row))) return *std::move(whole);
    client::Key key(table_.name(), KeyValueOfText(table_.partition_key(), rows.text(row, 1)));
    if (!rows.null(row, 2)) key.sort = KeyValueOfText(table_.sort_key(), rows.text(row, 2));
    return key;
  }

  absl::Status JudgeSuspects() {
    absl::Status status;
    for (int look = 0; look <= kSqlRechecks && status.ok() && !suspects_.empty(); ++look) {
      if (look > 0) status = AwaitSqlCopy(postgres_, table_.name(), options_.stop);
      std::vector<std::string> ids;
      for (const auto& [id, suspect] : suspects_) ids.push_back(id);
      for (size_t first = 0; first < ids.size() && status.ok(); first += kSqlSuspectsAtOnce) {
        status = LookAgain(absl::MakeSpan(ids).subspan(first, kSqlSuspectsAtOnce));
      }
    }
    for (auto& [id, suspect] : std::exchange(suspects_, {})) {
      if (suspect.changed) ++found_.unsettled;
      if (!suspect.changed && !has_enough()) found_.differing.push_back(std::move(suspect.key));
    }
    return status;
  }

  // Clears the suspects whose rows equal their items now.
  absl::Status LookAgain(absl::Span<const std::string> ids) {
    std::vector<Pending<client::GetAnswer>> answers;
    for (const std::string& id : ids) answers.push_back(Launch(client_.Get(suspects_.at(id).key)));
    RowBatch batch;
    std::vector<std::string> absent;
    for (size_t i = 0; i < ids.size(); ++i) {
      client::Result<client::GetAnswer> got = answers[i].get();
      Suspect& suspect = suspects_.at(ids[i]);
      // A row that a person has added may have a key that no item can have.
      if (!got.ok() && got.code() != api::INVALID) return ToStatus(got.failure(), "read an item");
      const bool exists =
          got.ok() && got->item && RowIdOf(suspect.key) == ids[i] && sieve_.Takes(suspect.key);
      if (exists) sieve_.Strip(*got->item);
      const uint64_t version = exists ? got->version : 0;
      suspect.changed |= std::exchange(suspect.version, version).value_or(version) != version;
      exists ? batch.Add(suspect.key, &*got->item) : absent.push_back(ByteaLiteral(ids[i]));
    }
    const absl::StatusOr<Rows> unequal = Ask(absl::StrCat(
        batch.size() == 0 ? "" : UnequalRows(batch.Present()) + " UNION ALL ",
        "SELECT encode(id, 'hex'), pk, sk FROM ", RowsOf(table_.name()), " WHERE id = ANY (ARRAY[",
        absl::StrJoin(absent, ","), "]::bytea[]) AND ", IsUnexpired()));
    if (!unequal.ok()) return unequal.status();
    std::vector<std::string> kept;
    for (int row = 0; row < unequal->size(); ++row) kept.push_back(IdIn(*unequal, row));
    for (const std::string& id : ids) {
      if (std::ranges::count(kept, id) == 0) suspects_.erase(id);
    }
    return absl::OkStatus();
  }

  Postgres& postgres_;
  client::Client& client_;
  const api::Table table_;
  const SqlComparisonOptions& options_;
  std::set<std::string> secrets_;
  Sieve sieve_;
  std::string compared_to_;                  // The id of the last row that was looked at.
  std::map<std::string, Suspect> suspects_;  // By id.
  SqlComparison found_;
};

}  // namespace

absl::StatusOr<SqlComparison> CompareSqlCopy(Postgres& postgres, client::Client& client,
                                             const std::string& table,
                                             const SqlComparisonOptions& options) {
  const absl::StatusOr<std::string> cluster = ClusterIdOf(client);
  absl::StatusOr<SqlCopies> copies = cluster.ok() ? ReadSqlCopies(postgres) : cluster.status();
  if (!copies.ok()) return copies.status();
  absl::Status status = copies->CheckCluster(*cluster);
  if (status.ok()) status = AwaitSqlCopy(postgres, table, options.stop);
  if (!status.ok()) return status;
  copies = ReadSqlCopies(postgres);  // Its choice may have changed meanwhile.
  if (!copies.ok()) return copies.status();
  const SqlCopy* const copy = copies->Find(table);
  if (copy == nullptr) return absl::FailedPreconditionError("the copy was dropped meanwhile");
  const client::Result<api::Table> about = client.DescribeTable(table).Wait();
  if (!about.ok()) return ToStatus(about.failure(), "describe the table " + table);
  return SqlComparer(postgres, client, *about, copy->Taken(), options).Run();
}

}  // namespace fastpath::hybrid
