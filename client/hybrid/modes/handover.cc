#include "client/hybrid/modes/handover.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/verify/report.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/commit_rows.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kShownDifferences = 20;

constexpr size_t kRewrittenRowsAtOnce = 100;

// A mapping that projects every mapped column, also the drafts, and no mark.
Mapping WithAllColumns(const EntityTable& table) {
  Mapping all = table.mapping();
  if (!all.attributes) {
    all.attributes.emplace();
    for (const BoundMapping::BoundAttribute& each : table.binding().mapping.attributes()) {
      if (each.ttl) continue;
      const auto as = std::find_if(all.as.begin(), all.as.end(), [&](const AttributeRule& rule) {
        return rule.attribute == each.name;
      });
      all.attributes->push_back(as == all.as.end() ? AttributeRule{each.name, each.name} : *as);
    }
  }
  for (AttributeRule& draft : std::exchange(all.write_behind, {}))
    all.attributes->push_back(std::move(draft));
  all.exists.clear();
  return all;
}

bool IsOfDraft(const EntityTable& table, const Difference& difference) {
  const EntityTable::Field* const field = table.Find(difference.attribute);
  return field != nullptr && field->draft;
}

// The rows get the next versions, which no write of the paused table can have.
absl::Status RewriteRowsOf(ModeSession& session, Postgres& postgres, const EntityTable& table,
                           const std::vector<client::Key>& keys, absl::Status& refusal) {
  if (keys.empty()) return absl::OkStatus();
  std::vector<client::OwedRow> owed;
  for (const client::Key& key : keys) {
    const auto got = session.client().Get(key).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read an item");
    client::OwedRow& row = owed.emplace_back(client::OwedRow{.key = key, .deleted = !got->item});
    for (const EntityTable::Field& field : table.fields()) {
      const client::Value* const value = got->item ? got->item->Find(field.attribute) : nullptr;
      if (value != nullptr) row.values.Set(field.attribute, *value);
      if (value == nullptr) row.removed.push_back(field.attribute);
    }
  }
  OwedRows rows;
  for (const client::OwedRow& row : owed) rows.push_back(&row);
  const auto versions = LockVersions(postgres, rows, IfLocked::kWait);
  if (!versions.ok()) return versions.status();
  for (size_t i = 0; i < owed.size(); ++i) owed[i].version = (*versions)[i].value_or(0) + 1;
  const auto outcomes = CommitRows(postgres, table, Led::kRows, rows, /*guarded=*/true);
  for (size_t i = 0; outcomes.ok() && i < owed.size(); ++i) {
    const RowOutcome& outcome = (*outcomes)[i];
    if (outcome.kind == RowOutcome::Kind::kWritten) continue;
    refusal.Update(absl::FailedPreconditionError(
        absl::StrCat("PostgreSQL has not taken the row ", KeyText(table.mapping(), {keys[i]}), ": ",
                     outcome.refusal.ok() ? "it is locked" : Words(outcome.refusal))));
  }
  return outcomes.status();
}

}  // namespace

absl::Status RewriteRows(ModeSession& session, const EntityTable& table) {
  session.Say("draining write-behind");
  const ModeSessionOptions& options = session.options();
  const auto left =
      DrainBacklog(session.client(), table.mapping().into, options.limit, options.stop);
  if (!left.ok()) return left.status();
  const PairConfig::Postgres& server = session.config().postgres;
  absl::StatusOr<Postgres> postgres =
      ConnectForWriting({.url = server.url, .password_file = server.password_file});
  if (!postgres.ok()) return postgres.status();
  session.Say("writing the rows that differ from their items");
  std::vector<client::Key> keys;
  absl::Status status;
  absl::Status refusal;
  const auto write = [&] {
    if (status.ok()) status = RewriteRowsOf(session, *postgres, table, keys, refusal);
    keys.clear();
  };
  const auto tell = [&](const Finding& finding) {
    if (finding.row.empty() && table.KeyTexts(finding.item).ok()) keys.push_back(finding.item);
    if (keys.size() == kRewrittenRowsAtOnce) write();
  };
  VerifyTotals totals;
  const absl::Status verified =
      session.MakeVerifier().RunAtRest(WithAllColumns(table), tell, totals);
  write();
  status.Update(verified);
  if (left->aside == 0) status.Update(refusal);  // Otherwise `owed` lists such rows already.
  return status;
}

absl::Status VerifyAtRest(ModeSession& session, const EntityTable& table, bool accept) {
  VerifyTotals totals;
  uint64_t without_row = 0;
  const auto tell = [&](const Finding& finding) {
    for (const Difference& difference : finding.differences) {
      if (IsOfDraft(table, difference)) continue;
      if (difference.kind == Difference::Kind::kExtra) ++without_row;
      if (++totals.differences <= kShownDifferences)
        session.Say(TextOf(table.mapping(), finding, difference));
    }
  };
  absl::Status status = session.MakeVerifier().RunAtRest(WithAllColumns(table), tell, totals);
  if (!status.ok()) return status;
  session.Say(TextOf(totals));
  if (totals.unfit > 0)
    return absl::FailedPreconditionError("there are rows that no item can hold: change them first");
  if (without_row > 0) {
    return absl::FailedPreconditionError(
        "there are items without a row. While PostgreSQL leads, delete them or insert their rows. "
        "While Fastpath leads, `fastpath-pair mode ENTITY fastpath --take-over` writes them");
  }
  if (totals.differences == 0 || accept) return absl::OkStatus();
  if (FastpathLeads(session.modes().Of(table.mapping().name).mode)) {
    return absl::FailedPreconditionError(
        "the stores differ: correct these items, or add --accept-differences to keep the values of "
        "the store that leads afterwards");
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the stores differ: see `fastpath-pair verify`. ", kRepairWarning));
}

absl::Status AdvanceSequences(Postgres& postgres, const EntityTable& table) {
  // A statement for each serial or identity column. It never moves a sequence back.
  constexpr char kStatements[] = R"(SELECT pg_catalog.format(
  'SELECT pg_catalog.setval(%1$$L, m) FROM %1$$s, (SELECT pg_catalog.%4$$s(%2$$I)::bigint m FROM %3$$s) t WHERE m %5$$s last_value',
  seqrelid::pg_catalog.regclass, attname, $0,
  CASE WHEN seqincrement > 0 THEN 'max' ELSE 'min' END,
  CASE WHEN seqincrement > 0 THEN '>=' ELSE '<=' END)
FROM pg_catalog.pg_attribute
JOIN pg_catalog.pg_depend ON refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass
  AND classid = refclassid AND refobjid = attrelid AND refobjsubid = attnum
JOIN pg_catalog.pg_sequence ON seqrelid = objid
WHERE attrelid = $0::pg_catalog.regclass
  AND atttypid = ANY ('{int2, int4, int8, numeric}'::pg_catalog.regtype[]))";
  const std::string name = QuotedTable(table.relation());
  const std::string trying = absl::StrCat("advance the sequences of ", name);
  const absl::StatusOr<Rows> statements =
      postgres.Query(absl::Substitute(kStatements, postgres.Quote(name)), trying);
  absl::Status status = statements.status();
  for (int i = 0; status.ok() && i < statements->size(); ++i)
    status = postgres.Query(std::string(statements->text(i, 0)), trying).status();
  return status;
}

}  // namespace fastpath::hybrid
